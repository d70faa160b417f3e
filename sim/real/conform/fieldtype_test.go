//go:build real

package conform

import (
	"net"
	"testing"
)

func TestFieldOfTheWrongTypeIsNamed(t *testing.T) {
	header, entry := message(typePushPull, pushPullHeader{Nodes: 1}), body(fields{"Name": "n1", "Port": "7946"})
	reply := append(header, entry...)
	for _, c := range []struct {
		raw   []byte
		wants []string
	}{
		{reply, []string{`push/pull {Join: false, Nodes: 1`, `{Name: "n1", Port: "7946"}`, `the field Port is "7946", but must have the type uint16`}},
		{compress(reply), []string{`{Name: "n1", Port: "7946"}`, "the field Port is"}},
		{message(typePushPull, fields{"Nodes": "1"}), []string{`push/pull {Nodes: "1"}`, "the field Nodes is"}},
		{message(typeAck, fields{"SeqNo": "7"}), []string{`ack {SeqNo: "7"}`, "the field SeqNo is"}},
		{message(typeCompress, fields{"Algo": "0"}), []string{"the field Algo is"}},
		{reply[:len(reply)-1], []string{"EOF, after the bytes 06"}},
	} {
		ours, theirs := net.Pipe()
		go func() {
			defer theirs.Close()
			_, _ = theirs.Write(c.raw) // a failure shows in the text
		}()
		wantTexts(t, string(answerText(wrapping{}.read(ours))), c.wants...)
		ours.Close()
	}
	wantTexts(t, show(received{kind: typeAlive, body: entry}), "the field Port is")
}
