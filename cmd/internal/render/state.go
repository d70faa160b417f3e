package render

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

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
	// Values are the texts of the shared values. They are nil unless a template uses them.
	Values map[string]string `json:",omitzero"`
	// Worked are the values of the last text that the program has loaded, or nil.
	Worked map[string]string `json:",omitzero"`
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

func (s *state) decode(content []byte) error {
	var stored state
	if err := json.Unmarshal(content, &stored); err != nil {
		return err
	}
	s.Rights, s.Values, s.Rejected, s.Loaded = stored.Rights, stored.Values, stored.Rejected, stored.Loaded // they do not depend on the servers
	if s.Worked = stored.Worked; s.Worked == nil && s.Values != nil && len(stored.InFile) > 0 {
		// Only for the last release, whose file has defaults in place of these values.
		s.Worked = maps.Clone(s.Values)
		maps.DeleteFunc(s.Worked, func(_, text string) bool { return !isPrintable(text) })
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
			l.Ready, l.Last, l.Known = old.Ready, old.Last, old.Known
		}
	}
	return nil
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
