package daemon

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"serf/agent/journal"
	"serf/cmd/internal/daemon/config"
)

// reload is the state of reloading the configuration.
type reload struct {
	result chan reloaded // nil: no reload in progress
	again  bool          // another one was requested during a reload
	err    error         // why the last reload failed completely or in part
	// cancelTags cancels the last change of tags and waits for its end. It is nil if there was
	// none.
	cancelTags func()
}

// reloaded is a configuration that was read again.
type reloaded struct {
	config   config.Config
	resolved config.Resolved // without the addresses
	notes    []string
	levelErr error // invalid log level; everything else is valid
	err      error // nothing can be used

	isDiskHung bool // one of notes is about a file on a hung disk
}

// beginReload reads the configuration in a separate goroutine, because a file or a name server may
// hang. The result is for endReload.
func (a *agentProcess) beginReload() {
	if a.reload.result != nil {
		a.reload.again = true
		a.out.output("Waiting for the previous reload to finish")
		return
	}
	a.out.output("Reloading configuration...")
	a.notifier.reloading()
	result, applied := make(chan reloaded, 1), a.config
	a.reload.result = result
	go func() {
		stop := a.nameSlowReads()
		r := a.source.reload(applied)
		stop()
		if !r.isDiskHung { // the tags file may be on that disk
			for _, c := range a.tagsFileChecks() {
				r.notes = append(r.notes, fmt.Sprintf("Warning: %s; %s", c.Text, c.Remedy))
			}
		}
		result <- r
	}()
}

// reload reads and checks the configuration. An invalid log level is replaced by that of applied.
func (s *configSource) reload(applied config.Config) (r reloaded) {
	if r.config, _, r.err = s.load(); r.err == nil {
		r.err = s.checkProtections(r.config)
	}
	if r.err != nil {
		return r
	}
	for _, n := range r.config.Normalize() {
		r.notes = append(r.notes, n.String())
	}
	if _, r.levelErr = journal.ParseLevel(r.config.LogLevel); r.levelErr != nil {
		r.config.LogLevel = applied.LogLevel
	}
	r.resolved, r.err = withoutAddressesInUse(r.config, applied).Resolve()
	r.err = withKeyHints(r.err, r.config)
	if onlyLookupsFailed(r.err) {
		// A name server may be down, and the check before "systemctl reload" accepts that.
		r.notes = append(r.notes, lookupNotes(r.err)...)
		r.err = nil
	}
	var input, handlers, services, joins []config.Warning
	overlap(
		func() { input = r.config.InputWarnings() },
		func() { handlers = r.config.HandlerWarnings() },
		func() { services = r.config.ServiceWarnings() },
		func() { joins = r.config.JoinWarnings() },
	)
	network := config.AsWarnings(networkWarnings(r.config)...)
	for _, w := range slices.Concat(input, handlers, services, joins, network) {
		r.notes = append(r.notes, "Warning: "+w.Text)
		r.isDiskHung = r.isDiskHung || w.IsDiskHung
	}
	return r
}

// withoutAddressesInUse returns loaded without the addresses and interfaces that have not changed.
// A reload does not use them, so it must not fail or wait because a name server is down.
func withoutAddressesInUse(loaded, applied config.Config) config.Config {
	if loaded.Bind == applied.Bind && loaded.Interface == applied.Interface {
		loaded.Bind, loaded.Interface = "0.0.0.0", ""
	}
	if loaded.Advertise == applied.Advertise {
		loaded.Advertise = ""
	}
	if loaded.MDNS.Interface == applied.MDNS.Interface && loaded.Discover != "" {
		loaded.MDNS.Interface = ""
	}
	return loaded
}

// onlyLookupsFailed reports whether all problems in err are names that do not resolve.
func onlyLookupsFailed(err error) bool {
	isOther := func(problem error) bool {
		lookup, isLookup := errors.AsType[*net.DNSError](problem)
		return !isLookup || !isHostName(lookup.Name)
	}
	return err != nil && !slices.ContainsFunc(parts(err), isOther)
}

