package agent_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"sync"
	"time"

	"serf/agent"
)

// Cache is a distributed cache of values that never change. Each key belongs to one member, which
// computes its value once. Other members request it over HTTP.
type Cache struct {
	// Timeout limits a request to the owner of a key. The default is one second.
	Timeout time.Duration

	agent   *agent.Agent
	compute func(key string) string
	values  sync.Map
}

// NewCache joins the cache at seeds, if there are any. The caller must serve the result, which is
// an http.Handler, at address.
func NewCache(
	ctx context.Context, cfg agent.Config, address string, seeds []string, compute func(string) string,
) (*Cache, error) {
	cfg.Cluster.Tags = map[string]string{"http": address}
	cfg.Seeds = seeds
	a, err := agent.Start(cfg)
	if err != nil {
		return nil, err
	}
	if _, err := a.JoinRetry(ctx, seeds, time.Second); err != nil {
		a.Shutdown()
		return nil, err
	}
	return &Cache{Timeout: time.Second, agent: a, compute: compute}, nil
}

// owner returns the member with the highest hash for key, or nil if there is none. When a member
// leaves or fails, only its keys get a new owner.
func (c *Cache) owner(key string) (owner *agent.Member) {
	var highest [sha256.Size]byte
	for _, m := range c.agent.Members() {
		hash := sha256.Sum256([]byte(m.Name + "\x00" + key))
		if m.Status == agent.StatusAlive && m.Tags["http"] != "" && bytes.Compare(hash[:], highest[:]) > 0 {
			owner, highest = m, hash
		}
	}
	return owner
}

// Get returns the value of key from its owner. If the owner does not respond, for example because
// it has just failed, this member computes the value itself.
func (c *Cache) Get(ctx context.Context, key string) (string, error) {
	if owner := c.owner(key); owner != nil && owner.Name != c.agent.Name() {
		value, err := c.fetch(ctx, "http://"+owner.Tags["http"]+"/?key="+url.QueryEscape(key))
		if err == nil || ctx.Err() != nil {
			return value, err
		}
	}
	return c.local(key), nil
}

func (c *Cache) fetch(ctx context.Context, url string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", url, response.Status)
	}
	value, err := io.ReadAll(response.Body)
	return string(value), err
}

func (c *Cache) local(key string) string {
	once, _ := c.values.LoadOrStore(key, sync.OnceValue(func() string { return c.compute(key) }))
	return once.(func() string)()
}

func (c *Cache) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	io.WriteString(w, c.local(r.FormValue("key")))
}

// A distributed cache that finds the owner of a key by consistent hashing.
func Example_cache() {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	var members []*Cache
	var servers []*httptest.Server
	var seeds []string
	for i := range 3 {
		cfg := agent.Default(fmt.Sprint("cache", i))
		cfg.Bind = netip.MustParseAddrPort("127.0.0.1:0")
		server := httptest.NewUnstartedServer(nil)
		defer server.Close()
		c, err := NewCache(ctx, cfg, server.Listener.Addr().String(), seeds, func(key string) string {
			return fmt.Sprintf("%s computed by cache%d", key, i)
		})
		if err != nil {
			panic(err)
		}
		defer c.agent.Shutdown()
		c.Timeout = time.Minute // so that a busy machine prints the same output
		server.Config.Handler = c
		server.Start()
		members, servers, seeds = append(members, c), append(servers, server), []string{c.agent.LocalAddr().String()}
	}
	for _, c := range members { // wait until all members know each other
		for v := c.agent.View(); ctx.Err() == nil && len(v.Members) < len(members); v, _ = c.agent.Changed(ctx, v) {
		}
	}
	for _, c := range members {
		fmt.Println(c.Get(ctx, "apple"))
		fmt.Println(c.Get(ctx, "cherry"))
	}
	servers[1].Close() // the other members have not noticed it yet
	fmt.Println(members[0].Get(ctx, "apple"))
	// Output:
	// apple computed by cache1 <nil>
	// cherry computed by cache0 <nil>
	// apple computed by cache1 <nil>
	// cherry computed by cache0 <nil>
	// apple computed by cache1 <nil>
	// cherry computed by cache0 <nil>
	// apple computed by cache0 <nil>
}
