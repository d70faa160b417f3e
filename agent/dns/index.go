package dns

import (
	"cmp"
	"hash/maphash"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"serf/agent"
	"serf/agent/shared/servicetag"
	"serf/eventbus"
)

// index finds members by name, tag and service. A search through the whole list takes a millisecond
// in a cluster of 10,000 members. All names, keys and values are in lower case. The lists must not
// be modified. The sets contain positions in alive.
type index struct {
	alive []*eventbus.Member
	names map[string][]*eventbus.Member // members that have not left, or may be restarting
	tags  map[string]set                // by VALUE.KEY; both can contain dots
	ports map[string]set                // by service
	types map[dnsmessage.Type]set       // by the type of the address record
	// Names that exist in DNS because they are the end of longer ones, such as example.com for the
	// member web.example.com.
	nameEnds, tagEnds, portEnds map[string]bool
	families                    map[dnsmessage.Type]bool // of the addresses of all members
	// missing has the members that a doubtful view may lack, as if they were alive. It is nil if
	// the view is not doubtful.
	missing *index

	generation uint64 // of the view
	builtAt    time.Time
	took       time.Duration // to build it
}

// rebuildFactor limits the processor time for new indexes to a twentieth while members change all
// the time: an index is used for at least 20 times as long as it took to build.
const rebuildFactor = 20

// reuseMax limits that time, because a process stall also makes a build take long.
const reuseMax = time.Second

// isDue reports whether the index must be built again for the given view.
func (x *index) isDue(now time.Time, generation uint64) bool {
	if x == nil {
		return true
	}
	return generation > x.generation && now.Sub(x.builtAt) >= min(rebuildFactor*x.took, reuseMax)
}

// indexOf returns the index of a view. seed determines the order of its lists. An answer that is
// too long always has the same members, because load balancers remove those that are absent. Each
// agent has another seed, so that all members get requests.
func indexOf(view agent.RatedView, seed maphash.Seed) *index {
	members := slices.Clone(view.Members)
	slices.SortFunc(members, func(a, b *eventbus.Member) int {
		return cmp.Compare(maphash.String(seed, a.Name), maphash.String(seed, b.Name))
	})
	x := newIndex(members)
	x.generation = view.Generation
	if view.Quality == agent.ViewJoined {
		return x
	}
	var missing []*eventbus.Member
	for _, m := range view.Members {
		if _, found := slices.BinarySearch(view.Missing, m.Name); found {
			alive := *m
			alive.Status = eventbus.StatusAlive
			missing = append(missing, &alive)
		}
	}
	x.missing = newIndex(missing)
	return x
}

func newIndex(members []*eventbus.Member) *index {
	x := &index{
		names: make(map[string][]*eventbus.Member), tags: make(map[string]set),
		ports: make(map[string]set), types: make(map[dnsmessage.Type]set), portEnds: make(map[string]bool),
		nameEnds: make(map[string]bool), tagEnds: make(map[string]bool), families: make(map[dnsmessage.Type]bool),
	}
	for _, m := range members {
		x.families[typeOf(m.Addr.Addr())] = true
		if m.Status != eventbus.StatusLeft {
			x.addName(m)
		}
		if m.Status == eventbus.StatusAlive {
			x.addAlive(m)
		}
	}
	return x
}

func (x *index) addName(m *eventbus.Member) {
	name := lower(m.Name)
	x.names[name] = append(x.names[name], m)
	eachEnd(name, func(end string) { x.nameEnds[end] = true })
}

func (x *index) addAlive(m *eventbus.Member) {
	position, kind := len(x.alive), typeOf(m.Addr.Addr())
	x.alive = append(x.alive, m)
	x.types[kind] = x.types[kind].with(position)
	x.ports["serf"] = x.ports["serf"].with(position)
	for k, v := range m.Tags {
		key, value := lower(k), lower(v)
		if name, _ := tagOf(m, key); name != k {
			continue // another tag differs only in case
		}
		name := strings.TrimPrefix(value+"."+key, ".")
		x.tags[name] = x.tags[name].with(position)
		eachEnd(name, func(end string) { x.tagEnds[end] = true })
		if service, ok := servicetag.CutPortKey(key); ok && service != "serf" && portOf(m, service) != 0 {
			x.ports[service] = x.ports[service].with(position)
			eachEnd(service, func(end string) { x.portEnds[end] = true })
		}
	}
}

// eachEnd calls yield with the text after each dot of name.
func eachEnd(name string, yield func(end string)) {
	for i := strings.IndexByte(name, '.'); i >= 0; i = strings.IndexByte(name, '.') {
		name = name[i+1:]
		yield(name)
	}
}