// isHostName reports whether name could ever resolve. Mistakes such as 10.0.0.400, 10.1.1.1/24 or
// an unknown port are looked up too.
func isHostName(name string) bool {
	const numeric = "0123456789."
	name = strings.ToLower(name)
	return strings.Trim(name, numeric) != "" && strings.Trim(name, numeric+"abcdefghijklmnopqrstuvwxyz-_") == ""
}

// lookupNotes returns a warning for each failed lookup in err.
func lookupNotes(err error) (notes []string) {
	for _, problem := range parts(err) {
		notes = append(notes, fmt.Sprintf("Warning: the next start may fail: %v", problem))
	}
	return notes
}

// endReload applies the settings that can change at run time: the log level, the cluster label,
// event handlers, checks, tags and the effect of signals. If the configuration cannot be used,
// nothing changes.
func (a *agentProcess) endReload(ctx context.Context, r reloaded) {
	for _, n := range r.notes {
		a.out.output(n)
	}
	if r.levelErr != nil {
		a.out.problems(r.levelErr)
	}
	if r.err != nil {
		a.out.problems(r.err)
		a.out.output("Failed to reload configs")
		a.reload.err = r.err
	} else {
		a.log.SetLevel(r.resolved.LogLevel)
		a.reload.err = errors.Join(r.levelErr, a.agent.SetLabel(r.config.ClusterLabel, r.resolved.LabelMode),
			a.applyReload(ctx, r.config))
	}
	a.reportReady()
	a.reload.result = nil
	if a.reload.again {
		a.reload.again = false
		a.beginReload()
	}
}

// applyReload applies the settings of loaded that can change at run time, and prints which others
// have changed. Tags that have not changed in the configuration keep their current values, which
// "serf tags" may have set. It returns an error if the tags are invalid; everything else is
// applied.
func (a *agentProcess) applyReload(ctx context.Context, loaded config.Config) (tagsErr error) {
	oldTags := a.config.Tags
	tagsChanged := !maps.Equal(oldTags, loaded.Tags)
	if tagsChanged {
		tagsErr = a.checkTags(loaded)
	}
	if tagsErr != nil {
		loaded.Tags, loaded.Role = a.config.Tags, a.config.Role
	}
	if loaded.KeyringFile != "" { // a restart reads the keyring file
		loaded.EncryptKey = a.config.EncryptKey
	}
	if names := a.config.ApplyReload(loaded); len(names) > 0 {
		a.out.output(fmt.Sprintf("Warning: these changes need a restart: %s", strings.Join(names, ", ")))
		a.out.info("Run serf doctor first: it shows what a restart would lose")
	}
	a.applied.Store(new(a.config))
	handlers, options, _ := a.config.Handlers() // loaded has been checked
	a.runs.SetSignersFile(a.config.AllowedSignersFile)
	a.handlers.Set(handlers, options)
	a.setChecks()
	a.releases.Reload()
	a.values.Run(a.handlers.ForValues())
	a.rendered.forgetGone(a.log)
	switch {
	case tagsErr != nil:
		a.out.output(fmt.Sprintf("Failed to update tags: %v", tagsErr))
	case tagsChanged:
		a.setTags(ctx, oldTags, a.config.Tags)
	}
	return tagsErr
}

// checkTags returns an error if the tags of loaded cannot be applied.
func (a *agentProcess) checkTags(loaded config.Config) error {
	if a.config.TagsFile != "" {
		return config.ErrTagsAndTagsFile
	}
	return loaded.CheckTags()
}

// setTags replaces the tags of the member, except for the operator's drains. old are the previously
// configured tags. It works in a separate goroutine, because that can take the broadcast timeout.
// It first cancels the previous call and waits for its end, so that the last tags win.
func (a *agentProcess) setTags(ctx context.Context, old, tags map[string]string) {
	if a.reload.cancelTags != nil {
		a.reload.cancelTags()
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	a.reload.cancelTags = func() {
		cancel()
		<-done
	}
	a.wg.Go(func() {
		defer close(done)
		defer cancel()
		_ = a.agent.CheckHealth(ctx) // waits for a canceled change that the event loop has begun
		remove := tagsToRemove(a.agent.Tags(), old, tags)
		if err := a.agent.UpdateTags(ctx, tags, remove); err != nil && ctx.Err() == nil {
			a.out.output(fmt.Sprintf("Failed to update tags: %v", err))
		}
	})
}
