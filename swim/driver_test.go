package swim_test

import (
	"errors"
	"log"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"serf/agent"
	"serf/sim/testutil"
	"serf/swim"
	"serf/transport/envelope"
)

// These tests use the driver of the example as the package comment says.

// testDriver is a driver whose exchanges can be awaited.
type testDriver struct {
	*driver
	ended chan error
}

func startTestDriver(t *testing.T, name string, cfg swim.Config) testDriver {
	ended := make(chan error, 8)
	cfg.Name = name
	d := startDriver(cfg, func(e *swim.Event) {
		if e.Kind == swim.EventExchange {
			ended <- e.Err
		}
	})
	t.Cleanup(d.stop)
	return testDriver{d, ended}
}

func (d testDriver) exchange(start func(now time.Time) (swim.Exchange, error)) error {
	d.input(func(now time.Time) error { must(start(now)); return nil })
	return <-d.ended
}

func TestDriverRepliesToUserRequest(t *testing.T) {
	a, b := startTestDriver(t, "a", swim.DefaultLAN()), startTestDriver(t, "b", swim.DefaultLAN())
	err := a.exchange(func(now time.Time) (swim.Exchange, error) {
		return a.node.SendUserRequest(now, b.sockets.LocalAddr(), []byte("hello"))
	})
	if err != nil {
		t.Error(err)
	}
}

func TestDriverJoinsAgentWithDelegateVersions(t *testing.T) {
	agentConfig := agent.Default("agent")
	agentConfig.Bind = netip.MustParseAddrPort("127.0.0.1:0")
	a := must(agent.Start(agentConfig))
	defer a.Shutdown()
	join := func(cfg swim.Config) error {
		d := startTestDriver(t, "node", cfg)
		return d.exchange(func(now time.Time) (swim.Exchange, error) {
			return d.node.Join(now, a.Members()[0].Addr, "")
		})
	}

	cfg := swim.DefaultLAN()
	if err := join(cfg); !errors.Is(err, swim.ErrIncompatible) || !strings.Contains(err.Error(), "DelegateVersion") {
		t.Errorf("with the default configuration: got %v, want ErrIncompatible and the fields to set", err)
	}
	cfg.DelegateMin, cfg.DelegateMax, cfg.DelegateVersion = 2, 5, 4
	if err := join(cfg); err != nil {
		t.Fatal(err)
	}
	isNode := func(m *agent.Member) bool { return m.Name == "node" }
	testutil.Eventually(t, "the agent lists the node", func() bool { return slices.ContainsFunc(a.View().Members, isNode) })
}

// logLines receives the lines of package log.
type logLines chan string

func (l logLines) Write(b []byte) (int, error) {
	select {
	case l <- string(b):
	default:
	}
	return len(b), nil
}

func TestDriverLogsWhatItRejects(t *testing.T) {
	lines := make(logLines, 64)
	defer log.SetOutput(log.Writer())
	log.SetOutput(lines)
	d := startTestDriver(t, "a", swim.DefaultLAN())
	sealer := envelope.NewSealer(envelope.Config{Label: "other"}, nil)
	message := swim.AppendPing(nil, &swim.Ping{})
	for _, c := range []struct {
		network string
		data    []byte
		want    string
	}{
		{"udp", must(sealer.SealPacket(nil, nil, message, []uint16{uint16(len(message))}, false)), "label mismatch"},
		{"udp", []byte{7, 1, 0, 9}, "1 invalid messages"}, // a compound message without its part
		{"tcp", must(sealer.SealStream(nil, nil, message, true)), "label mismatch"},
	} {
		conn := must(net.Dial(c.network, d.sockets.LocalAddr().String()))
		defer conn.Close()
		must(conn.Write(c.data))
		var line string
		testutil.Eventually(t, "the log names the sender", func() bool {
			if len(lines) > 0 {
				line = <-lines
			}
			return strings.Contains(line, "from "+conn.LocalAddr().String())
		})
		if !strings.Contains(line, c.want) {
			t.Errorf("%s: got %q, want %q", c.network, line, c.want)
		}
	}
}
