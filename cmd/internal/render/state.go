package render

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"serf/agent/shared/file"
	"serf/cmd/internal/render/serverlist"
)

const (
	// stateVersion changes when an older program would misread the file.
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
	// Values are the agent's values, or nil unless a template uses them. Only the last release,
	// which stores no valueHistory, depends on them.
	Values map[string]string `json:",omitzero"`
	valueHistory
	// Rejected is set while the program rejects the text of the template.
	Rejected *rejection `json:",omitempty"`
	// Loaded is the digest of the last template whose text the program has loaded.
	Loaded string `json:",omitempty"`
}

func newState(c checks, tags map[string]string) *state {
	s := &state{Version: stateVersion, Tags: tags, Services: map[string]*serverlist.List{}}
	for name, check := range c {
		s.Services[name] = &serverlist.List{Service: name, Unchecked: check == nil, IsTimed: check != nil && !c.isTCP(name)}
	}
	return s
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

// decode copies the stored fields one by one, so a new field of state, or a new stored field of
// serverlist.List, is lost at each restart unless it is added here. s keeps its own Tags and its
// own set of Services, which come from the flags.
func (s *state) decode(content []byte) error {
	var stored state
	if err := json.Unmarshal(content, &stored); err != nil {
		return err
	}
	// These do not depend on the servers, so they are kept even if the servers are rejected below.
	s.Rights = stored.Rights
	s.Rejected = stored.Rejected
	s.Loaded = stored.Loaded
	s.valueHistory = stored.valueHistory
	s.Pending = slices.DeleteFunc(s.Pending, func(c *pendingChange) bool { return c == nil })
	if stored.Worked == nil {
		s.valueHistory = historyOfLastRelease(stored.Values)
	}
	isValid := stored.Hosts.Valid()
	for _, l := range stored.Services {
		isValid = isValid && l != nil && l.Valid()
	}
	switch {
	case stored.Version != stateVersion:
		return fmt.Errorf("unknown version %d", stored.Version)
	case !isValid:
		return errors.New("a server is invalid")
	case !maps.Equal(stored.Tags, s.Tags):
		return errors.New("they were selected with a different -tag")
	}
	s.Hosts, s.InFile = stored.Hosts, stored.InFile
	if s.InFile == nil {
		s.InFile = stored.inferInFile()
	}
	for name, l := range s.Services {
		if old := stored.Services[name]; old != nil {
			l.Ready = old.Ready
			l.Last = old.Last
			l.Known = old.Known
			l.WasEmptied = old.WasEmptied
		}
	}
	return nil
}

// historyOfLastRelease returns the history for the values that the last release has stored. Its
// file has the default in place of each text that it could not print.
func historyOfLastRelease(values map[string]string) (h valueHistory) {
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
	s.Values = s.latest()
	content, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return file.Replace(path, content)
}
