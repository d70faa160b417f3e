package control

import (
	"context"
	"errors"
	"maps"
	"os"
	"time"

	"serf/agent/auth"
)

// recheckInterval is the time between two checks of a token that is in use.
const recheckInterval = time.Second

var (
	// ErrWrongToken means that a token is not known.
	ErrWrongToken = errors.New("wrong token")
	// ErrRevoked ends an operation whose token was removed, or has a lower role now.
	ErrRevoked = errors.New("its token was removed or now has a lower role")
)

// Gate checks the tokens of clients.
type Gate struct {
	OperatorToken string       // empty: none
	Tokens        *auth.Tokens // nil: none
	Limiter       *auth.Limiter
}

// Admit returns the rights of a token. source identifies the client for the limiter, which delays
// wrong tokens. onWrong is called before that delay. The error is ErrWrongToken,
// auth.ErrTooManyGuesses or that of ctx.
func (g *Gate) Admit(ctx context.Context, source, token string, onWrong func()) (Grant, error) {
	var grant Grant
	ok, err := g.Limiter.Check(ctx, source, token, func() (ok bool) {
		grant, ok = g.find(token)
		if !ok {
			onWrong()
		}
		return ok
	})
	if err == nil && !ok {
		err = ErrWrongToken
	}
	return grant, err
}

func (g *Gate) find(token string) (Grant, bool) {
	switch {
	case token == "":
		// It must not match an OperatorToken that is not set.
	case auth.Equal(token, g.OperatorToken):
		return Grant{Name: "rpc_auth", role: auth.Operator}, true
	case g.Tokens != nil:
		if client, ok := g.Tokens.Find(token); ok {
			return Grant{Name: client.Name, tokens: g.Tokens, token: token}, true
		}
	}
	return Grant{}, false
}

// Grant holds the rights of a client. The zero value has the role none.
type Grant struct {
	// Name is that of the token, or empty without one.
	Name string

	role   auth.Role    // if tokens is nil
	tokens *auth.Tokens // the file that has the role of token
	token  string
}

// Anonymous returns the rights of a client without a token.
func Anonymous(role auth.Role) Grant { return Grant{role: role} }

// Role returns the role that the client has now.
func (g Grant) Role() auth.Role {
	if g.tokens == nil {
		return g.role
	}
	client, _ := g.tokens.Find(g.token)
	return client.Role
}

// Allows reports whether the client may do op now.
func (g Grant) Allows(op Operation) bool { return g.Role() >= op.Role() }

// While returns a context that ends with the cause ErrRevoked when the client may no longer do op.
// The caller must call stop when op has ended.
func (g Grant) While(parent context.Context, op Operation) (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(parent)
	if g.tokens != nil {
		go func() {
			for g.Allows(op) {
				select {
				case <-ctx.Done():
					return
				case <-time.After(recheckInterval):
				}
			}
			cancel(ErrRevoked)
		}()
	}
	return ctx, func() { cancel(nil) }
}

// VisibleStats returns the groups of "serf info" that the client may read.
func (g Grant) VisibleStats(groups map[string]map[string]string) map[string]map[string]string {
	if !g.Allows(ReadHandlers) {
		groups = maps.Clone(groups)
		delete(groups, "event_handlers")
	}
	return groups
}

// IsOwner reports whether a user can control the agent's process anyway: root and the agent's user.
func IsOwner(uid int) bool { return uid == 0 || uid == os.Geteuid() }
