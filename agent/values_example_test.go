package agent_test

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"serf/agent"
)

// A program follows the address of its database, while another member fails it over.
func ExampleAgent_Values() {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	a, operator := startWithValues("web1"), startWithValues("admin")
	defer a.Shutdown()
	defer operator.Shutdown()
	if _, err := a.Join(ctx, []string{operator.LocalAddr().String()}, false); err != nil {
		panic(err)
	}
	go func() {
		_, err := operator.SetValues(ctx, map[string]string{"db.host": "db2", "db.port": "6432"})
		if err != nil {
			panic(err)
		}
	}()

	for {
		values, changed, err := a.Values(ctx)
		if err != nil {
			panic(err)
		}
		if host, isSet := values["db.host"]; isSet {
			// The names of one change arrive together.
			fmt.Println("connect to", host.Value, values["db.port"].Value)
			break // a real program goes on waiting
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
	// Output: connect to db2 6432
}

func startWithValues(name string) *agent.Agent {
	cfg := agent.Default(name)
	cfg.Bind = netip.MustParseAddrPort("127.0.0.1:0")
	cfg.SharesValues = true // with cfg.SnapshotPath, the member also saves them
	a, err := agent.Start(cfg)
	if err != nil {
		panic(err)
	}
	return a
}
