package run

import (
	"context"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
)

var errNotReading = batch.NewError(batch.Transient, batch.CodeUnavailable, "resync",
	errors.New("this process does not read the sources at present"), "send the request to the leader, once it is ready")

// Resync makes a run copy the tables of some sources from their databases again. It returns once the request is
// durable.
func (s *Supervisor) Resync(ctx context.Context, sources []string) error {
	x := s.health.get().term.get().exec
	if x == nil {
		return errNotReading
	}
	s.log.Info("tables are copied again on request", "sources", sources)
	return x.RequestLoad(ctx, sources)
}

// VerifyTables compares the tables of some sources with those in their databases, while batches run.
func (s *Supervisor) VerifyTables(ctx context.Context, sources []string) (all []inbox.Verified, _ error) {
	x := s.health.get().term.get().exec
	if x == nil {
		return nil, errNotReading
	}
	if s.paused.Load() {
		return nil, batch.NewError(batch.Transient, batch.CodeUnavailable, "resync",
			errors.New("the pipeline is paused, so its tables are behind the database's"), "resume it first")
	}
	for _, in := range x.Inboxes() {
		own, err := in.Verify(ctx, sources)
		if err != nil {
			return nil, err
		}
		all = append(all, own...)
	}
	return all, nil
}

// AwaitResyncs returns once no table of a run awaits a resync.
func (s *Supervisor) AwaitResyncs(ctx context.Context) error {
	for {
		txid, resyncing, err := isResyncing(ctx, s)
		if !resyncing || err != nil {
			return err
		}
		if err := s.WaitFor(ctx, txid+1); err != nil {
			return err
		}
	}
}

func isResyncing(ctx context.Context, s *Supervisor) (at batch.Txid, _ bool, _ error) {
	if s.Plan().DatabaseTables() == nil {
		return 0, false, nil
	}
	answers, snap, err := s.Read()
	if err != nil {
		return 0, false, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for _, source := range slices.Concat(answers.Plan().ReceivedByServer()...) {
		suspension, err := replica.SuspensionOf(ctx, snap.Get, source)
		if err != nil {
			return 0, false, err
		}
		if suspension != nil && !suspension.Faulty() {
			return snap.Txid(), true, nil
		}
	}
	return snap.Txid(), false, nil
}
