package releasemember

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"serf/agent/journal"
	"serf/agent/shared/file"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/releasefile"
	"serf/cmd/internal/run/runmember"
	"serf/cmd/internal/run/wire"
)

// releaseFileFormat is the number of the format that this version reads and writes. A file in a
// later format is treated as missing.
const releaseFileFormat = 1

// storedReleases is the content of release_file.
type storedReleases struct {
	Format   int                      `json:"format"`
	Node     string                   `json:"node"`
	Services map[string]storedService `json:"services"`
}

// storedService is a release.State, which describes the fields. Version, Stamp and Digest are those
// of the installed release. Record and Signer are the wanted release and its signatures.
type storedService struct {
	Version    string         `json:"version,omitempty"`
	Stamp      int64          `json:"stamp,omitempty"`
	Digest     string         `json:"digest,omitempty"`
	Held       bool           `json:"held,omitempty"`
	KeepsTurn  bool           `json:"keeps_turn,omitempty"`
	Signer     string         `json:"signer,omitempty"`
	Record     []byte         `json:"record,omitempty"`
	Leased     bool           `json:"leased,omitempty"`
	LeaseDrain int64          `json:"lease_drain,omitempty"` // milliseconds
	CutOff     int            `json:"cut_off,omitempty"`
	Earlier    []storedWanted `json:"earlier,omitzero"` // nil if the earlier versions are not known

	Uncommitted []string      `json:"uncommitted,omitempty"`
	Setback     storedSetback `json:"setback,omitzero"`

	// WasDown is only read. It ends the lease.
	WasDown bool `json:"was_down,omitempty"`
}

// storedSetback is a release.Setback.
type storedSetback struct {
	Version  string `json:"version"`
	Millis   int64  `json:"stamp"`
	IsUndone bool   `json:"undone,omitempty"`
}

// storedWanted is a release.Wanted.
type storedWanted struct {
	Version  string `json:"version"`
	Signer   string `json:"signer"`
	Millis   int64  `json:"stamp"`
	Released int64  `json:"released"`
}

// releaseFile holds the states of all services, also of those that no longer have a handler. It is
// safe for concurrent use.
type releaseFile struct {
	path, node string
	loaded     map[string]release.State // as at the start
	damage     atomic.Pointer[string]   // why the file was ignored; nil after it was replaced

	mu     sync.Mutex // held during a write
	states map[string]release.State
}

// openReleaseFile reads the file. A server whose file is missing or unusable counts as new: it
// serves what it has, and installs the record that it gets from the other servers.
func openReleaseFile(path, node string, log *journal.Journal) *releaseFile {
	f := &releaseFile{path: path, node: node, states: make(map[string]release.State)}
	if path == "" {
		return f
	}
	if err := f.checkOurs(); err != nil {
		f.damage.Store(new("cannot use release_file " + err.Error()))
		log.Printf(journal.Err, runmember.Component, "Releases will fail on this server: cannot use release_file %v", err)
		return f
	}
	var owner string
	content, err := file.Read(path, releasefile.BytesMax)
	if err == nil {
		owner, f.loaded, err = decodeReleaseFile(content)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		// A new server has no file until it gets a record.
	case err != nil:
		f.damage.Store(new(fmt.Sprintf("cannot use release_file %q: %v", path, err)))
		log.Printf(journal.Err, runmember.Component, "Ignoring release_file %q: %v; this server is treated as new and will replace the file when it gets a record", path, err)
	case owner != node:
		// The image of a clone may have been taken at any moment, or without the installed files.
		f.loaded = nil
		log.Printf(journal.Info, runmember.Component, "Ignoring release_file %q, which belongs to member %q; this server is treated as new", path, owner)
	}
	maps.Copy(f.states, f.loaded)
	return f
}

// checkOurs returns an error if the file must not be replaced, because it may belong to another
// program. It is called before each write, so that deleting the file needs no restart.
func (f *releaseFile) checkOurs() error {
	switch err := releasefile.Check(f.path); {
	case err == nil:
		return nil
	case errors.Is(err, releasefile.ErrForeign):
		return fmt.Errorf("%q: %w", f.path, err)
	default:
		return fmt.Errorf("%q: %w; let the agent read the file, or delete it if it is a release file", f.path, err)
	}
}

