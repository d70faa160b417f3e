package daemon

import (
	"crypto/tls"
	"crypto/x509"
	"sync"

	"serf/agent/journal"
	"serf/agent/rpc"
	"serf/agent/shared/file"
)

// serverTLS returns the TLS settings of a listener, or nil if files is empty. Each file is read
// again for the next client after it has changed. component names the listener in the log.
func (a *agentProcess) serverTLS(component string, files rpc.TLSFiles) (*tls.Config, error) {
	if files == (rpc.TLSFiles{}) {
		return nil, nil
	}
	ca := &clientCA{path: files.CA, follower: file.Follow(files.CA)}
	settings, err := files.Server(func(err error) { a.logOldCertificate(component, err) })
	if err != nil || files.CA == "" {
		return settings, err
	}
	ca.pool = settings.ClientCAs
	settings.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		pool, err := ca.current()
		if err != nil {
			a.log.PrintfLimited(component+" client CA", journal.Err, component,
				"Failed to reload the client CA, rejecting new clients: %v", err)
			pool = x509.NewCertPool() // nil would stand for the CAs of the system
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

	mu       sync.Mutex
	follower file.Follower
	pool     *x509.CertPool
}

// current returns the certificates that are in the file now.
func (c *clientCA) current() (*x509.CertPool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	err := c.follower.Update(func() error {
		// Unlike Server, Client reads the CA even while the certificate is being replaced.
		loaded, err := rpc.TLSFiles{CA: c.path}.Client("")
		if err == nil {
			c.pool = loaded.RootCAs
		}
		return err
	})
	return c.pool, err
}
