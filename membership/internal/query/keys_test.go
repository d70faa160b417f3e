package query_test

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/env"
	"serf/membership/internal/parttest"
	"serf/membership/internal/spread"
	"serf/sim/testutil"
	"serf/swim"
)

func TestFailedKeyOperationIsLoggedAndAnswered(t *testing.T) {
	request := func(i int) []byte { return eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: key(i)}) }
	for _, tt := range []struct {
		change  func(*env.Settings)
		name    string
		payload []byte
		want    string // effects; logged query; message
	}{
		{withKeys, eventbus.QueryUseKey, request(7), "log key query, log key refused, packet @1; _serf_use-key; requested key is not in the keyring"},
		{nil, eventbus.QueryUseKey, request(1), "log key query, log key refused, packet @1; ; No keyring to modify (encryption not enabled)"},
		{withKeys, eventbus.QueryUseKey, []byte{7}, "log key query, packet @1; _serf_use-key; "},
	} {
		s := newScene(t, 2, tt.change)
		s.receive("m1", 1, tt.name, tt.payload)
		testutil.Want(t, tt.name, s.Did()+"; "+s.Notice.Query+"; "+s.keyResponse().Message, tt.want)
		testutil.Want(t, "result", s.keyResponse().Result, false)
	}
	s := newScene(t, 2, withKeys, func(c *env.Settings) { c.QueryResponseSizeLimit = 50 })
	s.receive("m1", 1, eventbus.QueryListKeys, nil)
	testutil.Want(t, "list that cannot fit", s.Did(), "log key query, log dropped")
	s.receive("m1", 1, "_serf_future", nil)
	testutil.Want(t, "unknown query: counters", s.Counted(), "QueryUnknown")
	testutil.Want(t, "unknown query: effects", s.Did(), "")
}

func TestOlderMembersAreAskedForManyKeysUnlessOneMayCrash(t *testing.T) {
	for _, tt := range []struct {
		keys      int
		plainAcks uint64
		errors    int
	}{{16, 1, 1}, {17, 0, 1}, {17, 1, 0}} {
		s := newScene(t, 3, withKeys, func(c *env.Settings) {
			for c.Keys = nil; len(c.Keys) < tt.keys; {
				c.Keys = append(c.Keys, fmt.Appendf(nil, "%32d", len(c.Keys)))
			}
		})
		s.Env.SetPlainAcks(tt.plainAcks)
		testutil.Want(t, "error", s.qs.StartKeyOperation(s.Now, 7, eventbus.QueryListKeys, nil, 0), nil)
		s.respond(eventbus.AppendKeyResponse(nil, &eventbus.KeyResponse{Message: "rejected"}),
			eventbus.AppendKeyResponse(nil, &eventbus.KeyResponse{Result: true}))
		s.Did()
		testutil.Want(t, fmt.Sprint(tt), s.Done.Keys.NumErr, tt.errors)
		testutil.Want(t, "message of the member that has succeeded", s.Done.Keys.Messages["m2"], "")
	}
}

func TestCheckOfAPlanShowsItsKeyAndItsRival(t *testing.T) {
	s, long := newScene(t, 3, withKeys), strings.Repeat("n", 200)
	s.Table.OnJoin(0, &swim.Info{Name: long, Addr: parttest.Addr(3)})
	check := func(from string, host int, plan string, i int) string {
		s.receive(from, host, eventbus.QueryListKeys, eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: key(i), Plan: plan}))
		refused, r := strings.Contains(s.Did(), "key refused"), s.keyResponse()
		for i, text := range r.Keys {
			k, _ := base64.StdEncoding.DecodeString(text)
			r.Keys[i] = string(bytes.TrimLeft(k, "0"))
		}
		return fmt.Sprint(r.Keys, len(r.Rival), refused)
	}
	testutil.Want(t, "no plan", check("m1", 1, "", 1), "[1 2 3] 0 false")
	testutil.Want(t, "missing key", check("m1", 1, eventbus.QueryUseKey, 7), "[1] 0 true")
	testutil.Want(t, "primary key", check("m1", 1, eventbus.QueryRemoveKey, 1), "[1] 0 true")
	testutil.Want(t, "withdrawal", check("m1", 1, eventbus.KeyPlanNone, 1), "[1] 0 false")
	testutil.Want(t, "use", check(long, 3, eventbus.QueryUseKey, 3), "[1 3] 0 false")
	testutil.Want(t, "removal", check("m2", 2, eventbus.QueryRemoveKey, 3), "[1 3] 128 false")
	s.receive(long, 3, eventbus.QueryInstallKey, eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: key(4)}))
	testutil.Want(t, "removal after another operation", check("m2", 2, eventbus.QueryRemoveKey, 3), "[1 3] 128 false")
	s.receive(long, 3, eventbus.QueryUseKey, eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: key(3)}))
	testutil.Want(t, "removal after the use", check("m2", 2, eventbus.QueryRemoveKey, 3), "[3] 0 true")
}

