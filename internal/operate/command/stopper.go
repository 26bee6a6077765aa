package command

import (
	"context"
	"io"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/engine"
)

// hardStop is how long a graceful shutdown may take before the process exits regardless.
const hardStop = 18 * time.Second

// Stopper relays a request to shut down, which comes from a signal, the control socket or the end of a context.
type Stopper struct {
	once  sync.Once
	asked chan struct{} // closed by Stop
	ended chan struct{} // closed when the process is about to end
	log   atomic.Pointer[hclog.Logger]
}

// Listen handles signals until end is called. A second signal exits the process at once, and so does a shutdown that
// takes too long. A command calls Listen first, because until then a signal kills the process.
func (r *Runner) Listen(ctx context.Context, stderr io.Writer) (s *Stopper, end func()) {
	log := r.logger(stderr)
	s = &Stopper{asked: make(chan struct{}), ended: make(chan struct{})}
	s.log.Store(&log)
	signals := make(chan os.Signal, 2)
	if !r.peer {
		signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	}
	go s.listen(ctx, signals)
	return s, func() {
		signal.Stop(signals)
		close(s.ended)
	}
}

// Stop requests a graceful shutdown and returns at once.
func (s *Stopper) Stop() { s.once.Do(func() { close(s.asked) }) }

func (s *Stopper) logger() hclog.Logger { return *s.log.Load() }

func (s *Stopper) listen(ctx context.Context, signals <-chan os.Signal) {
	select {
	case sig := <-signals:
		s.logger().Info("stopping: finishing the batches in flight", "signal", sig.String())
	case <-ctx.Done():
	case <-s.asked:
	case <-s.ended:
		return
	}
	s.Stop()
	t := time.NewTimer(hardStop)
	defer t.Stop()
	select {
	case sig := <-signals:
		s.logger().Warn("exiting immediately: the next run repeats uncommitted batches", "signal", sig.String())
	case <-t.C:
		s.logger().Error("shutdown timed out, exiting immediately: the next run repeats uncommitted batches", "after", hardStop)
	case <-s.ended:
		return
	}
	os.Exit(exitFailed)
}

// interruptStart returns a context that ends if a shutdown is requested before started is called. A start can wait
// indefinitely for a command that reads the store.
func (s *Stopper) interruptStart(ctx context.Context) (_ context.Context, started func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan struct{})
	go func() {
		select {
		case <-s.asked:
			cancel()
		case <-done:
		}
	}()
	return ctx, func() { close(done) }
}

// passOn drains h when a shutdown is requested.
func (s *Stopper) passOn(h *engine.Handle) {
	go func() {
		select {
		case <-s.asked:
			h.Drain() // whatever hangs, the process ends in time
		case <-h.Done():
		}
	}()
}
