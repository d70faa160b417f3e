//go:build real

package playbook

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"strings"

	"serf/transport/envelope"
)

// startCapture records all traffic of a host from now on.
func (s *site) startCapture(host string) {
	s.put(host, "/root/capture.py", s.local(`cat "$REPO/sim/real/playbook/testdata/capture.py"`))
	s.on(host, "systemd-run --unit=capture /usr/bin/python3 /root/capture.py /root/frames")
	s.await(host, "test -s /root/frames")
}

// capture is the traffic of a host. packets and streams have only the gossip port's.
type capture struct {
	frames  []byte
	packets [][]byte
	streams map[string]*direction // by addresses and ports
}

// direction is what one side of a TCP connection has sent.
type direction struct {
	data []byte
	next uint32 // the sequence number that continues data
}

// endCapture returns what startCapture has recorded.
func (s *site) endCapture(host string) *capture {
	frames, err := base64.StdEncoding.DecodeString(s.on(host, "systemctl stop capture; base64 /root/frames"))
	s.must(err)
	c := &capture{frames: frames, streams: make(map[string]*direction)}
	for len(frames) >= 4 {
		end := min(len(frames), 4+int(binary.BigEndian.Uint32(frames)))
		c.addFrame(frames[4:end])
		frames = frames[end:]
	}
	return c
}

func (c *capture) addFrame(frame []byte) {
	const ethernetBytes, ipv4, tcp, udp, gossipPort = 14, 0x0800, 6, 17, 7946
	if len(frame) < ethernetBytes+28 || binary.BigEndian.Uint16(frame[12:]) != ipv4 {
		return
	}
	ip := frame[ethernetBytes:]
	segment := ip[4*(ip[0]&15):]
	if binary.BigEndian.Uint16(segment) != gossipPort && binary.BigEndian.Uint16(segment[2:]) != gossipPort {
		return
	}
	switch ip[9] {
	case udp:
		c.packets = append(c.packets, segment[8:])
	case tcp:
		ends := string(ip[12:20]) + string(segment[:4])
		sequence := binary.BigEndian.Uint32(segment[4:])
		data := segment[4*(segment[12]>>4):]
		if len(data) > 0 && c.streams[ends] == nil {
			c.streams[ends] = &direction{next: sequence}
		}
		if d := c.streams[ends]; d != nil && d.next == sequence { // otherwise it is a retransmission
			d.data = append(d.data, data...)
			d.next += uint32(len(data))
		}
	}
}

// decrypt returns the messages that a key opens, without their compression.
func (c *capture) decrypt(key []byte) (ofPackets, ofStreams []byte, _ error) {
	ring, err := envelope.NewKeyring(nil, key)
	if err != nil {
		return nil, nil, err
	}
	opener := envelope.NewOpener(envelope.Config{})
	for _, packet := range c.packets {
		messages, err := opener.OpenPacket(ring, bytes.Clone(packet))
		if err != nil {
			continue // it has another key
		}
		for m, ok := messages.Next(); ok; m, ok = messages.Next() {
			ofPackets = append(ofPackets, m...)
		}
	}
	for _, d := range c.streams {
		scanner := envelope.NewScanner(envelope.Config{}, ring, true)
		if isDone, err := scanner.Feed(d.data); isDone && err == nil {
			m, _ := scanner.Message() // nil if it has another key
			ofStreams = append(ofStreams, m...)
		}
	}
	return ofPackets, ofStreams, nil
}

// wantsKeyUnseen requires that a holder of oldKey cannot find newKey in a capture. The host must
// have listed the keys, so that finding oldKey shows that the search works.
func (s *site) wantsKeyUnseen(c *capture, oldKey, newKey string) {
	s.t.Helper()
	rawOld, err := base64.StdEncoding.DecodeString(oldKey)
	s.must(err)
	rawNew, err := base64.StdEncoding.DecodeString(newKey)
	s.must(err)
	ofPackets, ofStreams, err := c.decrypt(rawOld)
	s.must(err)
	s.t.Logf("the capture has %d bytes; the old key opens %d bytes of packets and %d of streams",
		len(c.frames), len(ofPackets), len(ofStreams))
	if !bytes.Contains(ofPackets, []byte(oldKey)) || len(ofStreams) == 0 {
		s.t.Error("the decrypted capture lacks the list with the old key, or has no stream")
	}
	for what, data := range map[string][]byte{"frames": c.frames, "packets": ofPackets, "streams": ofStreams} {
		if bytes.Contains(data, rawNew) || strings.Contains(string(data), newKey) {
			s.t.Errorf("the %s contain the new key", what)
		}
	}
}
