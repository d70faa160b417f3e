package diag

import (
	"testing"
	"time"

	"serf/swim"
)

func TestPingsWithRequestsAreOrdinaryPings(t *testing.T) {
	for _, r := range []Request{NoRequest, WantReport, WantCallback} {
		for _, size := range []int{0, 500, 1400} {
			b := Ping(&swim.Ping{Sequence: 7, Node: []byte("a")}, r, size)
			m, err := swim.DecodePing(b)
			if err != nil || m.Sequence != 7 || DecodeRequest(b) != r || size > 0 && len(b) != size {
				t.Errorf("request %d in %d bytes: got %+v, %v, request %d, %d bytes", r, size, m, err, DecodeRequest(b), len(b))
			}
		}
	}
}

func TestRepliesAreClassified(t *testing.T) {
	report := Report{Settings: Settings{ProbeInterval: time.Second}, Time: time.Unix(5, 0), Callback: Refused}
	if got := DecodeReply(report.Ack(1)); got.Outcome != Replied || got.Report == nil || *got.Report != report {
		t.Errorf("report: got %+v", got)
	}
	for want, message := range map[Outcome][]byte{
		Replied:       swim.AppendAck(nil, &swim.Ack{Payload: []byte("coordinate")}),
		LacksKey:      swim.AppendErrorMessage(nil, "No installed keys could decrypt the message"),
		OtherLabel:    swim.AppendErrorMessage(nil, "wrong or missing cluster label"),
		RemoteError:   swim.AppendErrorMessage(nil, "other"),
		OtherProtocol: {2},
	} {
		if got := DecodeReply(message); got.Outcome != want || got.Report != nil {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(Ping(&swim.Ping{}, WantReport, 0))
	f.Add((&Report{Settings: Settings{ProbeInterval: 1}}).Ack(1))
	f.Fuzz(func(t *testing.T, b []byte) {
		DecodeRequest(b)
		if r := DecodeReply(b); (r.Outcome == Replied) != (r.Err == nil) {
			t.Errorf("got %+v", r)
		}
	})
}
