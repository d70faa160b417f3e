package daemon

import (
	"slices"
	"strings"

	"serf/agent/doctor"
	"serf/cmd/internal/daemon/config"
)

// noteSecrets adds the secrets to s.hidden that c has in place of a path, an address or a name. The
// settings stay as they are: an agent whose tags file is named like a key works.
func (s *configSource) noteSecrets(c config.Config) {
	values := slices.Concat(c.StartJoin, c.RetryJoin, c.Paths(), []string{
		c.EncryptCipher, c.Bind, c.Advertise, c.RPCAddr, c.HTTPAddr, c.DNSAddr,
	})
	for _, value := range values {
		s.hidden.Scan(value)
		if value == c.EncryptKey || value == c.RPCAuth {
			s.hidden.Add(value)
		}
	}
	for _, v := range s.environ {
		if strings.HasPrefix(v, config.EnvPrefix) && strings.Contains(v, "PRIVATE KEY") {
			s.hidden.Scan(v) // c has only its separate lines
		}
	}
}

// hideInChecks removes the secrets from checks, and returns them.
func (s *configSource) hideInChecks(checks []doctor.Check) []doctor.Check {
	for i, c := range checks {
		checks[i].Text, checks[i].Remedy = s.hidden.HideAll(c.Text), s.hidden.HideAll(c.Remedy)
	}
	return checks
}

// hide removes the secrets from warnings, and returns the warnings.
func (s *configSource) hide(warnings []config.Warning) []config.Warning {
	for i, w := range warnings {
		warnings[i].Text = s.hidden.HideAll(w.Text)
	}
	return warnings
}
