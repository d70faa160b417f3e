package daemon

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"serf/agent/auth"
	"serf/agent/rpc"
	"serf/cmd/internal/daemon/config"
)

// warning is a line for the log, in the form "PROBLEM; REMEDY".
type warning struct {
	component, text string
	advisesRestart  bool // the last step of the remedy restarts the agent
}

// line returns the text for the log and for -validate.
func (w warning) line() string {
	if w.advisesRestart {
		return w.text + "; run serf doctor before the restart"
	}
	return w.text
}

// forDoctor returns the warning for serf doctor, which shows the risks of a restart itself.
func (w warning) forDoctor() config.Warning {
	if w.advisesRestart {
		return config.Warning{Text: w.text + restartsHere}
	}
	return config.Warning{Text: w.text}
}

// unknownUID replaces the ID of the agent's user in a command that any user may have called.
const unknownUID = -1

// setupWarnings returns the warnings about listeners and keys, after checkListeners. The start,
// -validate and serf doctor all print these and configSource.warnings.
func (a *agentProcess) setupWarnings(agentUID int) (warnings []warning) {
	add := func(component, text string) {
		if text != "" {
			warnings = append(warnings, warning{component: component, text: text})
		}
	}
	warnings = a.ignoredKey()
	add("agent.ipc", a.openRPC())
	add("agent.ipc", excludedUsers(a.config.RPCAddr, a.resolved.SocketUIDs, agentUID))
	add("agent.ipc", certificateWarning(a.config.RPCTLSCert, a.listen.TLS, time.Now()))
	add("agent.http", certificateWarning(a.config.HTTPTLSCert, a.web.listen.TLS, time.Now()))
	if role := a.anonymousRoles().Remote; a.config.HTTPAddr != "" && role > auth.Read {
		const remedy = "set http_anonymous to read and give tokens to clients that need more access (auth_tokens_file)"
		add("agent.http", fmt.Sprintf("HTTP clients without a token have the role %v; %s", role, remedy))
	}
	return warnings
}

// ignoredPaths warns about each result of ignoredPathVariables.
func (s *configSource) ignoredPaths() (warnings []string) {
	for _, v := range s.ignoredPathVariables() {
		warnings = append(warnings, fmt.Sprintf("ignoring environment variable %s; did you mean %s?", v.name, v.meant))
	}
	return warnings
}

// misnamedVariable is a variable that the agent would read if it were called meant.
type misnamedVariable struct{ name, value, meant string }

// ignoredPathVariables returns SERF_CONFIG_FILE and SERF_CONFIG_DIR, unless the agent reads what they
// name. Start scripts have variables of their own with these names, and pass them as flags.
func (s *configSource) ignoredPathVariables() (found []misnamedVariable) {
	for _, v := range s.environ {
		name, value, _ := strings.Cut(v, "=")
		for _, suffix := range []string{"CONFIG_FILE", "CONFIG_DIR"} {
			meant := config.EnvPrefix + suffix
			hasOtherCase := strings.EqualFold(name, meant) && !strings.HasPrefix(name, config.EnvPrefix)
			if (name == "SERF_"+suffix || hasOtherCase) && value != "" && !s.readsAny(value) {
				found = append(found, misnamedVariable{name, value, meant})
			}
		}
	}
	return found
}

// readsAny reports whether the configuration comes from list, or from one of the paths in it. It
// looks only into the directories that the agent reads, because an ignored path may be on a hung
// disk.
func (s *configSource) readsAny(list string) bool {
	const separator = string(filepath.Separator)
	absolute := func(path string) string {
		path, _ = filepath.Abs(path) // fails only without a working directory
		return path
	}
	isSeparator := func(r rune) bool { return r == ',' || r == filepath.ListSeparator || unicode.IsSpace(r) }
	for _, entry := range append(strings.FieldsFunc(list, isSeparator), list) {
		for _, path := range s.paths {
			path, named := absolute(path), absolute(entry)
			// A script may have added a file's name or its directory.
			isPassed := strings.HasPrefix(path+separator, named+separator) || strings.HasSuffix(path, separator+entry)
			isInDirectory := strings.HasSuffix(named, ".json") && (filepath.Dir(named) == path || hasEntry(path, entry))
			if isPassed || isInDirectory {
				return true
			}
		}
	}
	return false
}

