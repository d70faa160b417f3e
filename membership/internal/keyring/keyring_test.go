package keyring

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"serf/eventbus"
	"serf/membership/internal/effect"
	"serf/sim/testutil"
)

func key(i int) []byte { return fmt.Appendf(nil, "%016d", i) }

// The key operations must have the same results as those of HashiCorp Serf.
func TestKeyringVectors(t *testing.T) {
	var vs []struct {
		Name    string
		Initial [][]byte `json:"initial_keys"`
		Steps   []struct {
			Op struct {
				Op  string
				Key []byte
			}
			Keys    [][]byte
			Result  bool
			Message string
		}
	}
	testutil.ReadVectors(t, "keyring.json", &vs)
	for _, v := range vs {
		k := New(v.Initial)
		for i, s := range v.Steps {
			keys, err := k.apply(eventbus.InternalPrefix+s.Op.Op, s.Op.Key)
			if err == nil {
				k.list = keys
			}
			if (err == nil) != s.Result || (err != nil && err.Error() != s.Message) {
				t.Errorf("%s: step %d: %v, want %v %q", v.Name, i, err, s.Result, s.Message)
			}
			if !slices.EqualFunc(k.list, s.Keys, slices.Equal) {
				t.Errorf("%s: step %d: keys %q, want %q", v.Name, i, k.list, s.Keys)
			}
		}
	}
}

func TestKeysAreBounded(t *testing.T) {
	var k Ring
	for i := range KeysMax {
		k.list = append(k.list, key(i))
	}
	if _, err := k.apply(eventbus.QueryInstallKey, key(KeysMax)); !errors.Is(err, errKeysFull) {
		t.Errorf("got %v for one key more, want %v", err, errKeysFull)
	}
	if list, err := k.apply(eventbus.QueryInstallKey, key(7)); err != nil || len(list) != KeysMax {
		t.Errorf("got %d keys, %v for a key that is there", len(list), err)
	}
}

func TestPendingChangesAreBounded(t *testing.T) {
	k := New([][]byte{key(0)})
	for i := range keyChangesMax {
		if _, err := k.Set(effect.Token(i), [][]byte{key(0)}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := k.OnQuery(eventbus.QueryID{}, eventbus.QueryInstallKey, key(1)); err != errKeysBusy || len(k.list) != 1 {
		t.Errorf("got %v and %d keys, want %v and no change", err, len(k.list), errKeysBusy)
	}
	if r, waits := k.OnStored(3, true); !waits || r.Token != 2 {
		t.Errorf("generation 3 belongs to %+v, want token 2", r)
	}
	if _, err := k.OnQuery(eventbus.QueryID{}, eventbus.QueryInstallKey, key(1)); err != nil {
		t.Errorf("got %v after a change was stored", err)
	}
}

func TestEarlierUseFailsOnlyForAnotherKey(t *testing.T) {
	k := New([][]byte{key(1), key(2)})
	for _, step := range []struct {
		ltime uint64
		key   int
		want  error
	}{{5, 2, nil}, {4, 1, errKeyLater}, {6, 1, nil}, {3, 1, nil}} {
		_, err := k.OnQuery(eventbus.QueryID{LTime: step.ltime}, eventbus.QueryUseKey, key(step.key))
		testutil.Want(t, fmt.Sprint(step), err, step.want)
	}
}

func TestEarlierInstallSucceedsAfterALaterUse(t *testing.T) {
	k := New([][]byte{key(1), key(2)})
	k.OnQuery(eventbus.QueryID{LTime: 5}, eventbus.QueryUseKey, key(2))
	_, err := k.OnQuery(eventbus.QueryID{LTime: 4}, eventbus.QueryInstallKey, key(3))
	testutil.Want(t, "error", err, nil)
}

func TestKeysCountAsStoredAfterTheLatestGeneration(t *testing.T) {
	keys := [][]byte{key(1)}
	k := New(keys)
	k.Set(7, keys)
	k.OnQuery(eventbus.QueryID{}, eventbus.QueryInstallKey, key(2))
	clear(keys[0])
	testutil.Want(t, "copy of the key", k.Check(eventbus.QueryUseKey, key(1)), nil)
	testutil.WantList(t, "waiting commands", k.Waiting(), 7)
	for _, step := range []struct {
		generation uint64
		stored     bool

		waited, notStored bool
	}{
		{generation: 1, stored: true, waited: true, notStored: true},
		{generation: 2, stored: false, waited: true, notStored: true},
		{generation: 2, stored: true},
	} {
		_, waited := k.OnStored(step.generation, step.stored)
		list, _ := k.List()
		testutil.Want(t, fmt.Sprint(step, ": a request has waited"), waited, step.waited)
		testutil.Want(t, fmt.Sprint(step, ": NotStored"), list.NotStored, step.notStored)
	}
}

func TestRejectedSetChangesNoKey(t *testing.T) {
	one := [][]byte{key(1)}
	for _, tt := range []struct {
		before, keys [][]byte
		pending      int
		want         error
	}{
		{nil, one, 0, ErrDisabled},
		{one, nil, 0, errKeysNone},
		{one, slices.Repeat([][]byte{key(2)}, KeysMax+1), 0, errKeysFull},
		{one, [][]byte{key(2), []byte("short")}, 0, errKeySize},
		{one, [][]byte{key(2)}, keyChangesMax, effect.ErrBusy},
	} {
		k := New(tt.before)
		for range tt.pending {
			k.Set(1, tt.before)
		}
		before, errBefore := k.List()
		_, err := k.Set(1, tt.keys)
		testutil.Want(t, "error", err, tt.want)
		after, errAfter := k.List()
		testutil.Want(t, "error of List", errAfter, errBefore)
		if !reflect.DeepEqual(after, before) {
			t.Errorf("keys after %v: got %+v, want %+v", err, after, before)
		}
	}
}

func TestWaitingQueriesDoNotBlockSet(t *testing.T) {
	k := New([][]byte{key(0)})
	for range keyChangesMax {
		_, err := k.OnQuery(eventbus.QueryID{}, eventbus.QueryInstallKey, key(1))
		testutil.Require(t, err)
	}
	_, err := k.Set(1, [][]byte{key(2)})
	testutil.Require(t, err)
}
