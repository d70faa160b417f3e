// Package servicetag turns the tags of a member into its services and their states. No other
// package knows the prefixes of these tags. The web page has a copy of the rules in services.js.
//
// Start with [Tags.Service]. The commands reach this package through config.ServiceTags.
//
// # Model
//
//	port_NAME=PORT           the service is up
//	down_NAME=PORT           replaces port_NAME while the check fails, and during any drain
//	drain_NAME=REASON        an operator asks for a drain
//	deploying_NAME=HANDLER   a run or a release has drained the service
//	release_NAME=VERSION     the version that "serf release" has installed
//	installing_NAME=VERSION  the version that "serf release" is installing
//	reverting_NAME=VERSION   the version that has failed, while the server reverts
//	failed_NAME=VERSION      the last release has failed on this server
//	undone_NAME=VERSION      the last release was installed on this server, and then undone
//	uncommitted_NAME=STATE   the installed version is not committed; see Installed and Interrupted
//	lists_NAME=FILE          a load balancer confirms the drains of releases for its list in FILE
//
// Only a port makes a service, because users have tags such as down_reason=none. A port is a
// decimal number up to 65535. NAME is not empty. Keys are case-sensitive, but package dns ignores
// their case, as DNS does with names.
//
// Its API is not stable.
package servicetag

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

const (
	// These two have the same length, so that the result of a check never makes the tags too long.
	portPrefix, downPrefix = "port_", "down_"

	drainPrefix   = "drain_"
	deployPrefix  = "deploying_"
	versionPrefix = "release_"
	revertPrefix  = "reverting_"
	listsPrefix   = "lists_"

	installPrefix = "installing_"
	failedPrefix  = "failed_"
	undonePrefix  = "undone_"

	uncommittedPrefix = "uncommitted_"
)

// These are the values of uncommitted_NAME. Interrupted means that the version has a lease, and
// that its command has ended or is silent.
const Installed, Interrupted = "installed", "interrupted"

// These are the values of deploying_NAME during an install. A server that is held may pass its
// check with a version that must get no requests.
const InstallHandler, HeldInstallHandler = "release", "release/held"

// Unfinished is the value of release_NAME during an install, and after one that has failed.
const Unfinished = "unfinished"

// Name is the name of a service. Its methods return the keys of the tags of that service.
type Name string

// PortKey returns port_NAME.
func (n Name) PortKey() string { return portPrefix + string(n) }

// DownKey returns down_NAME.
func (n Name) DownKey() string { return downPrefix + string(n) }

// DrainKey returns drain_NAME.
func (n Name) DrainKey() string { return drainPrefix + string(n) }

// DeployKey returns deploying_NAME.
func (n Name) DeployKey() string { return deployPrefix + string(n) }

// VersionKey returns release_NAME.
func (n Name) VersionKey() string { return versionPrefix + string(n) }

// RevertKey returns reverting_NAME.
func (n Name) RevertKey() string { return revertPrefix + string(n) }

// InstallKey returns installing_NAME.
func (n Name) InstallKey() string { return installPrefix + string(n) }

// FailedKey returns failed_NAME.
func (n Name) FailedKey() string { return failedPrefix + string(n) }

// UndoneKey returns undone_NAME.
func (n Name) UndoneKey() string { return undonePrefix + string(n) }

// UncommittedKey returns uncommitted_NAME.
func (n Name) UncommittedKey() string { return uncommittedPrefix + string(n) }

// ListsKey returns lists_NAME.
func (n Name) ListsKey() string { return listsPrefix + string(n) }

// StateKeys returns the keys that decide the [State] of the service.
func (n Name) StateKeys() []string {
	return []string{n.PortKey(), n.DownKey(), n.DrainKey(), n.DeployKey()}
}

// CutPortKey returns the NAME in the key port_NAME.
func CutPortKey(key string) (name string, ok bool) { return cut(key, portPrefix) }

// CutDownKey returns the NAME in the key down_NAME.
func CutDownKey(key string) (name string, ok bool) { return cut(key, downPrefix) }

