package agent_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"sync"
	"time"

	"serf/agent"
)

// Silence mutes an alert until a time. The latest change counts.
type Silence struct {
	Until   time.Time
	Changed time.Time
}

// replaces reports whether s is a later change than old. All members get the same result, so the
// order in which they receive the changes does not matter.
func (s Silence) replaces(old Silence) bool {
	return cmp.Or(s.Changed.Compare(old.Changed), s.Until.Compare(old.Until)) > 0
}

// isOld reports whether the silence expired so long ago that members can remove it.
func (s Silence) isOld() bool { return time.Since(s.Until) > 24*time.Hour }

// Silences is a key-value state that all members share.
type Silences struct {
	agent   *agent.Agent
	setting sync.Mutex // publishes changes in their order

	mu      sync.Mutex
	byAlert map[string]Silence
}

// NewSilences joins the members at seeds, if there are any, and takes over their silences. It
// tries until it has them or ctx ends, so the result never lacks the silences of the cluster.
func NewSilences(ctx context.Context, cfg agent.Config, seeds []string) (*Silences, error) {
	s := &Silences{byAlert: make(map[string]Silence)}
	cfg.Envelope.Label = "alerts" // other clusters stay apart
	cfg.Cluster.Tags = map[string]string{"format": "1"}
	cfg.Admit = func(m *agent.Member) error {
		if format := m.Tags["format"]; format != "1" {
			return fmt.Errorf("unknown format %q of silences", format)
		}
		return nil
	}
	cfg.Seeds, cfg.State = seeds, s
	cfg.OnMessage = func(m agent.Message) { s.Merge(m.From, m.Payload, false) }
	a, err := agent.Start(cfg)
	if err != nil {
		return nil, err
	}
	if _, err := a.JoinRetry(ctx, seeds, 5*time.Second); err != nil {
		a.Shutdown()
		return nil, err
	}
	s.agent = a
	return s, nil
}

// Set mutes an alert on all members. It waits if changes are made faster than the others receive
// them. After an error, only this member has the change. Like members that cannot be reached, the
// others get it with an exchange of states within a minute or two.
func (s *Silences) Set(ctx context.Context, alert string, until time.Time) error {
	s.setting.Lock()
	defer s.setting.Unlock()
	s.mu.Lock()
	silence := Silence{Until: until, Changed: time.Now()}
	if old := s.byAlert[alert]; !silence.Changed.After(old.Changed) {
		silence.Changed = old.Changed.Add(1) // the clock of another member is ahead
	}
	s.byAlert[alert] = silence
	s.mu.Unlock()
	change, err := json.Marshal(map[string]Silence{alert: silence})
	if err != nil {
		return err
	}
	return s.agent.Publish(ctx, alert, change) // replaces a queued change of this alert
}

// Muted reports whether an alert is muted.
func (s *Silences) Muted(alert string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.byAlert[alert].Until)
}

// Local implements [agent.State].
func (s *Silences) Local(bool) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.byAlert, func(_ string, silence Silence) bool { return silence.isOld() })
	b, _ := json.Marshal(s.byAlert) // sorts the keys, so that equal states are not sent again
	return b
}

// Merge implements [agent.State].
func (s *Silences) Merge(_ string, state []byte, _ bool) {
	var other map[string]Silence
	if json.Unmarshal(state, &other) != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for alert, silence := range other {
		if silence.replaces(s.byAlert[alert]) && !silence.isOld() {
			s.byAlert[alert] = silence
		}
	}
}

// A replicated key-value state, like the silences of an alert manager.
func Example_state() {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	start := func(name string, seeds ...string) *Silences {
		cfg := agent.Default(name)
		cfg.Bind = netip.MustParseAddrPort("127.0.0.1:0")
		s, err := NewSilences(ctx, cfg, seeds)
		if err != nil {
			panic(err)
		}
		return s
	}
	first := start("alerts1")
	defer first.agent.Shutdown()
	fmt.Println(first.Set(ctx, "disk full", time.Now().Add(time.Hour)))

	second := start("alerts2", first.agent.LocalAddr().String())
	defer second.agent.Shutdown()
	fmt.Println("disk full:", second.Muted("disk full"))

	fmt.Println(second.Set(ctx, "high load", time.Now().Add(time.Hour)))
	for end := time.Now().Add(time.Minute); !first.Muted("high load") && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
	fmt.Println("high load:", first.Muted("high load"))
	// Output:
	// <nil>
	// disk full: true
	// <nil>
	// high load: true
}
