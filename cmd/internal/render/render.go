package render

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"serf/agent/journal"
	"serf/agent/shared/servicetag"
	"serf/cmd/internal/render/serverlist"
)

// stopTimeout limits the wait for work in progress. It is long enough to kill a reload command.
const stopTimeout = 10 * time.Second

// Run keeps the file o.Out current until ctx ends. It returns an error if its start fails, or if
// its first connection fails with rpc.ErrOtherUser, and retries whatever else fails. Without
// o.Out, it prints the text once and runs no reload.
//
// If work is hung after ctx has ended, Run returns an error, and the process should exit.
func Run(ctx context.Context, o Options) error {
	result := make(chan error, 1)
	go func() { result <- run(ctx, o, defaultTiming) }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
	}
	// A context cannot interrupt a read from a pipe or a hung disk, or a reload command that this
	// user may not kill.
	select {
	case err := <-result:
		return err
	case <-time.After(stopTimeout):
		return fmt.Errorf("cannot stop within %v: file access or the reload command is hung", stopTimeout)
	}
}

func run(ctx context.Context, o Options, t timing) error {
	if o.Sample {
		return printSample(ctx, o, t)
	}
	log := printLines(o.Stderr)
	if o.Out != "" {
		o.Connect = serialized(o.Connect)
		var flush func()
		log, flush = queueLines(o.Stderr)
		defer flush()
	}
	r, err := newRenderer(ctx, o, t, log)
	if err != nil {
		if ctx.Err() != nil && o.Out != "" {
			return nil // the trial was interrupted
		}
		return err
	}
	s, err := newSource(o)
	if err != nil {
		return err
	}
	defer s.close()
	first := s.poll(ctx)
	if first.isRefused || isRejection(first.err) {
		return first.err
	}
	if o.Out != "" {
		return newKeeper(o, t, r, first).run(ctx, s)
	}
	return r.printOnce(ctx, o, t, s, first)
}

// printOnce prints the text for the first reading of s.
func (r *renderer) printOnce(ctx context.Context, o Options, t timing, s *source, first reading) error {
	if first.err != nil {
		return first.err
	}
	if o.Reload != "" {
		r.log.printf(levelWarn, "-reload is not run without -out")
	}
	// Otherwise servers would be checked one after another, although no result could count.
	first.view.Unanswered = false
	for i := range first.view.Members {
		first.view.Members[i].Suspect = false
	}
	if r.layout.usesValues() {
		values := readValues(ctx, s.client)
		if values.err != nil {
			return values.err
		}
		r.state.observe(values.values)
	}
	d := r.decide(time.Now(), first.view, r.layout.usesMembers())
	for _, c := range d.changes {
		r.log.change(c.key, c.Change, phraseOfRule(c.Listed))
	}
	r.accept(r.layout.fill(ctx, d.input))
	for _, service := range slices.Sorted(maps.Keys(r.checks)) {
		r.sampleOnce(ctx, newChecker(r.checks, t), service)
	}
	if r.err != nil {
		return r.err
	}
	r.logValues(nil, r.page)
	_, err := o.Stdout.Write(r.page.text)
	return err
}

// printSample prints the text without an agent, so that a load balancer can test it before a
// service has its first server.
func printSample(ctx context.Context, o Options, t timing) error {
	o.Out = ""
	r, err := newRenderer(ctx, o, t, printLines(o.Stderr))
	if err != nil {
		return err
	}
	p, err := r.layout.fill(ctx, sampleLists(r.checks, sampleServers))
	if err != nil {
		return err
	}
	_, err = o.Stdout.Write(p.text)
	return err
}

// renderer turns views into the input of the template, and logs the problems of its result.
type renderer struct {
	checks   checks
	layout   *layout
	state    *state
	log      *reporter
	problems problems

	hadFile  bool                           // -out had a text at the start
	samplers map[string]*serverlist.Sampler // by service

	page    *page // of the last execution of the template; nil after an error
	err     error
	badTags map[badTag]bool // those that have been logged
	unset   map[string]bool // the environment variables that have been logged

	unchecked map[string]bool // the services without a -check that have been logged
	unmatched string          // see unmatchedFilter
}

func newRenderer(ctx context.Context, o Options, t timing, lines lineLog) (*renderer, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	c, err := parseChecks(o.Checks)
	if err != nil {
		return nil, err
	}
	for _, check := range c {
		if check != nil {
			*check = check.On(o.Network)
		}
	}
	l, err := readLayout(ctx, o.Template, c, t.templateTimeout)
	if err != nil {
		return nil, err
	}
	log := newReporter(lines, t.remind)
	r := &renderer{checks: c, state: newState(c, o.Tags), log: log, samplers: newSamplers(c, t), unchecked: map[string]bool{}}
	warnOfStraySpaces(o.Tags, log)
	r.adopt(l)
	return r, nil
}

// adopt makes l the template in use.
func (r *renderer) adopt(l *layout) {
	r.layout = l
	for _, warning := range l.warnings {
		r.log.printf(levelWarn, "%s", warning)
	}
}

// decision is the result of the rule for all lists.
type decision struct {
	input   lists
	targets []target // the servers to check
	changes []change
	// steadyFor is the shortest serverlist.Result.SteadyFor, or 0 if a sampler needs the next view.
	steadyFor time.Duration
}

// change is a change in one of the lists.
type change struct {
	key string
	serverlist.Change
}