// IsUnfinishedOutsideDeploy reports whether key is a tag release_NAME with the value Unfinished, and
// t has no tag deploying_NAME.
func IsUnfinishedOutsideDeploy(t map[string]string, key string) bool {
	name, isVersion := cut(key, versionPrefix)
	_, inDeploy := t[deployPrefix+name]
	return isVersion && t[key] == Unfinished && !inDeploy
}

// IsOutKey reports whether key has the form down_NAME, drain_NAME or deploying_NAME.
func IsOutKey(key string) bool {
	return strings.HasPrefix(key, downPrefix) || strings.HasPrefix(key, drainPrefix) || strings.HasPrefix(key, deployPrefix)
}

// IsProgressKey reports whether key has the form installing_NAME, failed_NAME, undone_NAME or
// uncommitted_NAME.
func IsProgressKey(key string) bool {
	return strings.HasPrefix(key, installPrefix) || strings.HasPrefix(key, failedPrefix) ||
		strings.HasPrefix(key, undonePrefix) || strings.HasPrefix(key, uncommittedPrefix)
}

func cut(key, prefix string) (name string, ok bool) {
	name, ok = strings.CutPrefix(key, prefix)
	return name, ok && name != ""
}

// ParsePort returns the port in the value of a tag. Without one, it returns 0 and false.
func ParsePort(value string) (port uint16, ok bool) {
	if value == "" {
		// Most members lack a given service, and ParseUint would allocate an error for each.
		return 0, false
	}
	n, err := strconv.ParseUint(value, 10, 16)
	if err != nil {
		return 0, false
	}
	return uint16(n), true
}

// State is what the tags of a member say about a service.
type State string

// The states of a service. Users see the texts of the last four.
const (
	Absent    State = ""
	Invalid   State = "invalid" // port_NAME is not a port, so a check of the service is paused
	Up        State = "up"
	Down      State = "down" // without a drain
	Drained   State = "drained"
	Deploying State = "deploying"
)

// Service is one service of one member.
type Service struct {
	Name  string
	State State
	// Port is 0 if there is nothing to connect to. The tag port_worker=0 still shows a service.
	Port uint16

	// HasDrain reports that the tag drain_NAME is set, whether or not it has an effect.
	HasDrain bool
	Reason   string // of that drain; may be empty

	// InDeploy reports that a run or a release has drained the service. An operator may have
	// drained it too, and the state is then Drained.
	InDeploy bool
	Handler  string // of that deploy

	Version string // empty if it is not announced
}

// IsUp reports whether the state is Up.
func (s Service) IsUp() bool { return s.State == Up }

// IsOutage reports whether the state is Down, which means that no drain explains it.
func (s Service) IsOutage() bool { return s.State == Down }

// IsOut reports whether the state is Down, Drained or Deploying.
func (s Service) IsOut() bool { return s.State == Down || s.State == Drained || s.State == Deploying }

// HasIdleDrain reports whether the member keeps the tag port_NAME in spite of drain_NAME. HashiCorp
// Serf does that, and so does an agent without a check of the service.
func (s Service) HasIdleDrain() bool { return s.HasDrain && (s.State == Up || s.State == Invalid) }

// Tags holds the tags of a member.
type Tags map[string]string

// State returns the state of the service with the given name.
func (t Tags) State(name string) State { return StateOf(t, name) }

// StateOf is [Tags.State] for code that every embedded member links. The type Tags would add the
// descriptions of all its methods to these programs.
func StateOf(t map[string]string, name string) State {
	value, hasPortKey := t[portPrefix+name]
	_, isUp := ParsePort(value)
	_, isOut := ParsePort(t[downPrefix+name])
	_, hasDrain := t[drainPrefix+name]
	_, hasDeploy := t[deployPrefix+name]
	switch {
	case name == "":
		return Absent
	case isUp:
		// An agent with a check never announces both tags. So down_NAME is a leftover or was set by
		// hand, and load balancers use the server.
		return Up
	case isOut && hasDrain:
		return Drained // it outlasts a deploy
	case isOut && hasDeploy:
		return Deploying
	case isOut:
		return Down
	case hasPortKey:
		return Invalid
	}
	return Absent
}

