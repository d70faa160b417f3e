package agent

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sync"
	"time"

	"serf/agent/internal/force"
	"serf/agent/internal/keystore"
	"serf/membership"
)

// This file keeps a change of keys from locking out older members whose keys the check has not
// shown. They truncate a long list, and are not asked for one that could crash them.

// notWritten matches the error of a member that has installed a key, but could not store it.
var notWritten = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[Ff]ailed to write (the )?keyring file: `)
})

// installWhereUnknown installs the next primary key unless all responses in rings show it. It
// returns a result and an error if a member may still lack the key.
func installWhereUnknown(ctx context.Context, a *Agent, key []byte, rings keystore.Rings) (*KeyResult, error) {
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
	if force.Is(ctx) {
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

// confirmationLifetime is how long a keyConfirmation counts after its last use.
const confirmationLifetime = 5 * time.Minute

// keyConfirmation records that members have confirmed the primary key of this agent, in response to
// its UseKey. The zero value covers no member.
type keyConfirmation struct {
	members map[*Member]bool // a member that changes, for example by a restart, gets a new entry
	term    uint64           // see keystore.Store.Term
	expires time.Time
}

// confirmKey returns the record that members have just made key their primary key.
func confirmKey(keys *keystore.Store, key []byte, members []*Member) keyConfirmation {
	c := keyConfirmation{members: make(map[*Member]bool), term: keys.Term(), expires: time.Now().Add(confirmationLifetime)}
	if !bytes.Equal(keys.Ring().Primary(), key) { // a command on another member came later
		return keyConfirmation{}
	}
	for _, m := range members {
		c.members[m] = true
	}
	return c
}

// extend keeps a confirmation valid, so that a rotation can remove any number of keys.
func (c *keyConfirmation) extend() {
	if now := time.Now(); now.Before(c.expires) {
		c.expires = now.Add(confirmationLifetime)
	}
}

// judgeRemoval returns a result and an error if the primary key of one of members is not known: it
// has responded without its keys, and c does not cover it.
func (c *keyConfirmation) judgeRemoval(keys *keystore.Store, members []*Member, rings keystore.Rings) (*KeyResult, error) {
	isValid := time.Now().Before(c.expires) && c.term == keys.Term()
	result := &KeyResult{NumNodes: len(rings), NumResp: len(rings), Messages: make(map[string]string)}
	for _, m := range members {
		ring, responded := rings[m.Name]
		isConfirmed := isValid && c.members[m]
		if responded && !ring.Result && !isConfirmed {
			result.NumErr++
			result.Messages[m.Name] = "it cannot be asked for so many keys, and may still encrypt with this one"
		}
	}
	if result.NumErr == 0 {
		return nil, nil
	}
	return result, errors.New("no key was changed, because older members might be locked out; " +
		"first make all members use the primary key with serf keys -use on this agent")
}
