//go:build real

package http

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"serf/agent/rpc"
	"serf/sim/real/process"
	"serf/sim/testutil"
	"serf/sim/testutil/standin"
	"serf/swim"
)

const (
	clients = 200
	// memoryMax is the limit of the agent, in bytes.
	memoryMax = 100_000_000
)

// crowd is an agent whose other members are one socket of the test.
type crowd struct {
	*process.Agent
	url  string
	host standin.Host
}

// startCrowd starts an agent with limited memory, and announces n members with four tags to it.
func startCrowd(t testing.TB, n int) *crowd {
	t.Helper()
	network := process.LoopbackSubnet(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	a, err := process.NewAgent(process.Ours, "real", network+".1", "-http-addr="+network+".1:7380", "-tag=t="+strings.Repeat("a", 400))
	must(err)
	// The limit also counts the address space that the runtime reserves without using it.
	a.Wrapper = []string{"prlimit", fmt.Sprint("--data=", 256<<20)}
	// An agent that was idle has one processor for the first seconds of a load.
	a.Prepare = func(cmd *exec.Cmd) { cmd.Env = append(os.Environ(), "GOMAXPROCS=1") }
	_, host := standin.Start(t, network+".2", n, func(i int) map[string]string {
		return map[string]string{"role": "web", "dc": "east", "version": "1.4.2", "rack": fmt.Sprint(i % 50)}
	})
	a.MustStart(t, "-join="+host.Addr.String())
	c := &crowd{Agent: a, url: "http://" + network + ".1:7380", host: host}
	must(a.AwaitMembers(t.Context(), n+1, time.Minute))
	return c
}

// pingVariable makes the test program run pingForever with its value. The pings need their own
// process, because they would wait for the goroutines of the clients in this one.
const pingVariable = "LOAD_TEST_PING"

// pingForever pings an agent, and prints the time until each ack.
func pingForever(addr string) {
	conn, err := net.Dial("udp", addr)
	for buffer := make([]byte, 1<<16); err == nil; <-time.After(20 * time.Millisecond) {
		start := time.Now()
		_ = conn.SetDeadline(start.Add(5 * time.Second))
		_, err = conn.Write(swim.AppendPing(nil, &swim.Ping{Sequence: 1, Node: []byte("real")}))
		_, _ = conn.Read(buffer)
		fmt.Println(time.Since(start))
	}
}

// ackTimes pings the agent until ctx ends, and returns the sorted times until its acks.
func (c *crowd) ackTimes(ctx context.Context) (times []time.Duration) {
	cmd := exec.CommandContext(ctx, os.Args[0])
	cmd.Env = append(os.Environ(), pingVariable+"="+c.Bind)
	out, _ := cmd.Output() // it is killed
	for line := range strings.FieldsSeq(string(out)) {
		d, _ := time.ParseDuration(line)
		times = append(times, d)
	}
	slices.Sort(times)
	return times
}

// loads are the requests that clients repeat. {N} is the number of the client, so that they cannot
// share the result of a filter.
var loads = []struct{ name, path string }{
	{"members", "/v1/members"},
	{"targets", "/v1/targets?port=9100"},
	{"filters", "/v1/members?tag=role=(web|{N})"},
	{"near", "/v1/members?near=real"},
	{"waiting", "/v1/members?wait=5m"},
	{"costly", "/v1/members?name=real&tag=t=(a?){1000}(a?){1000}(a?){1000}{N}"},
	{"rpc", ""},
}

// repeat sends the requests of one client until ctx ends. It counts the complete responses.
func (c *crowd) repeat(ctx context.Context, t testing.TB, path string, served *atomic.Int64) {
	send := func() error { return c.get(ctx, path, served) }
	if path == "" {
		client, err := rpc.Dial(ctx, rpc.Options{Addr: c.RPC, Timeout: time.Minute})
		if err != nil {
			send = func() error { return err }
		} else {
			defer client.Close()
			send = func() error {
				_, err := client.Members(ctx)
				if err == nil {
					served.Add(1)
				}
				return err
			}
		}
	}
	for ctx.Err() == nil {
		if err := send(); err != nil && ctx.Err() == nil && !strings.Contains(err.Error(), "the agent is busy") {
			t.Errorf("%s: %v", path, err)
			return
		}
	}
}

var loadClient = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: clients}}

