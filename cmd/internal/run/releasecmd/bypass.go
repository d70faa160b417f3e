package releasecmd

import (
	"context"
	"sync"

	"serf/cmd/internal/run/caller"
	"serf/cmd/internal/run/release"
	"serf/cmd/internal/run/wire"
)

// bypass warns of the load balancers that a rollback passes although they could not confirm a
// drain. Its servers do not ask them, and nothing here delays an install. It is safe for concurrent
// use.
type bypass struct {
	caller   *caller.Caller
	service  string
	question release.DrainQuestion
	note     func(line string)

	tasks sync.WaitGroup
	taken sync.Map // the names of those that are being asked, or have their warning
}

// check asks the load balancers in the background. Call it once the script of server has started,
// because a reload that fails shows only after the drain.
func (b *bypass) check(ctx context.Context, server string, balancers []string, isRollback bool) {
	subject := "this release" // of the wanted version, as at the end of a canary
	if isRollback {
		subject = "the rollback"
	}
	for _, name := range balancers {
		_, isTaken := b.taken.LoadOrStore(name, true)
		if isTaken {
			continue
		}
		b.tasks.Go(func() {
			refusal := b.caller.AskBalancer(ctx, name, b.service, wire.DrainQuestion{DrainQuestion: b.question, Server: server})
			if refusal.Outcome == "" || ctx.Err() != nil { // the end of the command says nothing about it
				b.taken.Delete(name)
				return
			}
			b.note("warning: requests may have failed, because " + subject + " bypassed the load balancer " + name +
				", which could not confirm drains: " + refusal.Detail)
		})
	}
}

// wait returns when all warnings have been noted.
func (b *bypass) wait() { b.tasks.Wait() }
