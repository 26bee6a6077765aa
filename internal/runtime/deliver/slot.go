package deliver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/semaphore"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// SlotConfig configures a Slot.
type SlotConfig struct {
	Plan       *plan.Plan
	Slot       int
	Generation uint64       // the generation of the slot's rows
	Epoch      batch.Epoch  // the epoch of the slot's owner
	Memory     spill.Limits // the memory limits of the worker
	// Room has the size Memory.Ceiling, and is shared by the slots of the worker. Without a ceiling it may be nil.
	Room *semaphore.Weighted
	// Receipts returns the receipts of the batches that the slot has applied.
	Receipts func() Receipts
	// Confirm fails unless the caller is still the slot's latest owner.
	Confirm func(context.Context) error
	Logger  hclog.Logger
}

// Slot delivers one slot's part of the output, for one owner. It works on one batch at a time, and is safe for concurrent
// use.
//
// The slot's progress in a target is the last txid that it has delivered there. Its chain names the generation, because
// a txid commits only once in a generation.
type Slot struct {
	cfg   SlotConfig
	epoch batch.Epoch // the epoch with which the slot claims the targets: see ownerBits

	mu      sync.Mutex    // guards the fields below; held during I/O
	targets []*slotTarget // indexed like Plan.Sinks; each is nil until it is needed
	closed  bool
}

type slotTarget struct {
	target
	prepared  *sink.Output
	delivered batch.Txid  // the highest txid that the target is known to have held
	master    batch.Epoch // the last master that is known to have claimed the same destination
}

// ownerBits is the number of low bits of a target's epoch that hold the owner's epoch. The generation is in the bits
// above. Owners count from 1 again when the slots' topic is replaced, but the target's epoch still grows, because the
// generation exceeds the epoch of every earlier master of the sink.
const ownerBits = 28

// NewSlot returns a slot whose targets are not open yet.
func NewSlot(cfg SlotConfig) *Slot {
	epoch := batch.Epoch(cfg.Generation<<ownerBits) + cfg.Epoch
	return &Slot{cfg: cfg, epoch: epoch, targets: make([]*slotTarget, len(cfg.Plan.Sinks))}
}

// ErrFenced is wrapped by the errors of a Slot whose owner has a successor. The caller must give the slot up.
var ErrFenced = errors.New("the slot has a later owner")

// failure returns the error to report for a sink. A permanent error becomes transient if the slot has a later owner,
// because a fenced owner must not stop the pipeline.
func (s *Slot) failure(ctx context.Context, name string, err error) error {
	if batch.KindOf(err) != batch.Permanent {
		return sinkError(name, err)
	}
	switch doubt := s.cfg.Confirm(ctx); {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case doubt != nil: // include only the text of doubt, so that it cannot make the error permanent
		err = batch.NewError(batch.Transient, batch.CodeLockLost, "", fmt.Errorf("%w: %s", ErrFenced, doubt.Error()), "")
	case batch.CodeOf(err) == batch.CodeDeposed:
		err = batch.NewError(batch.Permanent, batch.CodeSinkAhead, "",
			fmt.Errorf("the target has a progress %s.slot-%d that another cluster has written", name, s.cfg.Slot),
			"if the pipeline has started over, delete the progress of all its slots there too, or give the sink another name")
	}
	return sinkError(name, err)
}

// claim returns the claimed target of a sink.
func (s *Slot) claim(ctx context.Context, i int) (*slotTarget, error) {
	if s.closed {
		return nil, errors.New("the slot is closed")
	}
	of := s.cfg.Plan.Sinks[i]
	if s.targets[i] == nil {
		opened, err := of.Division.Open(s.cfg.Slot, plan.Env{Logger: s.cfg.Logger.With("sink", of.Name)})
		if err != nil {
			return nil, err
		}
		s.targets[i] = &slotTarget{target: target{Sink: opened, name: of.Name}}
	}
	t := s.targets[i]
	if applied := s.cfg.Receipts().Of(of.Name); applied > t.delivered { // an earlier owner has delivered it
		t.claimed, t.delivered = false, applied
	}
	if t.claimed {
		return t, nil
	}
	t.prepared = nil
	if err := t.claim(ctx, s.epoch); err != nil {
		return nil, err
	}
	reached := reachedBy(t.progress, s.cfg.Generation)
	if reached < t.delivered {
		t.claimed = false
		return nil, missingOutput(s.cfg.Slot, t.delivered, reached)
	}
	t.delivered = reached
	return t, nil
}