func TestMalformedPlanGetsTheWholeList(t *testing.T) {
	s := newScene(t, 2, withKeys)
	request := eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: key(1), Plan: eventbus.QueryUseKey})
	request[1]++ // the map lacks its last field
	s.receive("m1", 1, eventbus.QueryListKeys, request)
	s.Did()
	testutil.Want(t, "keys", len(s.keyResponse().Keys), 3)
}

func TestReportOfALongResponseIsNoResultOfAKeyOperation(t *testing.T) {
	s := newScene(t, 2, withKeys)
	testutil.Want(t, "error", s.qs.StartKeyOperation(s.Now, 7, eventbus.QueryListKeys, nil, 0), nil)
	q, _ := eventbus.DecodeQuery(s.Gossiped(spread.Queries)[0])
	for _, m := range []eventbus.ResponseMessage{
		{Flags: eventbus.FlagTooLarge, Payload: []byte("too large")},
		{Payload: eventbus.AppendKeyResponse(nil, &eventbus.KeyResponse{Result: true})},
	} {
		m.LTime, m.ID, m.From = q.LTime, q.ID, []byte("m1")
		testutil.Want(t, "error", s.qs.OnResponse(s.Now, eventbus.AppendResponse(nil, &m)), nil)
	}
	s.run(time.Minute)
	testutil.Want(t, "responses", s.Done.Keys.NumResp, 2)
	testutil.Want(t, "errors", s.Done.Keys.NumErr, 0)
}

func TestKeyResultCombinesAllResponses(t *testing.T) {
	s := newScene(t, 7, withKeys)
	s.Depart(5, false)
	s.Depart(6, true)
	testutil.Want(t, "error", s.qs.StartKeyOperation(s.Now, 7, eventbus.QueryListKeys, nil, 0), nil)
	encode := func(r eventbus.KeyResponse) []byte { return eventbus.AppendKeyResponse(nil, &r) }
	s.respond(
		encode(eventbus.KeyResponse{Result: true, Absent: 9, Failed: []string{"y", "x", "m2"}, Left: []string{"m5"}, NotStored: true}),
		encode(eventbus.KeyResponse{Result: true, Absent: 2, Failed: []string{"x"}, Left: []string{"y"}, Message: "note"}),
		encode(eventbus.KeyResponse{}),
		[]byte("junk"),
	)
	testutil.Want(t, "result", s.Did(), "log key query, done 7: 2/5 nodes reported failure")
	r := s.Done.Keys
	testutil.WantList(t, "members: Failed", r.Failed, "m5", "x")
	testutil.WantList(t, "members: Left", r.Left, "m6", "y")
	testutil.Want(t, "members: Unnamed", r.Unnamed, 4)
	testutil.WantList(t, "members: NotStored", r.NotStored, "m1")
	testutil.Want(t, "members: NumResp", r.NumResp, 5)
	testutil.Want(t, "members: Messages", len(r.Messages), 3)
	testutil.Want(t, "invalid response has a message", r.Messages["m4"] != "", true)
}

func TestKeyListCountsKeysAndFailsIfAMemberIsSilent(t *testing.T) {
	s := newScene(t, 4, withKeys)
	testutil.Want(t, "error", s.qs.StartKeyOperation(s.Now, 7, eventbus.QueryListKeys, nil, 0), nil)
	response := eventbus.AppendKeyResponse(nil, &eventbus.KeyResponse{Result: true, Keys: []string{"a", "b"}, PrimaryKey: "a"})
	s.respond(response, response)
	s.run(time.Minute)
	testutil.Want(t, "result", s.Did(), "log key query, done 7: 3/4 nodes reported success")
	r := s.Done.Keys
	testutil.Want(t, "members with each key", r.Keys["a"], 2)
	testutil.Want(t, "members with each key", r.Keys["b"], 2)
	testutil.Want(t, "members with each key", r.PrimaryKeys["a"], 2)
	testutil.Want(t, "members with each key", r.PrimaryKeys["b"], 0)
}

func TestKeyChangeIsAnsweredOnceItIsStored(t *testing.T) {
	for _, err := range []error{nil, errors.New("full")} {
		s := newScene(t, 2, withKeys)
		s.receive("m1", 1, eventbus.QueryInstallKey, eventbus.AppendKeyRequest(nil, &eventbus.KeyRequest{Key: key(4)}))
		testutil.Want(t, "before", s.Did(), "log key query, keys")
		s.qs.OnKeysStored(s.Now, 1, err == nil, err)
		s.Did()
		r := s.keyResponse()
		testutil.Want(t, fmt.Sprint("response after ", err), fmt.Sprint(r.Result, r.NotStored), fmt.Sprint(err == nil, err != nil))
	}
}
