package rpc

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"sync"

	"serf/agent/shared/file"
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
// failed, if not nil, is called with the error. A pipe is read only once.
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
	return file.Text(content), nil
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

	mu        sync.Mutex
	cert, key pemFile
	pair      *tls.Certificate
}

// pemFile keeps the content of a file, because a certificate can be renewed while its key has come
// from a pipe.
type pemFile struct {
	follower file.Follower
	content  []byte
}

// current returns the latest valid certificate. After an error, the next call tries again.
func (r *reloadingCert) current() *tls.Certificate {
	r.mu.Lock()
	defer r.mu.Unlock()
	hasChanged := false
	update := func(f *pemFile, path string) error {
		return f.follower.Update(func() (err error) {
			hasChanged = true
			f.content, err = readPEM(path)
			return err
		})
	}
	err := cmp.Or(update(&r.cert, r.files.Cert), update(&r.key, r.files.Key))
	if err == nil && hasChanged {
		err = r.parse()
	}
	if err == nil {
		return r.pair
	}
	r.cert.follower.Retry()
	r.key.follower.Retry()
	if r.failed != nil {
		r.failed(err)
	}
	return r.pair
}

// load reads the files for the first time.
func (r *reloadingCert) load() (err error) {
	if r.files.Cert == "" || r.files.Key == "" {
		return errors.New("certificate and key must be configured together")
	}
	r.cert.follower, r.key.follower = file.Follow(r.files.Cert), file.Follow(r.files.Key)
	if r.cert.content, err = readPEM(r.files.Cert); err != nil {
		return err
	}
	if r.files.Key == r.files.Cert { // it may be a pipe
		r.key.content = r.cert.content
	} else if r.key.content, err = readPEM(r.files.Key); err != nil {
		return err
	}
	return r.parse()
}

func (r *reloadingCert) parse() error {
	pair, err := tls.X509KeyPair(r.cert.content, r.key.content)
	if err != nil {
		return fmt.Errorf("%s and %s: %w", r.files.Cert, r.files.Key, err)
	}
	r.pair = &pair
	return nil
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
