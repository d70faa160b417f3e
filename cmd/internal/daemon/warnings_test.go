package daemon

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/cmd/internal/daemon/config"
	"serf/sim/testutil"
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

func TestIgnoredVariablesForPathsCauseWarnings(t *testing.T) {
	packaged, dir := []string{"/usr/lib/serf/defaults.json", "/etc/serf"}, t.TempDir()
	testutil.WriteFile(t, filepath.Join(dir, "serf.json"), "{}")
	for _, tt := range []struct {
		variable string
		paths    []string
		meant    string
	}{
		{"SERF_CONFIG_FILE=/srv/a.json", nil, "SERF_AGENT_CONFIG_FILE"},
		{"SERF_CONFIG_FILE=/srv/a.json", packaged, "SERF_AGENT_CONFIG_FILE"},
		{"SERF_CONFIG_FILE=/etc/serf/a.conf", packaged, "SERF_AGENT_CONFIG_FILE"},
		{"SERF_CONFIG_FILE=a.json", []string{dir}, "SERF_AGENT_CONFIG_FILE"},
		{"SERF_CONFIG_DIR=/etc/serf2", packaged, "SERF_AGENT_CONFIG_DIR"},
		{"serf_agent_config_dir=/srv", packaged, "SERF_AGENT_CONFIG_DIR"},

		{"SERF_CONFIG_FILE=", nil, ""},
		{"SERF_CONFIG_FILE=serf.json", []string{dir}, ""},
		{"SERF_CONFIG_FILE=/etc/serf/a.json", packaged, ""},
		{"SERF_CONFIG_DIR=/etc/serf/", packaged, ""},
		{"SERF_CONFIG_FILE=./my file.json", []string{"my file.json"}, ""},
		{"SERF_CONFIG_FILE=/srv/a.json /srv/b.json", []string{"/srv/a.json", "/srv/b.json"}, ""},
		{"SERF_CONFIG_FILE=a.json", []string{"/srv/a.json"}, ""},
		{"SERF_CONFIG_DIR=/srv", []string{"/srv/a.json"}, ""},
	} {
		s := configSource{paths: tt.paths, environ: []string{tt.variable}}
		name, _, _ := strings.Cut(tt.variable, "=")
		var want []string
		if tt.meant != "" {
			want = []string{"ignoring environment variable " + name + "; did you mean " + tt.meant + "?"}
		}
		if got := s.inputWarnings(config.Default()); !slices.Equal(got, config.AsWarnings(want...)) {
			t.Errorf("%+v: got %+v", tt, got)
		}
	}
}
