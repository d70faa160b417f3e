//go:build real

package conform

import (
	"strings"
	"testing"
	"time"
)

// The streams of an agent close before its exit is known.
func TestFailureJustBeforeTheExitBeginsWithTheDeath(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	c := check{at: "1", name: "crash", level: wire, run: func(t *trial) {
		time.AfterFunc(100*time.Millisecond, t.agent().Process.Kill)
		t.failf("connection reset by peer")
	}}
	tr := runCheck(t, families[0], c)
	defer tr.finish()
	text := judge(c, tr).text
	if !strings.HasPrefix(text, "The agent n1 has died") {
		t.Error(text)
	}
	wantTexts(t, text, "connection reset by peer")
}

func TestWaitEndsWhenTheAgentHasDied(t *testing.T) {
	needOurAgent(t)
	t.Parallel()
	tr := newTrial("name", t.TempDir())
	tr.portsOnly = true
	defer tr.finish()
	tr.attempt(func(t *trial) {
		t.agent().Process.Kill()
		t.peer("p1").awaitAck(1)
	})
	wantTexts(t, tr.failure, "expected: p1 receives an ack with sequence number 1\nseen:     the agent has exited")
}
