package store

import (
	"context"
	"errors"
	"io"
	"net/http/httptrace"
	"sync"
	"time"

	"github.com/tridentd/tridentd/bucket"
)

// The clients of object stores wait indefinitely for a server that has accepted a connection. A deadline would also end
// a long listing or a large upload, so a call is canceled only if none of its requests gets a response for some time.

const (
	maxSilence = time.Minute
	// maxCopySilence is longer, because a server may answer only when it has copied the whole object.
	maxCopySilence = 15 * time.Minute
	// An upload also gets the time to send up to maxBuffered bytes at slowestUpload bytes per second.
	maxBuffered   = 16 << 20
	slowestUpload = 16 << 10
)

var errSilent = errors.New("the server has stopped answering")

// watchdog cancels one call of a Driver. It starts with the first HTTP request, so it never cancels local work.
type watchdog struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	limit  time.Duration

	mu       sync.Mutex
	timer    *time.Timer // nil until the first request
	paused   bool        // the call waits for its caller
	uploaded int
}

func newWatchdog(ctx context.Context, limit time.Duration) *watchdog {
	w := &watchdog{limit: limit}
	ctx, w.cancel = context.WithCancelCause(ctx)
	w.ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn:              func(string) { w.restart(w.createTimer) },
		GotFirstResponseByte: func() { w.restart(w.createTimer) },
	})
	return w
}

func (w *watchdog) createTimer() {
	if w.timer == nil {
		w.timer = time.AfterFunc(w.limit, func() { w.cancel(errSilent) })
	}
}

// restart applies a change under the lock, and measures the silence from now on.
func (w *watchdog) restart(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
	switch {
	case w.timer == nil:
	case w.paused:
		w.timer.Stop()
	default:
		w.timer.Reset(w.limit + time.Duration(w.uploaded/slowestUpload)*time.Second)
	}
}

func (w *watchdog) pause() { w.restart(func() { w.paused = true }) }

func (w *watchdog) resume(uploaded int) {
	w.restart(func() {
		w.paused = false
		w.uploaded = min(w.uploaded+uploaded, maxBuffered)
	})
}

// explain replaces the error of a call that the watchdog has canceled.
func (w *watchdog) explain(err error) error {
	if err != nil && errors.Is(context.Cause(w.ctx), errSilent) {
		return errSilent
	}
	return err
}

// end takes the result of the call.
func (w *watchdog) end(err error) error {
	w.pause()
	w.cancel(nil)
	return w.explain(err)
}

// watched is a Driver whose calls have a watchdog.
type watched struct{ Driver }

func (d watched) List(ctx context.Context, q Query) ([]bucket.Object, []string, error) {
	w := newWatchdog(ctx, maxSilence)
	objects, prefixes, err := d.Driver.List(w.ctx, q)
	return objects, prefixes, w.end(err)
}

func (d watched) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	w := newWatchdog(ctx, maxSilence)
	body, err := d.Driver.Open(w.ctx, key)
	if err != nil {
		return nil, w.end(err)
	}
	w.pause()
	return download{body, w}, nil
}

func (d watched) Create(ctx context.Context, key string, r io.Reader) error {
	w := newWatchdog(ctx, maxSilence)
	return w.end(d.Driver.Create(w.ctx, key, upload{r, w}))
}

func (d watched) Copy(ctx context.Context, to, from string) error {
	w := newWatchdog(ctx, maxCopySilence)
	return w.end(d.Driver.Copy(w.ctx, to, from))
}

func (d watched) Delete(ctx context.Context, key string) error {
	w := newWatchdog(ctx, maxSilence)
	return w.end(d.Driver.Delete(w.ctx, key))
}

// download counts only the time within Read as silence.
type download struct {
	body     io.ReadCloser
	watchdog *watchdog
}

func (d download) Read(p []byte) (int, error) {
	d.watchdog.resume(0)
	defer d.watchdog.pause()
	n, err := d.body.Read(p)
	return n, d.watchdog.explain(err)
}

func (d download) Close() error { return d.watchdog.end(d.body.Close()) }

// upload does not count the time within Read as silence.
type upload struct {
	input    io.Reader
	watchdog *watchdog
}

func (u upload) Read(p []byte) (int, error) {
	u.watchdog.pause()
	n, err := u.input.Read(p)
	u.watchdog.resume(n)
	return n, err
}
