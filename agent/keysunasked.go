package agent

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sync"
	"time"

	"serf/agent/internal/keystore"
	"serf/agent/internal/logtext"
	"serf/agent/journal"
	"serf/eventbus"
	"serf/membership"
)

// This file keeps a change of keys from locking out members with HashiCorp Serf whose keys the
// check has not shown. They truncate a long list, and are not asked for one that could crash them.

// notWritten matches the error of a member that has installed a key, but could not store it.
//
// A response has only a text for that. The expression covers the text of HashiCorp Serf and that of
// keystore.Store.await, and must change with the latter.
var notWritten = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[Ff]ailed to write (the )?keyring file: `)
})

// installWhereUnknown installs the next primary key unless all responses in rings show it. It
// returns a result and an error if a member may still lack the key.
func installWhereUnknown(ctx context.Context, a *Agent, key []byte, rings keystore.Rings, force bool) (*KeyResult, error) {
	text, allHaveIt := base64.StdEncoding.EncodeToString(key), true
	for _, ring := range rings {
		allHaveIt = allHaveIt && slices.Contains(ring.Keys, text)
	}
	if allHaveIt {
		return nil, nil
	}
	done, err := a.do(ctx, command{begin: func(l *loop, now time.Time, tok membership.Token) error {
		return l.cluster.InstallKey(now, tok, key, 0)
	}})
	if done.Keys == nil {
		return nil, err
	}
	if force {
		return nil, nil
	}
	return judgeInstallation(done.Keys)
}

// judgeInstallation returns r and an error unless r shows that all members have the key.
func judgeInstallation(r *KeyResult) (*KeyResult, error) {
	// The change of the primary key reports a keyring file that cannot be written.
	maps.DeleteFunc(r.Messages, func(_, text string) bool { return notWritten().MatchString(text) })
	r.NumErr = min(r.NumErr, len(r.Messages))
	switch {
	case r.NumErr > 0:
		return r, fmt.Errorf("%d/%d nodes reported failure; the primary key was not changed, because members "+
			"would be cut off", r.NumErr, r.NumNodes)
	case r.NumResp < r.NumNodes:
		return r, fmt.Errorf("%d/%d nodes reported success; the primary key was not changed, because members "+
			"that do not respond might be cut off", r.NumResp, r.NumNodes)
	}
	return nil, nil
}

// confirmWhereUnknown makes the primary key of this agent that of the members that have responded
// without their keys. It returns a result and an error unless all of them confirm it.
//
// Such a member may still encrypt with the key that is to be removed. It would reject the removal,
// and the others could no longer decrypt its messages.
func confirmWhereUnknown(ctx context.Context, a *Agent, rings keystore.Rings) (*KeyResult, error) {
	var unknown []string
	for name, ring := range rings {
		if !ring.Result {
			unknown = append(unknown, name)
		}
	}
	if len(unknown) == 0 {
		return nil, nil
	}
	if result, err := checkSamePrimary(a.Keyring().Primary(), rings); err != nil {
		return result, err
	}
	slices.Sort(unknown)
	a.log.Printf(journal.Info, "agent", "Confirming the primary key on members that cannot be asked for their keys: %s",
		logtext.SomeNames(unknown))
	result := &KeyResult{NumNodes: len(rings), NumResp: len(rings), Messages: make(map[string]string)}
	for len(unknown) > 0 && len(result.Messages) == 0 {
		names := unknown[:namesThatFit(unknown)]
		responses, err := usePrimaryKey(ctx, a, names)
		if err != nil {
			return nil, err
		}
		noteUnconfirmed(result, names, responses)
		unknown = unknown[len(names):]
	}
	if len(result.Messages) == 0 {
		return nil, nil
	}
	return result, errors.New("no key was removed, because members running HashiCorp Serf have not confirmed the primary key, " +
		"and might be locked out")
}

// checkSamePrimary returns a result and an error if a response in rings shows a primary key other
// than key. An agent that has missed a change of the primary key would undo it on HashiCorp Serf.
func checkSamePrimary(key []byte, rings keystore.Rings) (*KeyResult, error) {
	result := &KeyResult{NumNodes: len(rings), NumResp: len(rings), Messages: make(map[string]string)}
	for name, ring := range rings {
		primary := ring.PrimaryKey
		if primary == "" && len(ring.Keys) > 0 {
			primary = ring.Keys[0]
		}
		if primary != "" && primary != base64.StdEncoding.EncodeToString(key) {
			result.NumErr++
			result.Messages[name] = "its primary key differs from this agent's"
		}
	}
	if result.NumErr == 0 {
		return nil, nil
	}
	return result, errors.New("no key was removed, because members have different primary keys, and HashiCorp Serf " +
		"cannot be asked for its key; choose one with serf keys -use first")
}

// filterBytesMax limits the names in one query, which also needs room for a key and its sender.
const filterBytesMax = 512

// namesThatFit returns how many of names fit into one query, and at least 1.
func namesThatFit(names []string) int {
	const lengthBytes = 3 // at most, before each name
	size := 0
	for i, name := range names {
		size += lengthBytes + len(name)
		if size > filterBytesMax {
			return max(i, 1)
		}
	}
	return len(names)
}

// usePrimaryKey asks the named members to encrypt with the primary key of this agent, and returns
// their responses. Other members keep their primary key: a concurrent command may have changed it.
func usePrimaryKey(ctx context.Context, a *Agent, names []string) (keystore.Rings, error) {
	responses := make(keystore.Rings)
	for i := 0; i < keystore.Attempts && len(responses) < len(names); i++ {
		request := eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: a.Keyring().Primary()})
		err := queryKeys(ctx, a, QueryParams{Name: eventbus.QueryUseKey, Payload: request, Nodes: names}, responses, len(names))
		if err != nil {
			return nil, err
		}
	}
	return responses, nil
}

// noteUnconfirmed adds those of the named members to r whose responses do not confirm the key.
func noteUnconfirmed(r *KeyResult, names []string, responses keystore.Rings) {
	for _, name := range names {
		switch response, responded := responses[name]; {
		case !responded:
			r.NumResp--
			r.Messages[name] = "no response, so its primary key is unknown"
		case notWritten().MatchString(response.Message): // the removal reports that file
		case !response.Result:
			r.NumErr++
			r.Messages[name] = response.Message
		}
	}
}
