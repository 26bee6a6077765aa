package server

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/quota"
)

const streamBuffer = 64 << 10

// stream writes a response of any length from the store. Its write deadline advances with each part that the client
// takes, so a slow client is served and a stalled one is cut off.
//
// A response that outgrows the buffer is a download: it holds a snapshot for as long as the client takes, so it needs a
// slot. A shorter one, such as the lookup of a key, needs none.
type stream struct {
	s        *Server
	w        http.ResponseWriter
	r        *http.Request
	ctx      context.Context // ends with the request, with EndReads, or at the time limit
	buf      *bufio.Writer
	memory   quota.Account // of the encoder of rows, until the request ends
	slots    chan struct{}
	release  func() // returns the slot; nil without one
	begun    bool   // begin was called
	complete bool   // the store has been read
	sent     bool   // a part has left the buffer, so the response cannot become an error

	mu      sync.Mutex // guards writing and the write deadline
	writing bool       // a part is being sent
}

// reading begins a response that is read from the store. Requests on the Unix socket need no slot, and the time limit
// does not apply to them.
func (s *Server) reading(w http.ResponseWriter, r *http.Request, limit time.Duration) (out *stream, done func()) {
	ctx, cancel := endingWith(r.Context(), s.untilClosed())
	out = &stream{s: s, w: w, r: r, ctx: ctx, memory: quota.Open(ctx)}
	out.buf = bufio.NewWriterSize(progressWriter{out}, streamBuffer)
	expire := func() {}
	if r.Context().Value(viaSocket{}) == nil {
		out.slots = s.costs.download.slots
		out.ctx, expire = context.WithTimeoutCause(ctx, limit, batch.NewError(batch.Transient, batch.CodeTimeout, "",
			fmt.Errorf("the download took more than %s", limit), "request less, or read it in pages"))
	}
	stop := context.AfterFunc(out.ctx, out.interrupt)
	return out, func() {
		stop()
		expire()
		cancel()
		if out.release != nil {
			out.release()
		}
	}
}

// fill calls read, which writes to s.
func (s *stream) fill(read func(context.Context) error) (err error) {
	s.suspendWriteDeadline()
	if s.ctx.Err() == nil {
		err = read(s.ctx)
	}
	s.complete = true
	extendWriteDeadline(s.w, 0)
	if s.ctx.Err() != nil {
		return context.Cause(s.ctx)
	}
	return err
}

// takeSlot makes the response count as a download, unless it already does.
func (s *stream) takeSlot() (err error) {
	if s.release == nil {
		s.release, err = acquire(s.slots)
	}
	return err
}

// interrupt fails a write that waits for the client.
func (s *stream) interrupt() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.writing {
		_ = http.NewResponseController(s.w).SetWriteDeadline(time.Now()) // as in extendWriteDeadline
	}
}

func (s *stream) setWriting(writing bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writing = writing
	if writing {
		extendWriteDeadline(s.w, 0)
	} else if !s.complete {
		s.suspendWriteDeadline()
	}
}

// suspendWriteDeadline clears the write deadline while the handler waits for the store. HTTP/2 resets a stream at its
// write deadline, even if nothing is being written.
func (s *stream) suspendWriteDeadline() {
	_ = http.NewResponseController(s.w).SetWriteDeadline(time.Time{}) // as in extendWriteDeadline
}

func (s *stream) begin(contentType string) {
	s.w.Header().Set("Content-Type", contentType)
	s.begun = true
}

func (s *stream) Write(b []byte) (int, error) { return s.buf.Write(b) }

// end sends what is buffered, and breaks the connection if it cannot.
func (s *stream) end() {
	if s.buf.Flush() != nil {
		panic(http.ErrAbortHandler)
	}
}

// abort breaks the connection, so that the client cannot mistake a partial response for a complete one.
func (s *stream) abort() {
	s.end()
	panic(http.ErrAbortHandler)
}

type progressWriter struct{ *stream }

func (p progressWriter) Write(b []byte) (int, error) {
	if !p.complete {
		if err := cmp.Or(p.s.stillHas(p.r, RoleReader), p.takeSlot()); err != nil {
			return 0, err
		}
	}
	p.setWriting(true) // before ctx is checked, so that an interrupt right after the check is not missed
	defer p.setWriting(false)
	if p.ctx.Err() != nil {
		return 0, context.Cause(p.ctx)
	}
	p.sent = true
	return p.w.Write(b)
}