// store replaces the file. It returns an error for the operator, or "".
func (f *releaseFile) store(service string, state release.State) string {
	if f.path == "" {
		return detailNoReleaseFile
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.states[service] = state
	err := f.checkOurs()
	if err == nil {
		err = file.Replace(f.path, encodeReleaseFile(f.node, f.states))
	}
	if err != nil {
		return fmt.Sprintf("%s: %v", release.DetailUnwritable, err)
	}
	f.damage.Store(nil)
	return ""
}

// checkWritable returns an error if store would fail now. It leaves the file as it is.
func (f *releaseFile) checkWritable() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.checkOurs(); err != nil {
		return err
	}
	content, err := file.Read(f.path, releasefile.BytesMax)
	if err == nil {
		// Only a write shows that the disk has room.
		return file.Replace(f.path, content)
	}
	if info, statErr := os.Stat(f.path); statErr == nil && info.IsDir() {
		return err
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return file.CheckReplace(f.path) // a file that is too large may still be replaced
	}
	if err := file.Replace(f.path, encodeReleaseFile(f.node, f.states)); err != nil {
		return err
	}
	if target, err := file.Target(f.path); err == nil {
		_ = os.Remove(target) // it would do no harm
	}
	return nil
}

func encodeReleaseFile(node string, states map[string]release.State) []byte {
	content := storedReleases{Format: releaseFileFormat, Node: node, Services: make(map[string]storedService)}
	for service, state := range states {
		s := storedService{Version: state.Version, Held: state.Held, KeepsTurn: state.KeepsTurn}
		s.Leased, s.LeaseDrain, s.CutOff = state.Leased, state.LeaseDrain.Milliseconds(), state.CutOff
		s.Uncommitted = state.Uncommitted.Versions()
		s.Setback = storedSetback(state.Setback)
		if !state.LacksHistory {
			s.Earlier = []storedWanted{}
		}
		for _, w := range release.MergeHistories(state.Earlier[:]) {
			s.Earlier = append(s.Earlier, storedWanted(w))
		}
		if state.Installed != (release.Stamp{}) {
			s.Stamp, s.Digest = state.Installed.Millis, hex.EncodeToString(state.Installed.Digest[:])
		}
		if state.Record != nil {
			s.Signer, s.Record = state.Record.Signer, state.Record.Signed
		}
		content.Services[service] = s
	}
	b, _ := json.MarshalIndent(content, "", "  ") // never fails for these types
	return append(b, '\n')
}

func decodeReleaseFile(b []byte) (node string, _ map[string]release.State, _ error) {
	text, err := file.DecodeText(b)
	if err != nil {
		return "", nil, err
	}
	var content storedReleases
	err = json.Unmarshal(text, &content)
	switch {
	case content.Format > releaseFileFormat:
		return "", nil, fmt.Errorf("it was written by a newer version of serf (format %d)", content.Format)
	case err != nil:
		return "", nil, fmt.Errorf("it is damaged: %w", err)
	case content.Format != releaseFileFormat:
		return "", nil, errors.New("it has no format number")
	}
	states := make(map[string]release.State)
	for service, s := range content.Services {
		if states[service], err = s.toState(service); err != nil {
			return "", nil, fmt.Errorf("the entry for service %.64q is damaged: %w", service, err)
		}
	}
	return content.Node, states, nil
}

func (s storedService) toState(service string) (release.State, error) {
	state := release.State{Version: s.Version, Held: s.Held, KeepsTurn: s.KeepsTurn}
	state.Leased, state.CutOff = s.Leased && !s.WasDown, s.CutOff
	state.LeaseDrain = time.Duration(min(max(0, s.LeaseDrain), wire.DurationMax.Milliseconds())) * time.Millisecond
	if s.Version != "" && s.Version != release.Unfinished {
		if err := release.CheckVersion(s.Version); err != nil {
			return state, err
		}
		sum, err := hex.DecodeString(s.Digest)
		lacksDigest := s.Stamp > 0 && len(sum) != len(wire.Digest{})
		if err != nil || s.Stamp < 0 || lacksDigest {
			return state, errors.New("invalid stamp")
		}
		state.Installed.Millis = s.Stamp
		copy(state.Installed.Digest[:], sum)
	}
	if len(s.Record) > 0 {
		record, err := wire.DecodeRecord(s.Record, service)
		if err != nil {
			return state, err
		}
		state.Record = record.ToRecord(s.Signer)
	}
	for i, version := range s.Uncommitted[:min(len(s.Uncommitted), len(state.Uncommitted))] {
		if err := release.CheckVersion(version); err != nil {
			return state, err
		}
		state.Uncommitted[i] = version
	}
	if s.Setback != (storedSetback{}) {
		if err := release.CheckVersion(s.Setback.Version); err != nil {
			return state, err
		}
		state.Setback = release.Setback(s.Setback)
	}
	var earlier []release.Wanted
	for _, w := range s.Earlier {
		earlier = append(earlier, release.Wanted(w))
	}
	state.Remember(earlier)
	state.LacksHistory = state.Record != nil && s.Earlier == nil
	return state, nil
}