// decide applies the rule.
func (r *renderer) decide(now time.Time, v serverlist.View, withMembers bool) decision {
	d := decision{input: lists{}, steadyFor: serverlist.ForgetAfter}
	addChanges := func(key string, result serverlist.Result) {
		d.steadyFor = min(d.steadyFor, result.SteadyFor)
		for _, c := range result.Changes {
			d.changes = append(d.changes, change{key, c})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.state.Services)) {
		l, view := r.state.Services[name], v
		// With a check that fails anyway, a few lost packets would take out servers that work.
		view.Unanswered = v.Unanswered && !r.samplers[name].IsCheckWrong()
		result := l.Update(now, view)
		addChanges(name, result)
		d.input[name] = list{
			servers: l.Last, isReady: l.Ready, isKept: len(result.Listed) == 0, awaited: result.Awaited,
			mayBeInFile: r.hadFile && r.state.InFile == nil, wasEmptied: l.WasEmptied,
		}
		for _, s := range result.Check {
			d.targets = append(d.targets, target{service: name, member: s.Name, addr: s.Addr})
		}
		for _, s := range result.Time {
			d.targets = append(d.targets, target{service: name, member: s.Name, addr: s.Addr, isTimed: true, mayBeDead: l.MayBeDead(s.Name)})
		}
		if view.Unanswered {
			// A local server that gets sick during a cut must not make the check count as wrong.
			result.Samples = nil
		}
		r.followSamples(now, name, result.Samples, v.Self)
		if v.Unanswered || !r.samplers[name].IsSteady() {
			d.steadyFor = 0 // IsCheckWrong may change, and with it the view of this list
		}
	}
	if withMembers {
		result := r.state.Hosts.Update(now, v)
		addChanges(membersKey, result)
		hosts := &r.state.Hosts
		d.input[membersKey] = list{servers: result.Listed, isReady: hosts.Ready, self: hosts.Self, failed: hosts.Failed()}
	} else {
		r.state.Hosts = serverlist.Hosts{}
	}
	d.input[valuesKey] = list{values: r.state.offered()}
	d.input.markInFile(r.state.InFile)
	if v.Trusted { // any other view may lack the members that match
		r.unmatched = unmatchedFilter(r.state.Tags, v.Members)
	}
	if r.layout.usesServices() {
		r.reportUnchecked(v)
	}
	return d
}

// uncheckedMax limits the log lines about services without a -check, which any member can announce.
const uncheckedMax = 64

// reportUnchecked logs each service once that "services" omits because it has no -check. With
// consul-template, such a service appears by itself.
func (r *renderer) reportUnchecked(v serverlist.View) {
	for _, m := range v.Members {
		if m.Status != "alive" || m.Excluded {
			continue
		}
		for _, s := range servicetag.Tags(m.Tags).Services() {
			if _, hasCheck := r.checks[s.Name]; !hasCheck && !r.unchecked[s.Name] && len(r.unchecked) < uncheckedMax {
				r.unchecked[s.Name] = true
				r.log.printf(levelInfo, "services omits the service %q on %s; to list it, add -check=%s=/PATH",
					s.Name, journal.QuoteUnprintable(m.Name), toWord(s.Name))
			}
		}
	}
}

// accept takes the result of an execution.
func (r *renderer) accept(p *page, err error) {
	r.page, r.err = p, err
	if _, isUnknown := errors.AsType[unknownList](err); isUnknown && err != errNoView && err != errNoValues {
		r.err = fmt.Errorf("%w%s", err, filterNote(r.state.Tags, r.unmatched))
	}
	if err != nil {
		for name := range r.checks {
			r.log.drop("first " + name) // it describes a page that is no longer used
		}
		return
	}
	for bad := range p.badTags {
		switch {
		case r.badTags[bad]:
		case bad.key == "weight" && bad.value == "0" && len(p.spared) > 0:
			r.log.printf(levelInfo, "%s has weight=0, so the file omits it as long as another server is working", journal.QuoteUnprintable(bad.member))
		default:
			r.log.printf(levelWarn, "invalid tag replaced by its default: %s has %s=%q",
				journal.QuoteUnprintable(bad.member), journal.QuoteUnprintable(bad.key), bad.value)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.unset)) {
		if !r.unset[name] && !r.layout.testedVariables[name] {
			r.log.printf(levelWarn, "the environment variable %q is not set, so env returns an empty string", name)
		}
	}
	r.problems.skipped = p.skipped.problem()
	r.log.set("bad values", levelWarn, r.problems.skipped)
	r.badTags, r.unset = p.badTags, p.unset
	for name := range r.checks {
		var lost, missing error
		if p.kept[name] {
			lost = fmt.Errorf("the service %q has no servers left, so its previous list is kept", name)
		}
		if instead := p.insteadOf(name); instead != "" {
			missing = fmt.Errorf("%s%s; meanwhile, %s", noServer(name), filterNote(r.state.Tags, r.unmatched), instead)
		}
		r.log.set("list "+name, levelErr, lost)
		r.log.set("first "+name, levelWarn, missing)
	}
	var ambiguous error
	if p.lacksBrackets() {
		ambiguous = errors.New("the template joins an IPv6 address and its port without brackets; write .HostPort instead of .Address and .Port")
	}
	r.log.set("brackets", levelWarn, ambiguous)
}
