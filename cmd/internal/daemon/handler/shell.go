package handler

import (
	"os"
	"sync"
	"time"

	"serf/agent/shared/procgroup"
)

// lingerMax is the maximum number of runs that have ended, but whose output is kept open by
// background processes. Beyond it, the pipes of a run are closed when it ends, and its background
// processes can no longer write.
const lingerMax = 64

// shell runs scripts. It keeps reading pipes that outlive a run, because background processes would
// otherwise block or die when they write. The zero value is ready for use.
type shell struct {
	mu        sync.Mutex
	open      map[<-chan struct{}][]*os.File // pipes by the channel that is closed at their end
	lingering map[<-chan struct{}]bool       // the keys of open whose runs have ended
	closed    bool
	detached  bool
	wg        sync.WaitGroup
}

// watch keeps the pipes of a run in s.open until forget or linger is called.
func (s *shell) watch(readers []*os.File, done <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = make(map[<-chan struct{}][]*os.File)
		s.lingering = make(map[<-chan struct{}]bool)
	}
	s.open[done] = readers
	if s.detached {
		procgroup.Discard(readers...)
	}
}

// forget is called when the pipes of a run are at their end.
func (s *shell) forget(done <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, done)
}

// linger is called when a run has ended whose pipes are still open. They are read until done is
// closed.
func (s *shell) linger(done <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || len(s.lingering) >= lingerMax {
		closeAll(s.open[done])
		delete(s.open, done)
		return
	}
	s.lingering[done] = true
	s.wg.Go(func() {
		<-done
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.lingering, done)
		delete(s.open, done)
	})
}

// detach lets another process read all open pipes when this one has ended.
func (s *shell) detach() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.detached = true
	for _, readers := range s.open {
		procgroup.Discard(readers...)
	}
}

// close closes all pipes and keeps no further ones. Another process then reads the output of
// background processes, which would otherwise be killed when they write.
func (s *shell) close() {
	s.mu.Lock()
	s.closed = true
	for done, readers := range s.open {
		if s.lingering[done] && !s.detached {
			handOverPipes(readers)
		} else {
			closeAll(readers)
		}
	}
	s.mu.Unlock()
	s.wg.Wait()
}

// handOverPipes makes readToEnd pass its pipes to another process. The reading must stop first,
// because the start of that process makes a pipe blocking, and a read could then wait forever.
func handOverPipes(readers []*os.File) {
	for _, r := range readers {
		err := r.SetReadDeadline(time.Now())
		if err != nil { // pipes have no deadlines on Windows
			_ = r.Close()
		}
	}
}

func closeAll(files []*os.File) {
	for _, f := range files {
		_ = f.Close()
	}
}
