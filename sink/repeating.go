package sink

import (
	"context"
	"errors"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/unexported"
)

// Sender writes to a destination that cannot store a sink's progress with the output, such as an HTTP service.
type Sender interface {
	// Send delivers all of a batch's output, or returns an error. After an error it may be called again with the same
	// output, and may resume after what the destination has confirmed.
	Send(ctx context.Context, out *Output) error
	Close(ctx context.Context) error
}

// ScreeningSender is a Sender that can tell, before it sends a batch, which records its destination refuses.
type ScreeningSender interface {
	Sender
	// Refusals sends nothing. Its arguments and results are those of Screener.Screen.
	Refusals(ctx context.Context, out *Output, limit int) ([]Refusal, error)
}

// Repeating is an at-least-once sink built on a Sender. Only the store records what was sent. If the process dies
// between sending a batch and committing it, the batch is resent with the same output, txid and chain.
type Repeating struct {
	senderField // for the runtime, which uses further abilities of the built-in senders
	sender      Sender

	mu       sync.Mutex
	progress Progress
	prepared *Output
}

type senderField = unexported.Field

var _ Screener = (*Repeating)(nil)

// AtLeastOnce wraps a Sender in a sink.
func AtLeastOnce(s Sender) *Repeating { return &Repeating{senderField: unexported.New(s), sender: s} }

// Recall sets the sink's progress to the one recorded in the store. The engine calls it before Progress.
func (s *Repeating) Recall(p Progress) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress = p
}

// Progress implements Sink. It returns the recalled progress, advanced by the batches sent since.
func (s *Repeating) Progress(context.Context) (Progress, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.progress, nil
}

// Claim implements Sink. It does not fence other processes.
func (s *Repeating) Claim(_ context.Context, epoch batch.Epoch) (Progress, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress.Epoch, s.prepared = epoch, nil
	return s.progress, nil
}

// Prepare implements Sink. It sends nothing yet.
func (s *Repeating) Prepare(ctx context.Context, out *Output) error {
	refused, err := s.Screen(ctx, out, 1)
	if len(refused) > 0 {
		return batch.NewError(batch.Permanent, batch.CodeBadRecord, "prepare", errors.New(refused[0].Cause),
			"change the destination so that it accepts the record")
	}
	return err
}

// Screens reports whether the sender is a ScreeningSender. Otherwise Screen refuses nothing.
func (s *Repeating) Screens() bool {
	_, ok := s.sender.(ScreeningSender)
	return ok
}

// Screen implements Screener. It sends nothing yet.
func (s *Repeating) Screen(ctx context.Context, out *Output, limit int) ([]Refusal, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sender, ok := s.sender.(ScreeningSender); ok {
		if refused, err := sender.Refusals(ctx, out, limit); err != nil || len(refused) > 0 {
			return refused, err
		}
	}
	s.prepared = out
	return nil, nil
}

// Commit implements Sink: it sends what was prepared.
func (s *Repeating) Commit(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := s.prepared
	if out == nil {
		return errors.New("nothing is prepared")
	}
	s.prepared = nil
	if err := s.sender.Send(ctx, out); err != nil {
		return err
	}
	s.progress = Progress{Txid: out.Txid, Epoch: out.Epoch, Chain: out.Chain}
	return nil
}

// Abort implements Sink.
func (s *Repeating) Abort(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.prepared = nil
	return nil
}

// Forget implements Sink.
func (s *Repeating) Forget(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.progress = Progress{Epoch: s.progress.Epoch}
	return nil
}

// Close implements Sink.
func (s *Repeating) Close(ctx context.Context) error { return s.sender.Close(ctx) }
