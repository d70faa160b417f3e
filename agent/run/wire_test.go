package run

import (
	"fmt"
	"testing"
	"time"

	"serf/sim/testutil"
)

// Members of earlier releases compute the same bytes to verify a signature.
func TestSignedBytesDoNotChange(t *testing.T) {
	const fields = "\x00\x00\x00\x02id\x00\x00\x00\x02sh\x00\x00\x00\x04hash\x00\x00\x00\x03key\x00\x00\x00\x04role\x00\x00\x00\x03web"
	m := manifest{ID: []byte("id"), Name: "sh", PayloadHash: []byte("hash"), Key: []byte("key"), Tags: map[string]string{"role": "web"}}
	testutil.Want(t, "first version", string(m.message()), "\x00\x00\x00\x13serf run manifest 1"+fields)
	m.Drain = 5
	testutil.Want(t, "drain", string(m.message()), "\x00\x00\x00\x13serf run manifest 2\x00\x00\x00\x015\x00\x00\x00\x05false"+fields)
	m.Drain, m.Stop = 0, true
	testutil.Want(t, "stop", string(m.message()), "\x00\x00\x00\x13serf run manifest 2\x00\x00\x00\x010\x00\x00\x00\x04true"+fields)
}

func TestRequestHasTheOldestVersionThatSuffices(t *testing.T) {
	for i, change := range []func(*stub){
		func(c *stub) { c.Service, c.WaitHealthy, c.HealthyFor = "http", time.Minute, time.Second },
		func(c *stub) { c.Drain = time.Second }, func(c *stub) { c.StopScripts = true }, func(c *stub) { c.NeedsHealthyFor = true },
	} {
		withStub(t, 1, nil, func(c *stub) {
			change(c)
			c.want(0, "n1 ok")
			for _, q := range c.requests[1:] {
				testutil.Want(t, fmt.Sprint("command ", i, ", ", q.Step), q.Version, min(firstVersion+i, drainVersion))
			}
		})
	}
}