// Claim ends the transactions that earlier owners have left open, for which readers may be waiting. A failure is only
// logged, because the next output claims the target again, and the master may be about to replace the generation.
func (s *Slot) Claim(ctx context.Context) {
	for _, i := range s.cfg.Plan.SlotSinks() {
		s.mu.Lock()
		_, err := s.claim(ctx, i)
		s.mu.Unlock()
		if err != nil && ctx.Err() == nil {
			s.cfg.Logger.Warn("the slot cannot claim a sink yet", "sink", s.cfg.Plan.Sinks[i].Name, "error", err)
		}
	}
}

// Offer has the targets prepare the slot's part of a job. pieces is indexed like Plan.Sinks, with nil for a sink
// without output. The pieces must stay readable until the batch is delivered or withdrawn. Offer returns the accepted
// output, encoded for the journal in the job's space. It also returns the refused rows, each with its position in its
// task's output.
func (s *Slot) Offer(ctx context.Context, j *compute.Job, pieces []Pieces) (_ *spill.Blocks, refused []txstate.Refusal, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := keptWriter{blocks: j.Space.NewBlocks()}
	for i := range pieces {
		if pieces[i] == nil {
			continue
		}
		name := s.cfg.Plan.Sinks[i].Name
		t, err := s.claim(ctx, i)
		if err == nil && t.master != j.Attempt.Epoch {
			err = s.checkMaster(ctx, i, claimedBy(j.Attempt.Epoch))
		}
		if err != nil {
			return nil, nil, s.failure(ctx, name, err)
		}
		t.master = j.Attempt.Epoch
		rows, err := s.screen(ctx, t, j, pieces[i])
		if err != nil {
			return nil, nil, s.failure(ctx, name, err)
		}
		refused = append(refused, rows...)
		if t.prepared == nil {
			continue
		}
		if err := kept.add(name, t.prepared); err != nil {
			return nil, nil, err
		}
	}
	kept.endBlock()
	return kept.blocks, refused, j.Space.Err()
}

// screen prepares the records that a target accepts, unless there are none, and returns the others.
func (s *Slot) screen(ctx context.Context, t *slotTarget, j *compute.Job, pieces Pieces) (refused []txstate.Refusal, _ error) {
	if t.delivered >= j.Txid {
		return nil, phrase.NewError(batch.Permanent, batch.CodeSinkAhead, "",
			fmt.Errorf("the target holds txid %d of slot %d, which the ledger has not committed", t.delivered, s.cfg.Slot),
			aheadRemedy(t.name))
	}
	whole := j.Space.Account()
	for {
		out, err := s.outputFor(t, sink.Output{Txid: j.Txid, Time: j.Time}, pieces.parts, &whole)
		if err != nil || out.Count == 0 {
			return refused, err
		}
		limit := 1
		if tolerant(s.cfg.Plan) {
			limit = max(firstSearch, len(refused))
		}
		found, err := s.prepareInRoom(ctx, t, out, limit)
		if err != nil || len(found) == 0 {
			return refused, err
		}
		if limit == 1 {
			return nil, refusedAt(out, found[0])
		}
		rows, err := pieces.refusals(found, t.name)
		if err != nil {
			return nil, err
		}
		refused = append(refused, rows...)
		pieces = pieces.without(found)
	}
}

// prepare prepares an output, unless the target refuses some of its records.
func (s *Slot) prepare(ctx context.Context, t *slotTarget, out *sink.Output, limit int) (found []sink.Refusal, err error) {
	out.Epoch, out.Chain = s.epoch, dividedChain(s.cfg.Generation)
	t.claimed = false                                                 // unless the calls succeed
	if t.progress.Chain != out.Chain && t.progress.Txid >= out.Txid { // the pipeline has started over
		if err := t.Forget(ctx); err != nil {
			return nil, err
		}
		t.progress = sink.Progress{Epoch: s.epoch}
	}
	if t.screens() {
		found, err = t.Sink.(sink.Screener).Screen(ctx, out, limit)
	} else {
		err = t.Prepare(ctx, out)
	}
	err = cmp.Or(out.Err(), err)
	t.claimed = err == nil
	if t.claimed && len(found) == 0 {
		t.prepared = out
	}
	return found, err
}

