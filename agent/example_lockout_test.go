package agent_test

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/netip"

	"serf/agent"
)

// Two members lock out a third, which never gets the new key.
func ExampleAgent_ExpectKey() {
	ctx := context.Background()
	old, err := agent.NewKeyring(nil, randomKey())
	if err != nil {
		panic(err)
	}
	var members []*agent.Agent
	for _, name := range []string{"web1", "web2", "web3"} {
		cfg := agent.Default(name)
		cfg.Bind = netip.MustParseAddrPort("127.0.0.1:0")
		cfg.Keyring = old
		a, err := agent.Start(cfg)
		if err != nil {
			panic(err)
		}
		defer a.Shutdown()
		for _, other := range members {
			if _, err := a.Join(ctx, []string{other.LocalAddr().String()}, false); err != nil {
				panic(err)
			}
		}
		members = append(members, a)
	}

	// Each trusted instance gets the key from a source that web3 cannot read, such as a secret
	// store.
	key := base64.StdEncoding.EncodeToString(randomKey())
	for _, a := range members[:2] {
		if err := a.ExpectKey(ctx, key); err != nil {
			panic(err)
		}
	}
	// One of them switches, and the others follow. "serf keys -switch" on any member does the same.
	result, err := members[0].SwitchKey(ctx, "web3")
	if err != nil {
		panic(err)
	}
	fmt.Println("removed:", result.Failed)
	// Output: removed: [web3]
}

func randomKey() []byte {
	key := make([]byte, 32)
	rand.Read(key)
	return key
}
