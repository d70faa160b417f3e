package agent

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"serf/agent/internal/force"
	"serf/agent/internal/logtext"
	"serf/agent/internal/views"
	"serf/agent/journal"
	"serf/eventbus"
)

// keyCheckAttempts is how often members are asked for their keys before their silence prevents a
// change. In a large cluster, some response is often lost.
const keyCheckAttempts = 2

// A keyCheck returns why a member with this keyring would reject the change of key, with the text
// that the member would send, or "". If only the other members made the change, they could no
// longer communicate with it.
type keyCheck func(ring eventbus.KeyResponse, key string) (objection string)

// checkUse is the keyCheck for a new primary key. A list with a message is truncated, and does not
// prove that a key is missing.
func checkUse(ring eventbus.KeyResponse, key string) string {
	if ring.Message == "" && !slices.Contains(ring.Keys, key) {
		return "requested key is not in the keyring"
	}
	return ""
}

// checkRemove is the keyCheck for the removal of a key.
func checkRemove(ring eventbus.KeyResponse, key string) string {
	if ring.PrimaryKey == key || ring.PrimaryKey == "" && slices.Index(ring.Keys, key) == 0 {
		return "removing the primary key is not allowed"
	}
	return ""
}

// checkView returns a result and an error if the agent may not know all members. n is the argument
// of RatedView.Doubt. Without encryption, the error of the operation itself says more.
func (a *Agent) checkView(ctx context.Context, n int) (*KeyResult, error) {
	view := a.RatedView()
	doubt := view.Doubt(n)
	if doubt == nil || force.Is(ctx) || a.Keyring().Len() == 0 {
		return nil, nil
	}
	result := &KeyResult{Messages: make(map[string]string)}
	for _, name := range view.Missing {
		result.Messages[name] = "missing, but it may be alive"
	}
	return result, doubtfulViewError(doubt)
}

func doubtfulViewError(doubt error) error {
	return &publicError{fmt.Errorf("this agent may not know all members: %w", doubt), ErrDoubtfulView}
}

// checkKeyChange returns a result and an error if only some members would make a change. The result
// names the others. If all would reject it, the change is harmless, and they report their own
// errors.
func (a *Agent) checkKeyChange(ctx context.Context, key []byte, check keyCheck) (*KeyResult, error) {
	if result, err := a.checkView(ctx, 0); err != nil || check == nil || a.Keyring().Len() == 0 {
		return result, err
	}
	rings, err := a.keyringsOfMembers(ctx)
	if err != nil {
		return nil, err
	}
	members := a.Members()
	if result, err := a.checkView(ctx, 0); err != nil { // silent members may have failed meanwhile
		return result, err
	}
	result := &KeyResult{Messages: make(map[string]string)}
	failed := a.lost.List()
	for _, m := range members {
		if m.Status == eventbus.StatusFailed {
			failed = append(failed, m.Name)
		}
		if !views.IsPresent(m) {
			continue
		}
		result.NumNodes++
		ring, responded := rings[m.Name]
		if !responded {
			result.Messages[m.Name] = "no response, so its keys are not known"
			continue
		}
		result.NumResp++
		if objection := check(ring, base64.StdEncoding.EncodeToString(key)); objection != "" {
			result.NumErr++
			result.Messages[m.Name] = objection
		}
	}
	switch {
	case result.NumErr == result.NumNodes:
		return nil, nil
	case result.NumErr > 0:
		return result, fmt.Errorf("%d/%d nodes reported failure; no key was changed, because members "+
			"would be cut off", result.NumErr, result.NumNodes)
	case result.NumResp < result.NumNodes && !force.Is(ctx):
		return result, fmt.Errorf("%d/%d nodes reported success; no key was changed, because members "+
			"that do not respond might be cut off", result.NumResp, result.NumNodes)
	}
	// Failed members do not prevent the change, as in HashiCorp Serf.
	if len(failed) > 0 {
		a.log.Printf(journal.Warn, "agent", "%d failed members miss this key change and may be locked out: %s",
			len(failed), logtext.SomeNames(failed))
	}
	return nil, nil
}

// keyringsOfMembers returns the keys of each member that responds, by its name.
func (a *Agent) keyringsOfMembers(ctx context.Context) (map[string]eventbus.KeyResponse, error) {
	rings := make(map[string]eventbus.KeyResponse)
	for i := 0; i < keyCheckAttempts && a.lacksKeyrings(rings); i++ {
		if err := a.askForKeyrings(ctx, rings); err != nil {
			return nil, err
		}
	}
	return rings, nil
}

// lacksKeyrings reports whether an alive or leaving member is missing in rings.
func (a *Agent) lacksKeyrings(rings map[string]eventbus.KeyResponse) bool {
	return slices.ContainsFunc(a.Members(), func(m *Member) bool {
		_, responded := rings[m.Name]
		return views.IsPresent(m) && !responded
	})
}

// askForKeyrings sends the query of ListKeys, and adds the responses to rings.
func (a *Agent) askForKeyrings(ctx context.Context, rings map[string]eventbus.KeyResponse) error {
	q := &Query{agent: a, ready: make(chan struct{}, 1)}
	defer q.Close()
	_, err := ask(ctx, a, func(l *loop, now time.Time) (eventbus.QueryID, error) {
		return l.startQuery(now, q, QueryParams{
			Name: eventbus.QueryListKeys, MembersOnly: true,
			Payload: eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: []byte{}}),
		})
	})
	for err == nil {
		var reply Reply
		if reply, err = q.Next(ctx); err == nil {
			if ring, invalid := eventbus.DecodeKeyResponse(reply.Payload); invalid == nil {
				rings[reply.From] = ring
			}
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