func (c *crowd) get(ctx context.Context, path string, served *atomic.Int64) error {
	r, _ := http.NewRequestWithContext(ctx, http.MethodGet, c.url+path, nil)
	if strings.Contains(path, "wait") {
		r.Header.Set("If-None-Match", "*")
	}
	response, err := loadClient.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch _, err := io.Copy(io.Discard, response.Body); {
	case err != nil:
		return err
	case response.StatusCode == http.StatusOK:
		served.Add(1)
	case response.StatusCode != http.StatusServiceUnavailable:
		return fmt.Errorf("status %s", response.Status)
	}
	return nil
}

// run lets all clients repeat a request for some time, while ten user events per second are sent.
// It returns the number of responses, the sorted times of acks, and the peak memory in bytes.
func (c *crowd) run(t testing.TB, path string, d time.Duration) (served int64, acks []time.Duration, memory int) {
	t.Helper()
	events, err := rpc.Dial(t.Context(), rpc.Options{Addr: c.RPC})
	if err != nil {
		t.Fatal(err)
	}
	defer events.Close()
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(d, cancel) // unlike a deadline, it does not reach the sockets before ctx.Err
	var count atomic.Int64
	var wg sync.WaitGroup
	for i := range clients {
		wg.Go(func() { c.repeat(ctx, t, strings.ReplaceAll(path, "{N}", fmt.Sprint(i)), &count) })
	}
	wg.Go(func() {
		for ; ctx.Err() == nil; <-time.After(100 * time.Millisecond) {
			_ = events.UserEvent(ctx, "deploy", nil, false)
		}
	})
	acks = c.ackTimes(ctx)
	wg.Wait()
	kib, err := c.MemoryKiB("VmHWM")
	if err != nil {
		t.Fatalf("%v: %s", err, c.Tail())
	}
	return count.Load(), acks, kib << 10
}

func TestManyClientsNeedLittleMemory(t *testing.T) {
	c := startCrowd(t, 5000)
	for _, load := range loads {
		if _, _, memory := c.run(t, load.path, time.Second); memory > memoryMax {
			t.Errorf("%s: the agent has used %d MB", load.name, memory/1e6)
		}
	}
	// An agent that rejects everything needs little memory, too.
	for _, load := range loads {
		if slices.Contains([]string{"waiting", "costly", "rpc"}, load.name) {
			continue
		}
		var served atomic.Int64
		testutil.Eventually(t, load.name+": a single client is served", func() bool {
			testutil.Require(t, c.get(t.Context(), strings.ReplaceAll(load.path, "{N}", "0"), &served))
			return served.Load() > 0
		})
	}
}

// BenchmarkManyClients measures an agent with 200 clients. Each iteration takes 5 s.
func BenchmarkManyClients(b *testing.B) {
	const d = 5 * time.Second
	for _, members := range []int{500, 5000} {
		for _, load := range loads {
			b.Run(fmt.Sprintf("%d/%s", members, load.name), func(b *testing.B) {
				c := startCrowd(b, members)
				for b.Loop() {
					before, _ := c.CPUTime()
					served, acks, memory := c.run(b, load.path, d)
					after, _ := c.CPUTime()
					b.ReportMetric(float64(served)/d.Seconds(), "lists/s")
					b.ReportMetric(100*(after-before).Seconds()/d.Seconds(), "cpu-%")
					b.ReportMetric(float64(memory)/1e6, "peak-MB")
					b.ReportMetric(acks[len(acks)/2].Seconds()*1e3, "ack-median-ms")
					b.ReportMetric(acks[len(acks)-1].Seconds()*1e3, "ack-max-ms")
				}
				b.ReportMetric(0, "ns/op")
			})
		}
	}
}
