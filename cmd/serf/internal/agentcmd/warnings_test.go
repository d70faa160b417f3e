package agentcmd

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"strings"
	"testing"
	"time"
)

func TestCertificatesThatExpireAreReported(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	public, private, _ := ed25519.GenerateKey(rand.Reader)
	for _, c := range []struct {
		from, until time.Duration
		want        string
	}{
		{-300 * day, 65 * day, ""},
		{-360 * day, 5 * day, "a certificate in c.pem expires at 2030-01-06T00:00:00Z"},
		{-730 * day, -365 * day, "a certificate in c.pem expired at 2029-01-01T00:00:00Z"},
		{-day / 2, day / 2, ""}, // renewed daily
		{day, 90 * day, "a certificate in c.pem is not valid before 2030-01-02T00:00:00Z"},
	} {
		template := &x509.Certificate{NotBefore: now.Add(c.from), NotAfter: now.Add(c.until)}
		der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
		if err != nil {
			t.Fatal(err)
		}
		server := &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return &tls.Certificate{Certificate: [][]byte{der}}, nil
		}}
		if got, _, _ := strings.Cut(certificateWarning("c.pem", server, now), ";"); got != c.want {
			t.Errorf("from %v until %v: got %q, want %q", c.from, c.until, got, c.want)
		}
	}
}
