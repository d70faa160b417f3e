package harness

import (
	"context"
	"sync"
	"sync/atomic"
)

// InParallel calls do with each number from 0 to count-1, in order, on several goroutines. When ctx
// is cancelled, it makes no further calls. It returns after all calls have returned.
func InParallel(ctx context.Context, workers, count int, do func(i int)) {
	var wait sync.WaitGroup
	var begun atomic.Int64
	for range max(1, workers) {
		wait.Go(func() {
			for ctx.Err() == nil {
				i := int(begun.Add(1)) - 1
				if i >= count {
					return
				}
				do(i)
			}
		})
	}
	wait.Wait()
}
