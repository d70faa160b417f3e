package rpc

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"

	"serf/agent/file"
)

// pemBytesMax limits the size of a PEM file. The CA certificates of a system have a quarter of it.
const pemBytesMax = 1 << 20

// TLSFiles names the PEM files for one side of a TLS 1.3 connection.
type TLSFiles struct {
	// Cert is the certificate, followed by intermediate certificates, and Key its private key. A
	// server requires both.
	Cert, Key string
	// CA contains the certificates that verify the other side. A client requires it. A server that
	// has it requires client certificates.
	CA string
}

// Server returns the configuration of a server. It fails if a file is invalid. When certificate or
// key change, they are read again for the next client; if that fails, the old ones stay in use and
// failed, if not nil, is called with the error.
func (f TLSFiles) Server(failed func(error)) (*tls.Config, error) {
	pair := &reloadingCert{files: f, failed: failed}
	if err := pair.load(); err != nil {
		return nil, err
	}
	cfg := &tls.Config{
		MinVersion:             tls.VersionTLS13,
		SessionTicketsDisabled: true,
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return pair.current(), nil },
	}
	if f.CA == "" {
		return cfg, nil
	}
	pool, err := loadCA(f.CA)
	cfg.ClientCAs, cfg.ClientAuth = pool, tls.RequireAndVerifyClientCert
	return cfg, err
}

// Client returns the configuration of a client. serverName is the expected name in the certificate;
// empty means the host of the address.
func (f TLSFiles) Client(serverName string) (*tls.Config, error) {
	pool, err := loadCA(f.CA)
	if err != nil {
		return nil, err
	}
	cfg := &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: pool, ServerName: serverName}
	if f.Cert == "" && f.Key == "" {
		return cfg, nil
	}
	pair := &reloadingCert{files: f}
	err = pair.load()
	cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return pair.current(), nil }
	return cfg, err
}

// readPEM returns the content of a PEM file. Comments between the blocks may have any encoding.
func readPEM(path string) ([]byte, error) {
	content, err := file.Read(path, pemBytesMax)
	if err != nil {
		return nil, err
	}
	if text, err := file.DecodeText(content); err == nil {
		return text, nil
	}
	return content, nil
}

func loadCA(path string) (*x509.CertPool, error) {
	pem, err := readPEM(path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("no PEM certificate in %s", path)
	}
	return pool, nil
}

// reloadingCert is a certificate that is read again when its files change. It is safe for
// concurrent use.
type reloadingCert struct {
	files  TLSFiles
	failed func(error)

	mu    sync.Mutex
	pair  *tls.Certificate
	state [2]os.FileInfo // of the files from which pair was read
}

// current returns the latest valid certificate.
func (r *reloadingCert) current() *tls.Certificate {
	r.mu.Lock()
	defer r.mu.Unlock()
	if state := r.states(); file.Unchanged(r.state[0], state[0]) && file.Unchanged(r.state[1], state[1]) {
		return r.pair
	}
	if err := r.load(); err != nil && r.failed != nil {
		r.failed(err)
	}
	return r.pair
}

// load reads the files. After an error the old certificate stays in use and the next client causes
// another attempt: a new owner or mode can make a file readable without changing its content.
func (r *reloadingCert) load() error {
	if r.files.Cert == "" || r.files.Key == "" {
		return errors.New("certificate and key must be configured together")
	}
	state := r.states() // before reading: a later change is seen next time
	cert, err := readPEM(r.files.Cert)
	if err != nil {
		return err
	}
	key, err := readPEM(r.files.Key)
	if err != nil {
		return err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return fmt.Errorf("%s and %s: %w", r.files.Cert, r.files.Key, err)
	}
	r.pair, r.state = &pair, state
	return nil
}

// states returns the state of both files, nil for one that cannot be examined.
func (r *reloadingCert) states() (s [2]os.FileInfo) {
	for i, path := range [...]string{r.files.Cert, r.files.Key} {
		s[i], _ = os.Stat(path)
	}
	return s
}

// startTLS performs the TLS handshake with the agent at address. It closes nc on an error.
func startTLS(ctx context.Context, nc net.Conn, address string, cfg *tls.Config) (net.Conn, error) {
	if cfg.ServerName == "" {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, errors.Join(err, nc.Close())
		}
		cfg = cfg.Clone()
		cfg.ServerName = host
	}
	tc := tls.Client(nc, cfg)
	if err := tc.HandshakeContext(ctx); err != nil {
		_ = nc.Close()
		if cause := context.Cause(ctx); cause != nil {
			err = cause
		}
		return nil, fmt.Errorf("TLS with %s: %w", address, err)
	}
	return tc, nil
}

// abort closes nc immediately: the closing message of TLS would wait for a peer that does not read.
func abort(nc net.Conn) {
	if outer, ok := nc.(interface{ NetConn() net.Conn }); ok {
		nc = outer.NetConn()
	}
	_ = nc.Close()
}
