package agentcmd

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"sync"

	"serf/agent/journal"
	"serf/agent/rpc"
)

// serverTLS returns the TLS settings of a listener, or nil if files is empty. Each file is read
// again for the next client after it has changed. component names the listener in the log.
func (a *agentProcess) serverTLS(component string, files rpc.TLSFiles) (*tls.Config, error) {
	if files == (rpc.TLSFiles{}) {
		return nil, nil
	}
	state, _ := os.Stat(files.CA) // before reading: a later change is seen next time
	settings, err := files.Server(func(err error) { a.logOldCertificate(component, err) })
	// A pipe can be read only once.
	if err != nil || state == nil || !state.Mode().IsRegular() {
		return settings, err
	}
	ca := &clientCA{path: files.CA, pool: settings.ClientCAs, state: state}
	settings.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		pool, err := ca.current()
		if err != nil {
			a.log.PrintfLimited(component+" client CA", journal.Err, component,
				"Failed to reload the client CA, rejecting new clients: %v", err)
			pool = x509.NewCertPool()
		}
		current := settings.Clone()
		current.ClientCAs = pool
		return current, nil
	}
	return settings, nil
}

func (a *agentProcess) logOldCertificate(component string, err error) {
	a.log.PrintfLimited(component+" certificate", journal.Err, component,
		"Failed to reload the certificate, using the old one: %v", err)
}

// clientCA holds the certificates that verify clients, and follows the changes of their file,
// because replacing that file is the only way to revoke a client certificate. It is safe for
// concurrent use.
type clientCA struct {
	path string

	mu    sync.Mutex
	pool  *x509.CertPool
	state os.FileInfo // of the file from which pool was read
}

// current returns the certificates in the file. After an error, the next call tries again: a new
// owner or mode can make a file readable without changing its content.
func (c *clientCA) current() (*x509.CertPool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	state, err := os.Stat(c.path)
	if err != nil {
		return nil, err
	}
	isSameVersion := state.ModTime().Equal(c.state.ModTime()) && state.Size() == c.state.Size()
	if os.SameFile(state, c.state) && isSameVersion {
		return c.pool, nil
	}
	// Unlike Server, Client reads the CA even while the certificate and its key are being replaced.
	loaded, err := rpc.TLSFiles{CA: c.path}.Client("")
	if err != nil {
		return nil, err
	}
	c.pool, c.state = loaded.RootCAs, state
	return c.pool, nil
}
