package daemon

import (
	"context"
	"slices"
	"time"

	"serf/agent/journal"
	"serf/agent/shared/file"
)

// This file deals with settings that name a pipe.

// slowRead is how long the agent reads a file before it prints the name.
const slowRead = 2 * time.Second

// nameSlowReads prints each file that takes long to read, until stop is called.
func (a *agentProcess) nameSlowReads() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		var named []string
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(slowRead / 4):
			}
			for _, path := range file.SlowReads(slowRead) {
				if !slices.Contains(named, path) {
					named = append(named, path)
					a.printSlowRead(path)
				}
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

func (a *agentProcess) printSlowRead(path string) {
	a.out.output("Still reading " + journal.QuoteUnprintable(path) + ", possibly a pipe without a writer or a file on a hung disk")
}

// checkListenersAgain is checkListeners for an agent that is already running. It skips credentials
// from pipes, which the start has read.
func (a *agentProcess) checkListenersAgain() error {
	c, whole := &a.config, a.config
	defer func() { a.config = whole }()
	for _, group := range [][]*string{
		{&c.RPCTLSCert, &c.RPCTLSKey, &c.RPCTLSClientCA}, {&c.HTTPTLSCert, &c.HTTPTLSKey, &c.HTTPTLSClientCA}, {&c.AuthTokensFile},
	} {
		if slices.ContainsFunc(group, func(path *string) bool { return file.IsPipe(*path) }) {
			for _, path := range group {
				*path = ""
			}
		}
	}
	return a.checkListeners()
}
