package inbox

import (
	"cmp"
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
)

// loadRequest is one call of Inbox.RequestLoad.
type loadRequest struct {
	sources []string
	saved   chan error // has room for the outcome
}

// RequestLoad makes the running receiver copy the tables of some sources again. It ignores those of other inboxes, and
// returns once the request is durable.
func (in *Inbox) RequestLoad(ctx context.Context, sources []string) error {
	var own []string
	for _, source := range sources {
		if in.Emitter(source) != nil {
			own = append(own, source)
		}
	}
	if own == nil {
		return nil
	}
	r := &loadRequest{sources: own, saved: make(chan error, 1)}
	select {
	case in.requests <- r:
		return <-r.saved
	case <-in.stopped:
		return cmp.Or[error](in.Err(), batch.NewError(batch.Transient, batch.CodeUnavailable, "resync", errors.New("the source is closed"), "try again"))
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// interruptibly calls f with a context that a request for a load ends. It saves the request after f has returned, so
// that no earlier state of the receiver can acknowledge it. The result is then nil.
func (in *Inbox) interruptibly(ctx context.Context, f func(context.Context) error) error {
	running, interrupt := context.WithCancel(ctx)
	taken := make(chan *loadRequest, 1)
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
	r.saved <- in.writeAhead(ctx, func(n *note) { n.requestLoad(r.sources) })
	return nil
}
