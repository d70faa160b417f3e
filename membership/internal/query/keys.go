package query

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"serf/eventbus"
	"serf/membership/internal/effect"
	"serf/membership/internal/keyring"
)

// StartKeyOperation starts the named key operation on all members.
func (qs *Service) StartKeyOperation(now time.Time, token effect.Token, name string, key []byte, relay uint8) error {
	result := &eventbus.KeyResult{
		Messages: make(map[string]string), Keys: make(map[string]int), PrimaryKeys: make(map[string]int),
		NumNodes: qs.table.Present(),
	}
	_, err := qs.startQuery(now, &eventbus.QueryParams{
		Name: name, Payload: eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: key}),
		RelayFactor: relay, MembersOnly: true,
	}, runningQuery{purpose: purposeKeys, token: token, keys: result})
	return err
}

// onKeyQuery changes the keyring. The response follows once the driver has stored the keys, or
// immediately if the operation fails.
func (qs *Service) onKeyQuery(now time.Time, e *eventbus.Event) {
	m, err := eventbus.DecodeKeyRequest(e.Payload)
	if err != nil {
		qs.respondKeyOperation(now, e.QueryID(), "", false, errors.New(""))
		return
	}
	change, err := qs.keys.OnQuery(e.QueryID(), e.Name, m.Key)
	if err != nil {
		qs.respondKeyOperation(now, e.QueryID(), e.Name, false, err)
		return
	}
	qs.env.Emit(effect.Effect{Kind: effect.KindKeys, Keys: change})
}

// SetKeys replaces the keys of the local member only.
func (qs *Service) SetKeys(token effect.Token, keys [][]byte) error {
	change, err := qs.keys.Set(token, keys)
	if err == nil {
		qs.env.Emit(effect.Effect{Kind: effect.KindKeys, Keys: change})
	}
	return err
}

// OnKeysStored reports the result err of a change to its origin. It returns false if none waits.
func (qs *Service) OnKeysStored(now time.Time, generation uint64, stored bool, err error) bool {
	r, waits := qs.keys.OnStored(generation, stored)
	if r.IsLocal {
		qs.env.Done(effect.Done{Token: r.Token, Err: err})
	} else if waits {
		qs.respondKeyOperation(now, r.Query, "", !stored, err)
	}
	return waits
}

// respondKeyOperation responds to a key operation that has succeeded, or failed with err. name is
// that of the query if the keyring has rejected the change.
func (qs *Service) respondKeyOperation(now time.Time, id eventbus.QueryID, name string, notStored bool, err error) {
	response := eventbus.KeyResponse{Result: err == nil, NotStored: notStored}
	if err != nil {
		response.Message = err.Error()
	}
	if response.Message != "" {
		if err == keyring.ErrDisabled {
			name = ""
		}
		qs.env.Notice(effect.Notice{Kind: effect.NoticeKeyRefused, Query: name, Err: err})
	}
	qs.respondInternal(now, id, eventbus.AppendKeyResponse(nil, &response))
}

// onListQuery responds with the keys, truncated to the maximum length of a response.
func (qs *Service) onListQuery(now time.Time, e *eventbus.Event) {
	list, err := qs.keys.List()
	if err != nil {
		qs.respondKeyOperation(now, e.QueryID(), "", false, err)
		return
	}
	head := eventbus.ResponseMessage{LTime: e.LTime, ID: e.ID, From: []byte(qs.env.Name())}
	payload := list.TruncatedList(head, qs.cfg.QueryResponseSizeLimit)
	if payload == nil {
		qs.env.Drop(fmt.Errorf("membership: key list: %w", eventbus.ErrTooLarge))
		return
	}
	qs.respondInternal(now, e.QueryID(), payload)
}

// addKeyResponse counts one response to a key operation.
func addKeyResponse(r *eventbus.KeyResult, from string, response []byte) {
	r.NumResp++
	m, err := eventbus.DecodeKeyResponse(response)
	if err != nil {
		r.NumErr++
		r.Messages[from] = err.Error()
		return
	}
	if !m.Result {
		r.NumErr++
	}
	if !m.Result || m.Message != "" {
		r.Messages[from] = m.Message
	}
	if m.NotStored {
		i, _ := slices.BinarySearch(r.NotStored, from)
		r.NotStored = slices.Insert(r.NotStored, i, from)
	}
	for _, key := range m.Keys {
		r.Keys[key]++
	}
	r.PrimaryKeys[m.PrimaryKey]++
}

// keyError returns an error unless all members have succeeded.
func keyError(r *eventbus.KeyResult) error {
	switch {
	case r.NumErr != 0:
		return fmt.Errorf("%d/%d nodes reported failure", r.NumErr, r.NumNodes)
	case r.NumResp != r.NumNodes:
		return fmt.Errorf("%d/%d nodes reported success", r.NumResp, r.NumNodes)
	}
	return nil
}
