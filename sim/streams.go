package sim

// Limits of package transport for accepted streams: of one host, and of one host from one source.
const (
	streamsMax          = 512
	streamsPerSourceMax = 128
)

// openStreams counts the accepted streams of a host by source. A stream counts from the end of its
// handshake until the host replies or closes it. The limits are reached only if requests are
// delayed, by lost segments or a slow host.
type openStreams struct {
	all int
	by  map[int]int // by source; without sources that have none
}

// admit counts a new stream. It returns false if a limit is reached.
func (s *openStreams) admit(source int) bool {
	if s.all >= streamsMax || s.by[source] >= streamsPerSourceMax {
		return false
	}
	if s.by == nil {
		s.by = make(map[int]int)
	}
	s.all++
	s.by[source]++
	return true
}

// release removes a stream.
func (s *openStreams) release(source int) {
	s.all--
	s.by[source]--
	if s.by[source] == 0 {
		delete(s.by, source)
	}
}