// hasEntry reports whether name is a bare name that exists in dir. A start script may write that
// file to the directory that it passes.
func hasEntry(dir, name string) bool {
	if filepath.Base(name) != name {
		return false
	}
	_, err := os.Lstat(filepath.Join(dir, name))
	return err == nil
}

// ignoredKey warns if the keyring file does not have the configured key.
func (a *agentProcess) ignoredKey() []warning {
	keys, _, err := a.config.LoadKeys(a.resolved.Key)
	isConfigured := func(key []byte) bool { return base64.StdEncoding.EncodeToString(key) == a.config.EncryptKey }
	if err != nil || a.config.KeyringFile == "" || a.config.EncryptKey == "" || slices.ContainsFunc(keys, isConfigured) {
		return nil
	}
	const remedy = "write the cluster's newest key to the key file; " +
		"if (and only if) that key is not in the keyring file, " +
		"rename the keyring file and restart the agent"
	text := fmt.Sprintf("ignoring the configured encryption key: it is not in %s; %s", a.config.KeyringFile, remedy)
	return []warning{{component: "agent", text: text, advisesRestart: true}}
}

// excludedUsers warns if allowed, the value of rpc_socket_uids, locks out root or the agent's user.
// That is not an error, because a site may exclude its handlers on purpose.
func excludedUsers(rpcAddr string, allowed []int, agentUID int) string {
	if network, _, err := rpc.ParseAddress(rpcAddr); err != nil || network != "unix" || len(allowed) == 0 {
		return ""
	}
	var excluded []string
	if !slices.Contains(allowed, 0) {
		excluded = append(excluded, "root (ID 0)")
	}
	if agentUID != unknownUID && agentUID != 0 && !slices.Contains(allowed, agentUID) {
		excluded = append(excluded, fmt.Sprintf("the agent's user (ID %d)", agentUID))
	}
	if len(excluded) == 0 {
		return ""
	}
	return fmt.Sprintf("rpc_socket_uids locks out %s, even in handlers and serf render; "+
		"unless this is intentional, add each missing ID to the list", strings.Join(excluded, " and "))
}

// openRPC warns if other hosts can control the agent without a token or certificate.
func (a *agentProcess) openRPC() string {
	network, address, err := rpc.ParseAddress(a.config.RPCAddr)
	authenticated := a.resolved.RPCAnonymous <= auth.Read || a.resolved.RPCOtherUsers == auth.Read || a.config.RPCTLSClientCA != ""
	if err != nil || network != "tcp" || authenticated {
		return ""
	}
	if tcp, err := net.ResolveTCPAddr(network, address); err != nil || tcp.IP.IsLoopback() {
		return ""
	}
	const remedy = "set rpc_auth_file or rpc_tls_client_ca, or use -rpc-addr=unix:///path"
	return fmt.Sprintf("RPC address %s accepts commands without authentication; %s", address, remedy)
}

// A certificate expires soon in the last expiryShare of its life, but at most expiryWarning before
// the end. Programs that renew certificates do so earlier.
const (
	expiryWarning = 14 * 24 * time.Hour
	expiryShare   = 10
)

// certificateWarning warns if a certificate in the chain of a server is not valid, or expires soon.
func certificateWarning(path string, server *tls.Config, now time.Time) string {
	if server == nil {
		return ""
	}
	pair, _ := server.GetCertificate(nil) // returns the pair that it has loaded
	for _, der := range pair.Certificate {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			continue // clients report that
		}
		const renew = "; replace the certificate and its key (the agent reloads them), " +
			"but if the new certificate is self-signed, give it to all clients first"
		switch left, end := c.NotAfter.Sub(now), c.NotAfter.UTC().Format(time.RFC3339); {
		case left < 0:
			return fmt.Sprintf("a certificate in %s expired at %s%s", path, end, renew)
		case left < min(expiryWarning, c.NotAfter.Sub(c.NotBefore)/expiryShare):
			return fmt.Sprintf("a certificate in %s expires at %s%s", path, end, renew)
		case now.Before(c.NotBefore):
			return fmt.Sprintf("a certificate in %s is not valid before %s; check this host's clock", path, c.NotBefore.UTC().Format(time.RFC3339))
		}
	}
	return ""
}
