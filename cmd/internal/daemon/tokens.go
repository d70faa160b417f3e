package daemon

import (
	"serf/agent/auth"
	"serf/agent/journal"
)

// loadTokens sets a.tokens to those of auth_tokens_file and rpc_auth_file.
func (a *agentProcess) loadTokens() (err error) {
	if a.config.AuthTokensFile != "" {
		a.tokens, err = auth.Load(a.config.AuthTokensFile, func(err error) {
			a.log.Printf(journal.Err, "agent", "Failed to reload the tokens, using only valid lines: %v", err)
		})
	}
	if a.config.RPCAuthFile != "" {
		a.tokens = a.tokens.WithOperatorFile(a.config.RPCAuthFile, a.config.RPCAuth, func(err error) {
			a.log.Printf(journal.Err, "agent", "Failed to reload rpc_auth_file, rejecting its token: %v", err)
		})
	}
	return err
}

// fixedToken returns the token of rpc_auth, unless it comes from a file that a.tokens follows.
func (a *agentProcess) fixedToken() string {
	if a.config.RPCAuthFile != "" {
		return ""
	}
	return a.config.RPCAuth
}
