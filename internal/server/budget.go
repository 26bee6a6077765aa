package server

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/value"
)

// budgeted charges the memory of each request to the backend's budget for readers, if the backend has one.
func (s *Server) budgeted(handle http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		b, ok := s.backend.(interface{ Budget() *quota.Pool })
		if !ok {
			handle(w, r)
			return
		}
		out := &evictableWriter{ResponseWriter: w}
		ctx, reader := b.Budget().NewReader(r.Context(), out.evict)
		defer reader.Close()
		defer out.finish()
		out.reader = reader
		handle(out, r.WithContext(ctx))
	}
}

// evictableWriter is a response that is cut off if its client stalls while other readers wait for its memory.
type evictableWriter struct {
	http.ResponseWriter
	reader *quota.Reader

	mu       sync.Mutex // guards finished
	finished bool       // the ResponseWriter must no longer be used
}

func (w *evictableWriter) Write(b []byte) (int, error) { return w.reader.Write(w.ResponseWriter, b) }

// FlushError is for http.ResponseController.
func (w *evictableWriter) FlushError() error {
	w.reader.Stall()
	defer w.reader.Resume()
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Unwrap is for http.ResponseController.
func (w *evictableWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *evictableWriter) evict() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.finished {
		_ = http.NewResponseController(w).SetReadDeadline(time.Now())  // as in extendWriteDeadline
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now()) // as in extendWriteDeadline
	}
}

func (w *evictableWriter) finish() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.finished = true
}

// reserveRow waits for the memory that it takes to encode a row.
func (s *stream) reserveRow(values []value.Value) error {
	size, _ := quota.SizeOf(values)
	return s.memory.Reserve(s.ctx, quota.RowCopies*size, "a row of its result")
}

// readBody reads the body of a request within the readers' budget. It fails with an *http.MaxBytesError beyond a limit.
func readBody(w http.ResponseWriter, r *http.Request, limit int64, timeout time.Duration) ([]byte, error) {
	if err := reserveBody(w, r, limit, timeout); err != nil {
		return nil, err
	}
	reader := quota.ReaderOf(r.Context())
	reader.Stall()
	defer reader.Resume()
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	if err != nil {
		return nil, wrongCall("the body can't be read: %w", err)
	}
	return body, nil
}

// reserveBody waits for the memory that it takes to read the body of a request, up to a limit.
func reserveBody(w http.ResponseWriter, r *http.Request, limit int64, timeout time.Duration) error {
	const copies = 2
	if r.ContentLength >= 0 {
		limit = min(limit, r.ContentLength)
	}
	memory := quota.Open(r.Context()) // until the request ends
	if memory.TryReserve(copies * int(limit)) {
		return nil
	}
	extendWriteDeadline(w, timeout)
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(timeout + readTimeout)) // as in extendWriteDeadline
	ctx, cancel := context.WithTimeoutCause(r.Context(), timeout, batch.NewError(batch.Transient, batch.CodeTimeout, "",
		fmt.Errorf("other queries have held the memory for %s", timeout), "retry, or raise the timeout"))
	defer cancel()
	return memory.Expect(ctx, copies*int(limit))
}
