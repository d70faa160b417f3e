package rpc

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"strconv"

	"serf/agent/auth"
	"serf/agent/internal/control"
	"serf/agent/journal"
)

func (c *conn) runAuth(seq uint64, q authRequest) error {
	var grant control.Grant
	var err error
	if cfg := &c.server.cfg; q.AuthKey == "" && cfg.AuthKey == "" && !cfg.AuthRequired {
		grant = c.anonymous()
	} else {
		grant, err = c.server.gate.Admit(c.ctx, c.origin, q.AuthKey, c.noteWrongToken)
	}
	switch {
	case errors.Is(err, auth.ErrTooManyGuesses):
		return c.reply(seq, err.Error())
	case errors.Is(err, control.ErrWrongToken):
		return c.reply(seq, textAuthInvalid)
	case err != nil:
		return err
	}
	c.authed, c.grant = true, grant
	c.checkLogin()
	return c.reply(seq, "")
}

func (c *conn) noteWrongToken() {
	c.server.counters.wrongTokens.Add(1)
	why := ""
	if c.server.cfg.AuthKey == "" && c.server.cfg.Tokens == nil {
		why = "; this agent does not require one"
	}
	c.limited("auth", journal.Warn, "Client %s sent an invalid authentication token%s", c.peer, why)
}

// anonymous returns the rights of the client if it is admitted without a token.
func (c *conn) anonymous() control.Grant {
	cfg := &c.server.cfg
	role := cmp.Or(cfg.Anonymous, auth.Operator)
	if cfg.OtherUsers != auth.None && cfg.OtherUsers < role && !isOwner(c.net) {
		role = cfg.OtherUsers
	}
	return control.Anonymous(role)
}

// allows reports whether the client may perform op.
func (c *conn) allows(op control.Operation) bool {
	// Scripts for HashiCorp Serf rely on the role operator for all users. But with the keys, any
	// user could become a member, although the key file is closed to them. No such script uses values.
	hasDefaultRole := c.grant.Name == "" && c.server.cfg.OtherUsers == auth.None
	if (op == control.ManageKeys || op == control.ChangeValues) && hasDefaultRole && c.isOtherUser() {
		return false
	}
	return c.grant.Allows(op)
}

// isOtherUser reports whether the client is known to be neither root nor the agent's user on this
// host.
func (c *conn) isOtherUser() bool {
	if p := clientProcess(c.net); p.known {
		return !control.IsOwner(p.uid)
	}
	client, isTCP := c.net.RemoteAddr().(*net.TCPAddr)
	server, _ := c.net.LocalAddr().(*net.TCPAddr)
	isRemote := isTCP && server != nil && !client.IP.IsLoopback() && !client.IP.Equal(server.IP)
	return isRemote || c.server.seesUsers.Load()
}

// isOwner reports whether the client is a process of root or of the agent's user.
func isOwner(nc net.Conn) bool {
	p := clientProcess(nc)
	return p.known && control.IsOwner(p.uid)
}

// clientProcess returns what the kernel reveals about the client.
func clientProcess(nc net.Conn) process {
	if p, isSocket := nc.RemoteAddr().(process); isSocket {
		return p
	}
	return processOfTCP(nc)
}

// forbid rejects a request whose role is too low. Clients of HashiCorp Serf read the body of a
// reply after this error, too.
func (c *conn) forbid(h requestHeader, cmd command) error {
	role := cmd.op.Role()
	c.limited("role", journal.Warn, "Client %s (%s) needs the role %v for %s", c.peer, c.grant.Name, role, h.Command)
	if cmd.empty == nil {
		return c.reply(h.Seq, textForbidden+role.String())
	}
	return c.replyBody(h.Seq, textForbiddenWithBody+role.String(), cmd.empty)
}

// Origin identifies a client for limits: by its IPv4 address, its IPv6 network, or the user of a
// Unix socket. It returns "" if nothing is known.
func Origin(remote net.Addr) string {
	if p, ok := remote.(process); ok && p.known {
		return "uid " + strconv.Itoa(p.uid)
	}
	ap, err := netip.ParseAddrPort(remote.String())
	if err != nil {
		return ""
	}
	return auth.Source(ap.Addr())
}
