package daemon

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"serf/agent/auth"
	"serf/agent/journal"
	"serf/agent/rpc"
	"serf/agent/shared/access"
	"serf/membership"
)

// prepareRPC sets a.listen from the configuration and the files that it names.
func (a *agentProcess) prepareRPC() error {
	var errs []error
	if a.config.RPCAuthOptional && a.config.RPCAuth == "" {
		errs = append(errs, errors.New("rpc_auth_optional requires a token: "+
			"set rpc_auth, rpc_auth_file or SERF_AGENT_RPC_AUTH, or remove rpc_auth_optional"))
	}
	errs = append(errs, a.loadTokens())
	a.listen = rpc.ListenOptions{Addr: a.config.RPCAddr, SocketMode: a.resolved.SocketMode}
	files := rpc.TLSFiles{Cert: a.config.RPCTLSCert, Key: a.config.RPCTLSKey, CA: a.config.RPCTLSClientCA}
	settings, err := a.serverTLS("agent.ipc", files)
	a.listen.TLS = settings
	return errors.Join(append(errs, err, a.listen.Check())...)
}

// serveRPC opens the RPC listener and starts the server.
func (a *agentProcess) serveRPC() error {
	listener, err := rpc.Listen(a.listen)
	if err != nil {
		return err
	}
	a.rpcAddr = listener.Addr()
	a.out.output("Starting Serf agent RPC...")
	a.doctor = a.newDoctor()
	a.server = rpc.NewServer(rpcBackend{rpc.ForAgent(a.agent), a}, rpc.ServerConfig{
		AuthKey:      a.fixedToken(),
		AuthOptional: a.resolved.RPCAnonymous != auth.None,
		AuthRequired: a.resolved.RPCAnonymous == auth.None,
		Anonymous:    a.resolved.RPCAnonymous,
		OtherUsers:   a.otherUsersRole(),
		Tokens:       a.tokens,
		Limiter:      &a.limiter,
		UIDs:         a.resolved.SocketUIDs,
		Build:        a.command.Version,
		Log:          a.log,
		Left:         a.onLeft,
		Doctor:       a.doctor,
		Values:       a.values,
		LockOut:      access.To(a.agent).Clients(),
		RelayRun:     a.runs.RelayForClient,
		OnGarbage:    collectGarbage,
		OnRefusal:    a.handlers.NoteRefusal,

		TakeRenderReport: a.rendered.take,
	})
	a.wg.Go(func() { _ = a.server.Serve(listener) })
	return nil
}

// otherUsersRole returns the limit for other users without a token. A client certificate counts as
// a token.
func (a *agentProcess) otherUsersRole() auth.Role {
	if a.config.RPCTLSClientCA != "" {
		return auth.Operator
	}
	return a.resolved.RPCOtherUsers
}

// onLeft stops the agent after a leave that a client has requested. A request that was rejected
// because of an earlier one does not stop it: the earlier leave must complete. a.wg is not used,
// because stop may already wait for it.
func (a *agentProcess) onLeft(err error) {
	if !errors.Is(err, membership.ErrLeaving) {
		go func() { _ = a.agent.Shutdown() }()
	}
}

// rpcBackend adds event handlers and the service manager to the backend of an agent.
type rpcBackend struct {
	rpc.Backend
	process *agentProcess
}

// Leave keeps the service manager from killing the agent during a long "serf leave". Each of its
// three steps can take the broadcast timeout. It then runs the queued user events before the reply,
// because the client may start another agent on the same ports as soon as it has the reply.
func (b rpcBackend) Leave(ctx context.Context) error {
	b.process.notifier.extendTimeout(3*b.process.config.BroadcastTimeout + stopTimeout)
	backlog, cancel := context.WithTimeout(ctx, b.process.backlogTimeout())
	defer cancel()
	err := b.Backend.Leave(ctx)
	if !errors.Is(err, membership.ErrLeaving) {
		b.process.handlers.AwaitUserEvents(backlog)
	}
	return err
}

// UpdateTags warns about tags that other members will not see. The request succeeds all the same,
// as with HashiCorp Serf.
func (b rpcBackend) UpdateTags(ctx context.Context, set map[string]string, remove []string) error {
	err := b.Backend.UpdateTags(ctx, set, remove)
	hidden := slices.DeleteFunc(slices.Sorted(maps.Keys(set)), func(key string) bool { return key == "role" })
	if protocol := b.process.config.Protocol; err == nil && protocol < membership.ProtocolWithTags && len(hidden) > 0 {
		b.process.log.PrintfLimited("unannounced tags", journal.Warn, "agent",
			"tags are not announced with protocol %d: %s; remove 'protocol'", protocol, listTags(hidden))
	}
	return err
}

// Stats adds the groups of the process, and the counters of event handlers to the group "trouble".
func (b rpcBackend) Stats() map[string]map[string]string {
	groups := b.Backend.Stats()
	groups["event_handlers"] = b.process.handlers.List()
	verdict := b.process.doctor.Verdict()
	groups["view"]["verdict"], groups["view"]["verdict_text"] = verdict.Result, verdict.Text
	if verdict.Remedy != "" {
		groups["view"]["verdict_remedy"] = verdict.Remedy
	}
	b.process.addCheckStats(groups)
	b.process.addDrainStats(groups)
	b.process.addRunStats(groups)
	addValueStats(groups, b.process.values.Status())
	if server := b.process.web.server.Load(); server != nil {
		groups["http"] = server.Stats()
	}
	if b.process.dns != nil {
		groups["dns"] = b.process.dns.Stats()
	}
	if counters := b.process.handlers.Stats(); len(counters) > 0 {
		trouble := maps.Clone(groups["trouble"])
		if trouble == nil {
			trouble = make(map[string]string)
		}
		for name, n := range counters {
			trouble[name] = strconv.FormatUint(n, 10)
		}
		groups["trouble"] = trouble
	}
	return groups
}
