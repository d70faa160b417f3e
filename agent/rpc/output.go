package rpc

import (
	"net"
	"runtime"
	"sync"
	"time"
)

// chunkBytes is the size of the parts in which a reply is encoded and written. It limits the memory
// for a client that reads a long reply slowly.
const chunkBytes = 32 << 10

// output is the sending half of a connection. It writes replies and records one after another.
type output struct {
	net     net.Conn
	timeout time.Duration

	// writeLock holds a token during a write. It is not a mutex, because synctest cannot detect a
	// goroutine that waits for one.
	writeLock chan struct{}
	err       error // of the first write that failed; nothing is written after it
}

// chunkWriter is a message that is being encoded. Encoders append to buf and call flushFull
// regularly.
type chunkWriter struct {
	buf []byte
	out *output
}

var chunkWriterPool = sync.Pool{New: func() any { return &chunkWriter{buf: make([]byte, 0, chunkBytes+chunkBytes/4)} }}

// send writes the message that fill appends. After an error the connection cannot be used.
func (o *output) send(fill func(p *chunkWriter)) error {
	o.writeLock <- struct{}{}
	defer func() { <-o.writeLock }()
	if o.err != nil {
		return o.err
	}
	p := chunkWriterPool.Get().(*chunkWriter)
	p.out = o
	fill(p)
	o.write(p.buf)
	if cap(p.buf) <= 2*chunkBytes {
		p.buf, p.out = p.buf[:0], nil
		chunkWriterPool.Put(p)
	}
	return o.err
}

// flushFull writes buf if it has a full chunk.
func (p *chunkWriter) flushFull() {
	if len(p.buf) < chunkBytes {
		return
	}
	p.out.write(p.buf)
	p.buf = p.buf[:0]
	runtime.Gosched() // the event loop must not wait until a long reply is complete
}

// write sends b in chunks, each with its own deadline, so that a slow reader is not disconnected.
func (o *output) write(b []byte) {
	for len(b) > 0 && o.err == nil {
		chunk := b[:min(len(b), chunkBytes)]
		b = b[len(chunk):]
		o.err = o.net.SetWriteDeadline(time.Now().Add(o.timeout))
		if o.err == nil {
			_, o.err = o.net.Write(chunk)
		}
	}
}
