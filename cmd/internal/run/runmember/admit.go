package runmember

import (
	"slices"
	"time"

	"golang.org/x/crypto/ssh"

	"serf/agent/journal"
	"serf/cmd/internal/daemon/check"
	"serf/cmd/internal/run/runhost"
	"serf/cmd/internal/run/sshsig"
	"serf/cmd/internal/run/wire"
)

// admit decides whether this member would run a request, unless it is busy. It returns a refusal,
// or a reply in the state prepared.
func (s *Server) admit(in *incoming) *wire.Reply {
	if in.Run.Release != nil {
		if refused := s.releases.Admit(&in.Request); refused != nil {
			return refused
		}
		return s.authorize(in) // a release is always signed
	}
	name, service := in.Run.Name, in.Run.Service()
	m := s.scripts.Find(name)
	if in.Run.Stop && m.Handlers != 1 {
		m = s.findStoppable(name, m)
	}
	checks, noChecks := s.ChecksOf(service), "no checks"
	if service != "" {
		noChecks = "no check for " + service
	}
	paused := slices.IndexFunc(checks, func(c check.Status) bool { return c.Paused })
	switch {
	case in.Step == wire.StepUndo:
		return wire.Refusal(wire.Unsupported, "a run cannot be undone")
	case m.Handlers == 0:
		return wire.Refusal(wire.NoHandler, "no handler for %s", name)
	case m.Handlers > 1:
		// A member has one outcome, which cannot describe several scripts.
		return wire.Refusal(wire.NoHandler, "%d handlers for query:%s; serf run needs exactly one", m.Handlers, name).
			Because(wire.Cause{SeveralHandlers: true})
	case in.WaitHealthy > 0 && len(checks) == 0:
		// Without a check, a broken release would count as healthy.
		return wire.Refusal(wire.Unsupported, "%s for -wait-healthy", noChecks)
	case paused >= 0 && service != "" && (in.WaitHealthy > 0 || in.Run.Drain > 0):
		// A paused check makes no attempts, so the service could never be seen to return. A run
		// without a service is admitted: the script of a first deploy may set the missing tag.
		return checkProblem(wire.Unsupported, checks[paused])
	case in.Run.Drain > 0 && (len(checks) == 0 || s.services.Load() == nil):
		return wire.Refusal(wire.Unsupported, "%s for -drain", noChecks)
	case !in.Run.Selects(s.agent.View().Local.Tags):
		// The list of the command may be stale or forged. A run that was signed for role=web must
		// not start on a database.
		return wire.Refusal(wire.Denied, wire.DetailTagsDiffer)
	case in.Run.Drain > 0 && !m.Signed && !in.origin.MayDrain:
		// A client that may only send events must not be able to take servers out of service.
		return wire.Refusal(wire.Denied, "-drain requires a signed handler or the operator role")
	case !m.Signed:
		return &wire.Reply{State: wire.StatePrepared}
	}
	return s.authorize(in)
}

// authorize is the part of admit that concerns the signature.
func (s *Server) authorize(in *incoming) *wire.Reply {
	switch {
	case len(in.Signature) > 0:
		return s.Verify(&in.Run, in.Signature)
	case in.Step != wire.StepPrepare, in.Offer && len(in.Keys) == 0:
		// Only a prepare may be unsigned, so that the command learns which of its keys to use.
		return wire.KeyRefusal(wire.DetailNeedsSignature)
	case in.Offer:
		return s.chooseKeys(in)
	}
	return &wire.Reply{State: wire.StatePrepared, NeedsSignature: true}
}

// findStoppable replaces m if scripts have outlived their handler, which a reload has removed or
// doubled. To stop them needs a signature if one of them had it, or if a start needs it now.
func (s *Server) findStoppable(name string, m runhost.Match) runhost.Match {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m.Running > 0 {
		m.Handlers = 1
	}
	for _, r := range s.ledger.inProgress(name) {
		m.Signed = m.Signed || r.reply.Signer != ""
	}
	return m
}

// Verify checks the SSH signature of a manifest, and returns a refusal or the state prepared. It
// looks for the key first, so that a peer cannot choose one that is slow to verify.
func (s *Server) Verify(m *wire.Manifest, text []byte) *wire.Reply {
	signature, err := sshsig.Parse(text)
	if err != nil {
		return wire.Refusal(wire.Denied, "invalid signature: %v", err)
	}
	if err := sshsig.CheckKey(signature.Key); err != nil { // no line would allow it
		return wire.Refusal(wire.Denied, "%v", err)
	}
	signers := s.readSigners()
	if signers == nil {
		return wire.Refusal(wire.Denied, wire.DetailNoSigners)
	}
	signer, ok := signers.Find(ssh.FingerprintSHA256(signature.Key), m.Namespace(), time.Now())
	if !ok {
		return refuseKeys(signers, m, ssh.FingerprintSHA256(signature.Key))
	}
	if err := signature.Verify(m.Namespace(), m.Message()); err != nil {
		return wire.Refusal(wire.Denied, "invalid signature: %v", err)
	}
	return &wire.Reply{State: wire.StatePrepared, Signer: signer}
}

// chooseKeys replies with the offered keys that may sign the run.
func (s *Server) chooseKeys(in *incoming) *wire.Reply {
	r := &wire.Reply{State: wire.StatePrepared, NeedsSignature: true}
	signers := s.readSigners()
	if signers == nil {
		return wire.Refusal(wire.Denied, wire.DetailNoSigners)
	}
	for _, fingerprint := range in.Keys {
		if _, ok := signers.Find(fingerprint, in.Run.Namespace(), time.Now()); ok {
			r.Allowed = append(r.Allowed, fingerprint)
		}
	}
	if len(r.Allowed) == 0 {
		return refuseKeys(signers, &in.Run, in.Keys...)
	}
	return r
}

// refuseKeys returns the refusal of keys that no line allows for the run.
func refuseKeys(signers *sshsig.Signers, m *wire.Manifest, fingerprints ...string) *wire.Reply {
	if why := signers.WhyNot(fingerprints, m.Namespace(), time.Now()); why != "" {
		return wire.KeyRefusal(wire.DetailKeyNotAllowed + ": " + why)
	}
	return wire.KeyRefusal(wire.DetailKeyNotAllowed)
}

// readSigners returns the current content of the allowed signers file, and logs its problems. It
// returns nil if the file cannot be used.
func (s *Server) readSigners() *sshsig.Signers {
	signers, err := sshsig.ReadSigners(*s.signersFile.Load())
	if err != nil {
		s.log.PrintfLimited("signers file", journal.Err, Component, "Failed to read allowed_signers_file: %v", err)
		return nil
	}
	for _, problem := range signers.Problems {
		s.log.PrintfLimitedFor(problem, "signers line", journal.Warn, Component, "%s", problem)
	}
	return signers
}
