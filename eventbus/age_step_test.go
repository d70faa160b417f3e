package eventbus

import (
	"testing"
	"time"
)

// The first peer lacked the event. After the step, the agent may have been running for a day.
func TestStepAfterAJoinGivesNoBenefitOfTheDoubt(t *testing.T) {
	u, err := NewUserEvents(DefaultUser())
	if err != nil {
		t.Fatal(err)
	}
	joined := time.Unix(1e9, 0)
	u.SetTime(joined, time.Second)
	u.IgnoreBefore(10)
	u.SetTime(joined.Add(24*time.Hour), 2*time.Second)
	old := UserMessage{LTime: 5, Name: []byte("deploy"), Age: uint64(time.Hour.Milliseconds())}
	_, delivered, err := u.MergeMessage(&old)
	if delivered || err != nil {
		t.Errorf("an event of an hour ago: delivered %v, error %v", delivered, err)
	}
}