// Service returns the service with the given name. Its state is Absent if t has none.
func (t Tags) Service(name string) Service {
	if name == "" {
		return Service{}
	}
	n := Name(name)
	s := Service{Name: name, State: t.State(name), Version: t[n.VersionKey()]}
	s.Reason, s.HasDrain = t[n.DrainKey()]
	switch {
	case s.IsUp():
		s.Port, _ = ParsePort(t[n.PortKey()])
	case s.IsOut():
		s.Port, _ = ParsePort(t[n.DownKey()])
		s.Handler, s.InDeploy = t[n.DeployKey()]
	}
	return s
}

// Progress holds the versions in the tags installing_NAME, failed_NAME and undone_NAME.
type Progress struct {
	Installing, Failed, Undone string
	// Uncommitted is the installed version if the tag uncommitted_NAME has one of its two values.
	// Interrupted is that version only if the value is Interrupted.
	Uncommitted, Interrupted string
}

// Progress returns how far the last release of a service has come on the member.
func (t Tags) Progress(name string) Progress {
	n := Name(name)
	p := Progress{Installing: t[n.InstallKey()]}
	// A server announces its version after any install, so failed_login=3 is a tag of the user.
	if t[n.VersionKey()] != "" {
		p.Failed = t[n.FailedKey()]
		p.Undone = t[n.UndoneKey()]
	}
	switch version := t[n.VersionKey()]; t[n.UncommittedKey()] {
	case Installed:
		p.Uncommitted = version
	case Interrupted:
		p.Uncommitted, p.Interrupted = version, version
	}
	return p
}

// Services returns the services that are up or out, sorted by name.
func (t Tags) Services() (services []Service) {
	for _, name := range t.Names() {
		if s := t.Service(name); s.IsUp() || s.IsOut() {
			services = append(services, s)
		}
	}
	return services
}

// Names returns the sorted names in the keys port_NAME and down_NAME, whatever their values. It is
// meant for filters, whose values are not ports.
func (t Tags) Names() []string { return t.namesAfter(portPrefix, downPrefix) }

// Drains returns the sorted names in the keys drain_NAME, whether or not they name a service.
func (t Tags) Drains() []string { return t.namesAfter(drainPrefix) }

// Lists returns the sorted names in the keys lists_NAME that have a value.
func (t Tags) Lists() []string {
	return slices.DeleteFunc(t.namesAfter(listsPrefix), func(name string) bool { return t.ListFile(name) == "" })
}

// ListFile returns the value of lists_NAME. It is empty unless the member is a load balancer that
// confirms the drains of the service.
func (t Tags) ListFile(name string) string { return t[listsPrefix+name] }

func (t Tags) namesAfter(prefixes ...string) (names []string) {
	for key := range t { //order-free: the names are sorted
		for _, prefix := range prefixes {
			if name, ok := cut(key, prefix); ok {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// IsServer reports whether -service=NAME selects the member: port_NAME or down_NAME is not empty.
//
// The value need not be a port, because the user has named the service. The command and the member
// both apply this rule, so it must be the same in all versions of serf.
func (t Tags) IsServer(name string) bool {
	return t[Name(name).PortKey()] != "" || t[Name(name).DownKey()] != ""
}

// AsUp returns the tags that the filters of "serf run -service=NAME" see: port_NAME has the value
// of down_NAME. A rollback must reach the servers that the last deploy has taken down. A service
// that is up keeps its port, or a leftover down_NAME would hide it from a deploy. t is not changed.
func (t Tags) AsUp(name string) Tags {
	if port := t[Name(name).DownKey()]; name != "" && port != "" && t.State(name) != Up {
		t = maps.Clone(t)
		t[Name(name).PortKey()] = port
	}
	return t
}
