//go:build real && linux

package values

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"serf/sim/real/process"
	"serf/sim/testutil"
)

func startWithSnapshots(b *testing.B, n int, firstArgs ...string) *process.Agent {
	c, dir := process.NewCluster(b), b.TempDir()
	for i := range n {
		c.Add(process.Ours, append(firstArgs, fmt.Sprintf("-snapshot=%s/%d", dir, i))...)
		firstArgs = nil
	}
	c.Join(c.Agents...)
	c.AwaitAgreement()
	return c.Agents[0]
}

// BenchmarkWrite measures the whole command, which ends when all 60 agents have synced their files.
func BenchmarkWrite(b *testing.B) {
	a := startWithSnapshots(b, 60)
	for i := 0; b.Loop(); i++ {
		if out := a.MustRun(b, "values", "-set", fmt.Sprint("x=", i)); !strings.HasSuffix(out, "\nMembers that have the change: 60\n") {
			b.Fatal(out)
		}
	}
}

// BenchmarkRead compares reads of ten values with those of ten members.
func BenchmarkRead(b *testing.B) {
	addrs, err := process.FreeAddresses(process.LoopbackSubnet(b)+".1", 1)
	testutil.Require(b, err)
	a := startWithSnapshots(b, 10, "-http-addr="+addrs[0])
	for i := range 10 {
		a.MustRun(b, "values", "-set", fmt.Sprintf("name%d=some text", i))
	}
	for _, line := range []string{"members", "values", "values -get=name0"} {
		b.Run("serf "+line, func(b *testing.B) {
			args := strings.Fields(line)
			for b.Loop() {
				a.MustRun(b, args[0], args[1:]...)
			}
		})
	}
	for _, path := range []string{"members", "values", "values/name0"} {
		b.Run("GET "+path, func(b *testing.B) {
			for b.Loop() {
				get(b.Context(), b, "http://"+addrs[0]+"/v1/"+path)
			}
		})
	}
}

func get(ctx context.Context, b *testing.B, url string) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	testutil.Require(b, err)
	response, err := http.DefaultClient.Do(request)
	testutil.Require(b, err)
	defer response.Body.Close()
	if _, err := io.Copy(io.Discard, response.Body); err != nil || response.StatusCode != http.StatusOK {
		b.Fatalf("%s: status %d, %v", url, response.StatusCode, err)
	}
}
