package render

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"serf/agent/shared/file"
	"serf/cmd/internal/render/serverlist"
	"serf/membership/valuetable"
)

const (
	// stateVersion changes when a program that knows only the former one would misread the file.
	stateVersion = 1
	// stateBytesMax is enough for ten services on 5,000 members with the largest tags.
	stateBytesMax = 128 << 20
)

// state is what the command knows about the cluster. It is stored, because a load balancer may
// reboot while its agent is cut off.
type state struct {
	Version  int
	Tags     map[string]string // the filters that selected the servers
	Services map[string]*serverlist.List
	Hosts    serverlist.Hosts
	// InFile has the lists of which the command has written servers to the file. It is nil until
	// the first write.
	InFile []string
	// Rights are those of the file, unless all users can read it. An operator may delete the file
	// and restart the command, and expects the file to be private again.
	Rights *file.Rights `json:",omitempty"`
	valueHistory
	// Rejected is set while the program rejects the text of the template.
	Rejected *rejection `json:",omitempty"`
	// Loaded is the digest of the last template whose text the program has loaded.
	Loaded string `json:",omitempty"`
	// LoadedValues has layout.valueNames of that template, and of those whose reloads have failed
	// since. A stored state may lack it.
	LoadedValues []string `json:",omitzero"`

	checks checks // those of the flags; Services has a list for each
}

// unknownValues replaces the LoadedValues that a stored state lacks.
var unknownValues = []string{valuetable.AnyName}

func newState(c checks, tags map[string]string) *state {
	s := new(state)
	s.applyFlags(c, tags)
	return s
}

// applyFlags sets all that comes from the command line, and drops the lists that have no check.
func (s *state) applyFlags(c checks, tags map[string]string) {
	s.Version = stateVersion
	s.Tags = tags
	s.checks = c
	lists := map[string]*serverlist.List{}
	for name, check := range c {
		l := cmp.Or(s.Services[name], new(serverlist.List))
		l.Service = name
		l.Unchecked = check == nil
		l.IsTimed = check != nil && !c.isTCP(name)
		lists[name] = l
	}
	s.Services = lists
}

// load takes the servers from the file, if that exists. After an error, s has no servers
// from the file.
func (s *state) load(path string) error {
	content, err := file.Read(path, stateBytesMax)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return s.decode(content)
}

// decode replaces s by the stored state, apart from the flags. What does not depend on the servers
// is kept even if those are rejected.
func (s *state) decode(content []byte) error {
	var stored struct {
		state
		Values map[string]string // only a file without Worked needs them
	}
	if err := json.Unmarshal(content, &stored); err != nil {
		return err
	}
	stored.Pending = slices.DeleteFunc(stored.Pending, func(c *pendingChange) bool { return c == nil })
	if stored.Worked == nil {
		stored.valueHistory = historyOfValues(stored.Values)
	}
	if stored.Loaded != "" && stored.LoadedValues == nil && stored.Worked != nil {
		stored.LoadedValues = slices.Clone(unknownValues)
	}
	err := stored.checkServers(s.Tags)
	if err != nil {
		stored.Services = nil
		stored.Hosts = serverlist.Hosts{}
		stored.InFile = nil
	} else if stored.InFile == nil {
		stored.InFile = stored.inferInFile()
	}
	stored.applyFlags(s.checks, s.Tags)
	*s = stored.state
	return err
}

// checkServers returns why the servers of a stored state cannot be used with these filters, or nil.
func (s *state) checkServers(tags map[string]string) error {
	isValid := s.Hosts.Valid()
	for _, l := range s.Services {
		isValid = isValid && l != nil && l.Valid()
	}
	switch {
	case s.Version != stateVersion:
		return fmt.Errorf("unknown version %d", s.Version)
	case !isValid:
		return errors.New("a server is invalid")
	case !maps.Equal(s.Tags, tags):
		return errors.New("they were selected with a different -tag")
	}
	return nil
}

// historyOfValues returns the history for a stored state that has only the agent's values. The file
// of such a state has the default in place of each text that the command could not print then.
func historyOfValues(values map[string]string) (h valueHistory) {
	if values == nil {
		return h
	}
	h.Worked = map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		text := values[name]
		if isUnprintable(text) || strings.ContainsAny(text, "+@[") {
			h.add(map[string]string{name: text})
		} else {
			setText(h.Worked, name, text)
		}
	}
	return h
}

// inferInFile returns InFile for a stored state that lacks it. The command has written the file
// unless it was waiting for a service.
func (s *state) inferInFile() (keys []string) {
	for _, name := range slices.Sorted(maps.Keys(s.Services)) {
		if len(s.Services[name].Last) == 0 {
			return nil
		}
		keys = append(keys, name)
	}
	if len(s.Hosts.Known) > 0 {
		keys = append(keys, membersKey)
	}
	return keys
}

func (s *state) save(path string) error {
	content, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return file.Replace(path, content)
}
