package agent

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"serf/membership"
	"serf/sim/testutil"
	"serf/swim"
)

func withRole(role string) func(*Config) {
	return func(c *Config) { c.Cluster.Tags = map[string]string{"role": role} }
}

var errNoServer = errors.New("not a server")

func admitServers(c *Config) {
	c.Admit = func(m *Member) error {
		switch m.Tags["role"] {
		case "server":
			return nil
		case "faulty":
			panic("oops")
		}
		return errNoServer
	}
}

func TestAdmitRejectsMembersByTheirTags(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		state := newSharedMap("a", 1)
		servers := w.cluster(3, withRole("server"), admitServers, withState(state))
		for i, role := range []string{"client", "faulty"} {
			w.join(w.start(4+i, withRole(role), withState(newSharedMap(role, 1))), addr(1).String())
		}
		w.pass(3 * time.Minute)
		for _, a := range servers {
			if got := a.Members(); len(got) != 3 || state.len() != 1 {
				t.Errorf("%s lists %v, and has %d entries", a.Name(), got, state.len())
			}
		}
		for _, reason := range []string{"n4: not a server", "panic in Config.Admit: oops"} {
			if countLines(servers[0].log, reason) == 0 {
				t.Errorf("%q is not logged", reason)
			}
		}

		w.start(6, withRole("client"))
		if _, err := servers[0].Join(t.Context(), []string{addr(6).String()}, false); !errors.Is(err, errNoServer) {
			t.Errorf("joining a client: got %v, want %v", err, errNoServer)
		}
		if _, err := servers[0].Join(t.Context(), []string{addr(4).String()}, false); !errors.Is(err, ErrNoState) {
			t.Errorf("joining a client that lists servers: got %v, want %v", err, ErrNoState)
		}

		testutil.Require(t, servers[2].SetTags(t.Context(), map[string]string{"role": "client"}))
		w.pass(time.Second)
		if own, other := servers[2].Tags()["role"], servers[0].Members()[2].Tags["role"]; own != "client" || other != "server" {
			t.Errorf("after a rejected change, the member has the role %q, and others see %q", own, other)
		}
	})
}

func TestRejectedMemberGetsTheStateButCannotPublish(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		var server mailbox
		w.start(1, withRole("server"), admitServers, withState(newSharedMap("a", 1)), server.receive)
		state := newSharedMap("b", 1)
		client := w.start(2, withRole("client"), withState(state))
		w.join(client, addr(1).String())
		if state.len() != 2 {
			t.Errorf("the rejected member has %d entries, want 2", state.len())
		}
		testutil.Require(t, client.Publish(t.Context(), "", []byte("update")))
		testutil.Require(t, client.Send(t.Context(), "n1", []byte("direct")))
		w.pass(time.Second)
		server.want(t, "n2 direct 6 false")
	})
}

func TestAdmitKeepsTheHookOfTheFailureDetector(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		a := w.start(1, admitServers, func(c *Config) {
			c.Cluster.Swim.Admit = func(i *swim.Info) error {
				if i.Name == name(2) {
					return errors.New("banned")
				}
				return nil
			}
		})
		w.join(w.start(2, withRole("server")), addr(1).String())
		w.join(w.start(3, withRole("server")), addr(1).String())
		w.pass(time.Second)
		if got := a.Members(); len(got) != 2 || got[1].Name != name(3) {
			t.Errorf("got %v, want n1 and n3", got)
		}
	})
}

func TestOnProbeReceivesRoundTripTimes(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		var mu sync.Mutex
		probes := make(map[string]int)
		w.cluster(3)
		w.join(w.start(4, func(c *Config) {
			c.Cluster.DisableCoordinates = true
			c.OnProbe = func(member string, rtt time.Duration) {
				mu.Lock()
				defer mu.Unlock()
				probes[member]++
				if rtt != 2*time.Millisecond {
					t.Errorf("%s: got %v, want twice the latency", member, rtt)
				}
			}
		}), addr(1).String())
		w.pass(30 * time.Second)
		mu.Lock()
		defer mu.Unlock()
		for i := 1; i <= 3; i++ {
			if n := probes[name(i)]; n < 8 || n > 12 {
				t.Errorf("%d probes of %s in 30 s, want about 10", n, name(i))
			}
		}
	})
}

func TestSetKeyringChangesOnlyThisMember(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		old, next := testKeyring(t, 'o').Primary(), testKeyring(t, 'n').Primary()
		dir := t.TempDir()
		agents := w.cluster(3, func(c *Config) {
			c.Keyring, c.KeyringFile = testKeyring(t, 'o'), filepath.Join(dir, c.Cluster.Swim.Name)
		})
		for _, keys := range [][][]byte{{old, next}, {next, old}, {next}} {
			ring, err := NewKeyring(keys, keys[0])
			testutil.Require(t, err)
			for _, a := range agents {
				if slices.EqualFunc(a.Keyring().Keys(), keys, bytes.Equal) {
					t.Errorf("%s has the keys of another member", a.Name())
				}
				testutil.Require(t, a.SetKeyring(t.Context(), ring))
				stored, err := ReadKeyringFile(filepath.Join(dir, a.Name()))
				if err != nil || !slices.EqualFunc(stored.Keys(), keys, bytes.Equal) {
					t.Errorf("the file of %s lacks the keys: %v", a.Name(), err)
				}
				w.pass(5 * time.Second)
			}
		}
		result, err := agents[0].ListKeys(t.Context())
		if err != nil || len(result.Keys) != 1 || result.NumResp != 3 || agents[0].Stats()["trouble"] != nil {
			t.Errorf("got %+v and %v, with the trouble %v", result, err, agents[0].Stats()["trouble"])
		}
		for want, err := range map[string]error{
			"encryption cannot be disabled": agents[0].SetKeyring(t.Context(), nil),
			"encryption not enabled":        w.start(4).SetKeyring(t.Context(), testKeyring(t, 'n')),
		} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	})
}

func TestEachProfileHasACompleteConfig(t *testing.T) {
	for profile, config := range map[string]func(string) Config{"lan": Default, "wan": DefaultWAN, "local": DefaultLocal} {
		withWorld(t, func(t *testing.T, w *world) {
			use := func(c *Config) { *c = config(c.Cluster.Swim.Name) }
			if want, _ := membership.DefaultConfig(profile); config("x").Cluster.Swim.GossipInterval != want.Swim.GossipInterval {
				t.Errorf("%s: wrong gossip interval", profile)
			}
			a := w.start(1, use)
			joins := a.Subscribe(FilterTypes(MemberJoin), 8, DropNewest)
			start := time.Now()
			w.join(w.start(2, use), addr(1).String())
			e, err := joins.Next(t.Context())
			if took := time.Since(start); err != nil || e.Members[0].Name != name(2) || took > 10*time.Millisecond {
				t.Errorf("%s: got %v and %v after %v", profile, e.Members, err, took)
			}
		})
	}
}
