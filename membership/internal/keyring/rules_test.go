package keyring

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"serf/eventbus"
	"serf/membership/internal/effect"
	"serf/sim/testutil"
)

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
	testutil.Want(t, "waiting commands", fmt.Sprint(k.Waiting()), "[7]")
	for _, step := range []struct {
		generation uint64
		stored     bool
		want       string // whether a request has waited, and NotStored
	}{{1, true, "true true"}, {2, false, "true true"}, {2, true, "false false"}} {
		_, waited := k.OnStored(step.generation, step.stored)
		list, _ := k.List()
		testutil.Want(t, fmt.Sprint(step), fmt.Sprint(waited, list.NotStored), step.want)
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
		before := fmt.Sprint(k.List())
		_, err := k.Set(1, tt.keys)
		testutil.Want(t, "error", err, tt.want)
		testutil.Want(t, fmt.Sprint("keys after ", err), fmt.Sprint(k.List()), before)
	}
}

func TestOnlyUseAndRemovalOpposeEachOther(t *testing.T) {
	kinds := []string{eventbus.QueryUseKey, eventbus.QueryRemoveKey, eventbus.KeyPlanNone}
	for i, first := range kinds {
		for k, second := range kinds {
			var ps Plans
			for _, member := range []string{"b", "c", "a"} {
				p := plan(member, first, "key", 1)
				ps.Note(time.Time{}, p)
				clear(p.Key)
			}
			testutil.Want(t, first+" and "+second, ps.Note(time.Time{}, plan("d", second, "key", 1)), map[bool]string{true: "c"}[i+k == 1])
		}
	}
}
