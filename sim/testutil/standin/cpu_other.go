//go:build !unix

package standin

import "time"

var started = time.Now()

// processorTime returns the time since the start, which also includes waiting.
func processorTime() time.Duration { return time.Since(started) }
