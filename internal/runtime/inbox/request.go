package inbox

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

// request is work that must be done between two runs of the receiver.
type request struct {
	do   func(context.Context) error
	done chan error // has room for the outcome
}

// RequestLoad makes the running inbox resync the tables of some sources. It ignores those of other inboxes, and returns
// once the request is durable.
func (in *Inbox) RequestLoad(ctx context.Context, sources []string) error {
	lanes := in.lanesOf(sources)
	if len(lanes) == 0 {
		return nil
	}
	// The receiver is stopped first, so that no earlier state of it can acknowledge the request.
	return in.interrupt(ctx, func(ctx context.Context) error {
		w := writer{in}
		serving := w.Saved().Serving
		suspended := map[string]receiver.Suspension{}
		in.mu.Lock()
		for _, l := range lanes {
			in.resync.abandon(l)
			if serving && l.Logged() == nil {
				suspended[l.Name] = receiver.Suspension{Cause: receiver.Requested}
			}
		}
		in.mu.Unlock()
		if err := w.Suspend(ctx, suspended); err != nil {
			return err
		}
		return in.writeAhead(ctx, func(n *note) { n.requestLoad(sources) })
	})
}

// lanesOf returns the lanes of the given sources. It ignores the sources of other inboxes.
func (in *Inbox) lanesOf(sources []string) []*lane {
	return slices.DeleteFunc(slices.Clone(in.lanes), func(l *lane) bool { return !slices.Contains(sources, l.Name) })
}

// interrupt stops the receiver, calls do, and starts the receiver again. do may write to the log.
func (in *Inbox) interrupt(ctx context.Context, do func(context.Context) error) error {
	r := &request{do: do, done: make(chan error, 1)}
	select {
	case in.requests <- r:
		return <-r.done
	case <-in.stopped:
		return in.closedError()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

var errClosed = batch.NewError(batch.Transient, batch.CodeUnavailable, "copy", errors.New("the source is closed"), "try again")

func (in *Inbox) closedError() error { return cmp.Or[error](in.Err(), errClosed) }

// interruptibly calls f with a context that is cancelled if a request arrives. In that case it serves the request after
// f has returned, and returns nil.
func (in *Inbox) interruptibly(ctx context.Context, f func(context.Context) error) error {
	running, interrupt := context.WithCancel(ctx)
	taken := make(chan *request, 1)
	go func() {
		defer interrupt()
		select {
		case r := <-in.requests:
			taken <- r
		case <-running.Done():
			taken <- nil
		}
	}()
	err := f(running)
	interrupt()
	r := <-taken
	if r == nil {
		return err
	}
	in.discardOpen(ctx)
	err = r.do(ctx)
	in.discardOpen(ctx)
	r.done <- err
	return nil
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// await polls the function holds until that returns true or an error. It is for rare waits, where the delay of polling
// does not matter.
func await(ctx context.Context, holds func() (bool, error)) error {
	const pause = 10 * time.Millisecond
	for {
		if ok, err := holds(); ok || err != nil {
			return err
		}
		if delay.Sleep(ctx, pause) != nil {
			return context.Cause(ctx)
		}
	}
}
