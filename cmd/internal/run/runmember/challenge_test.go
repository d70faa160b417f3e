package runmember

import (
	"testing"
	"time"

	"serf/cmd/internal/run/wire"
)

func TestChallengeExpiresByEitherClock(t *testing.T) {
	issued := time.Now()
	i := newIssuer()
	v, ok := i.open(i.issue(wire.Digest{}, issued), wire.Digest{})
	if !ok || v.expired(issued.Add(wire.ChallengeLifetime-time.Second)) || !v.expired(issued.Add(wire.ChallengeLifetime)) {
		t.Fatalf("validity %+v, %v", v, ok)
	}
	suspended, setBack := v, v
	suspended.issued, setBack.issued = v.issued.Add(-time.Hour), v.issued.Add(time.Hour)
	if !suspended.expired(issued) || !setBack.expired(issued.Add(wire.ChallengeLifetime)) {
		t.Error("one clock alone keeps a challenge valid")
	}
}

func TestChallengeIsValidOnlyUnchangedAndAtItsIssuer(t *testing.T) {
	i, other := newIssuer(), newIssuer()
	challenge := i.issue(wire.Digest{}, time.Now())
	if _, ok := i.open(challenge, wire.Digest{1}); ok {
		t.Error("it is valid for another run")
	}
	if _, ok := other.open(challenge, wire.Digest{}); ok || other.isOwn(challenge) {
		t.Error("another process accepts it")
	}
	for at := range challenge {
		challenge[at]++
		if _, ok := i.open(challenge, wire.Digest{}); ok {
			t.Errorf("it is valid with another byte %d", at)
		}
		challenge[at]--
	}
}