// refusedAt is the error for a refusal that stops the pipeline.
func refusedAt(out *sink.Output, r sink.Refusal) error {
	e := phrase.NewError(batch.Permanent, batch.CodeBadRecord, "", errors.New(r.Cause), compute.RemedyRefused)
	for p := range out.Pieces() {
		if r.Index >= 0 && r.Index < len(p.Records) {
			return e.At(p.Partition, p.Records[r.Index].Offset)
		}
		r.Index -= len(p.Records)
	}
	return e
}

// Withdraw drops what is prepared. If that fails, the next claim does it.
func (s *Slot) Withdraw(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range s.targets {
		if t == nil || t.prepared == nil {
			continue
		}
		t.prepared = nil
		if err := t.Abort(ctx); err != nil {
			s.cfg.Logger.Debug("an abort failed", "sink", t.name, "error", err)
			t.claimed = false
		}
	}
}

// Deliver makes the targets hold the output of a committed batch. kept is what Offer has returned for it, to any owner.
func (s *Slot) Deliver(ctx context.Context, txid batch.Txid, kept *spill.Blocks) error {
	names, err := keptSinks(kept)
	if err != nil || len(names) == 0 {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range names {
		i := slices.IndexFunc(s.cfg.Plan.Sinks, func(of *plan.Sink) bool { return of.Name == name && of.Division != nil })
		if i < 0 {
			return s.failure(ctx, name, phrase.NewError(batch.Permanent, batch.CodeSinkBehind, "",
				fmt.Errorf("%w txid %d, and the pipeline no longer has the sink, or slots cannot deliver to it", ErrUndelivered, txid),
				phrase.Of("put the sink back as it was, start the cluster, and stop it gracefully; to drop the output instead, "+
					"create a savepoint and restore it with %s", cmdline.Replace)))
		}
		if err := s.deliver(ctx, i, txid, keptOutput{name, kept}); err != nil {
			return s.failure(ctx, name, refusedLate(err, txid))
		}
	}
	return nil
}

// deliver commits the prepared output. If there is none or the commit fails, it sends the output from the journal,
// unless the target's progress shows that it already has the batch.
func (s *Slot) deliver(ctx context.Context, i int, txid batch.Txid, k keptOutput) error {
	if t := s.targets[i]; t != nil && t.prepared != nil {
		err := t.commit(ctx)
		if err == nil {
			return nil
		}
		s.cfg.Logger.Debug("a commit failed", "sink", t.name, "txid", uint64(txid), "error", err)
	}
	first, err := k.first()
	if err != nil {
		return err
	}
	t, err := s.claim(ctx, i)
	if err != nil || t.delivered >= txid {
		return err
	}
	if err := s.checkMaster(ctx, i, markedAt(txid)); err != nil {
		return err
	}
	s.cfg.Logger.Info("the slot delivers committed output from its journal", "sink", t.name, "txid", uint64(txid))
	var unlimited spill.Account // the batch has committed, so its output cannot be refused
	out, err := s.outputFor(t, sink.Output{Txid: txid, Time: first.time}, k.parts, &unlimited)
	if err != nil {
		return err
	}
	found, err := s.prepareInRoom(ctx, t, out, 1)
	switch {
	case err != nil:
		return err
	case len(found) > 0:
		return refusedAt(out, found[0])
	}
	return t.commit(ctx)
}

func (t *slotTarget) commit(ctx context.Context) error {
	out := t.prepared
	t.prepared, t.claimed = nil, false
	if err := t.Commit(ctx); err != nil {
		return err
	}
	t.claimed = true
	t.delivered = out.Txid
	t.progress = sink.Progress{Txid: out.Txid, Epoch: out.Epoch, Chain: out.Chain}
	return nil
}

// refusedLate gives a target's refusal of committed output its remedy.
func refusedLate(err error, txid batch.Txid) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Kind != batch.Permanent || e.Code != batch.CodeBadRecord && e.Code != batch.CodeBatchTooLarge {
		return err
	}
	late := *e
	late.Txid = txid
	late.Remedy = "the batch has committed, and the slot keeps its output: change the table or topic so that it accepts the " +
		"row, and start again"
	return &late
}

// closeLimit bounds Close, for which the slot's next owner may be waiting.
const closeLimit = time.Second

// Close drops what is prepared, and closes the targets. Later calls fail.
func (s *Slot) Close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeLimit)
	defer cancel()
	s.Withdraw(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, t := range s.targets {
		if t == nil {
			continue
		}
		t.prepared = nil
		if err := t.Close(ctx); err != nil {
			s.cfg.Logger.Warn("a sink didn't close cleanly", "sink", t.name, "error", err)
		}
	}
}
