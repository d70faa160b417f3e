package rpc

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"

	"serf/agent/doctor"
)

// endlessDoctor has one finding, and then runs until its context ends.
type endlessDoctor struct{}

func (endlessDoctor) Start(ctx context.Context, _ doctor.Options) (<-chan doctor.Check, error) {
	checks := make(chan doctor.Check, 1)
	checks <- doctor.Check{ID: "agent", Result: doctor.OK}
	context.AfterFunc(ctx, func() { close(checks) })
	return checks, nil
}

// slowListener lets all other goroutines run before it closes.
type slowListener struct{ net.Listener }

func (l slowListener) Close() error {
	synctest.Wait()
	return l.Listener.Close()
}

func TestDoctorFailsIfTheServerClosesDuringTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ln := newPipeListener()
		s := serve(t, slowListener{ln}, &fakeBackend{}, ServerConfig{Doctor: endlessDoctor{}})
		c := newClient(ln.Dial("10.0.0.1:1"), "agent", hangTimeout)
		defer c.Close()
		if err := c.login(t.Context(), Options{}); err != nil {
			t.Fatal(err)
		}
		err := c.Doctor(t.Context(), doctor.Options{}, func(doctor.Check) { _ = s.Close() })
		if !errors.Is(err, ErrClosed) {
			t.Errorf("got error %v, want %v", err, ErrClosed)
		}
	})
}
