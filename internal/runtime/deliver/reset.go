package deliver

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/outbox"
	"github.com/tridentd/tridentd/sink"
)

// A reset writes the progress that the store has for a sink to its destination. The store's own progress and digests
// stay, so replays need to know nothing of it. A destination first forgets its progress, and gets the new one together
// with its last rows. A run therefore refuses it after an interruption, and the reset can be repeated.

// ResetOptions configures Reset.
type ResetOptions struct {
	Sinks []string
	// Delete and NoDelete decide about the rows that a sink which upserts has and the store does not. If neither is set,
	// such rows are an error.
	Delete, NoDelete bool
	// Time is the timestamp of the records that have none.
	Time time.Time
	// Record is called before any progress or output changes.
	Record func() error
}

// Reset makes destinations continue from the store of a stopped pipeline, which has all rows. It fills the sinks that
// upsert, and returns those of them in which it has not looked for rows to delete. It claims no other sink.
func Reset(ctx context.Context, cfg Config, expected *Expected, o ResetOptions) (unsearched []string, err error) {
	for _, s := range cfg.Plan.Sinks {
		if !slices.Contains(o.Sinks, s.Name) {
			cfg.Without = append(cfg.Without, s.Name)
		}
	}
	r := &resetter{Targets: New(cfg), ResetOptions: o, expected: expected}
	defer func() { err = errors.Join(err, r.Close(ctx)) }()
	if err := r.claim(ctx); err != nil {
		return nil, err
	}
	if err := r.findExtraRows(ctx); err != nil {
		return nil, err
	}
	if err := o.Record(); err != nil {
		return nil, err
	}
	if err := r.write(ctx); err != nil {
		return nil, err
	}
	return r.unsearched, r.saveNotes(ctx)
}

// resetter is a reset in progress.
type resetter struct {
	*Targets
	ResetOptions
	expected   *Expected
	resets     []*sinkReset
	unsearched []string
}

// sinkReset is the output that resets one sink.
type sinkReset struct {
	delivery
	of      *plan.Sink
	marks   outbox.Marks
	upserts bool
	// replacer is set if the rows replace all those of a table or a hash.
	replacer sinkport.Replacer
}

// claim takes the sinks over, and sets r.resets.
func (r *resetter) claim(ctx context.Context) error {
	highest, err := r.openSinks(ctx)
	if err != nil {
		return err
	}
	r.epoch = max(highest, r.expected.snap.Epoch) + 1
	if err := r.store().Store().Claim(ctx, r.epoch); err != nil {
		return err
	}
	for i, t := range r.sinks {
		if !slices.Contains(r.Sinks, t.name) {
			continue
		}
		if err := r.restoreNote(ctx, t, false); err != nil {
			return err
		}
		if err := t.claim(ctx, r.epoch); err != nil {
			return err
		}
		s, err := r.resetOf(ctx, i)
		if err != nil {
			return t.blame(err)
		}
		r.resets = append(r.resets, s)
	}
	return nil
}

func (r *resetter) resetOf(ctx context.Context, i int) (_ *sinkReset, err error) {
	t := r.sinks[i]
	waiting, err := outbox.Summarize(ctx, r.store(), t.name)
	if err != nil {
		return nil, err
	}
	if err := waiting.CheckLayout(r.paceOf(i).Layout); err != nil {
		return nil, err
	}
	given := r.expected.given[i]
	out := &sink.Output{Txid: given.Txid, Epoch: r.epoch, Chain: given.Chain, Time: r.Time}
	s := &sinkReset{delivery: delivery{target: t, out: out}, of: r.cfg.Plan.Sinks[i], marks: r.expected.marks[i]}
	s.upserts = r.cfg.Plan.SinkTraits[t.name].Rows != ""
	switch {
	case t.repeats(): // its destination must not take the rows for a repetition of the last batch
		out.Chain += uint64(r.epoch)
	case !s.upserts && r.expected.isRecorded(t.name, t.progress): // it must not get that batch twice
		out.Txid = t.progress.Txid
		out.Chain = t.progress.Chain
	}
	if s.upserts {
		s.out, err = withRecords(*out, r.writtenRows(ctx, s.of), refillBytes, nil)
	}
	return s, err
}

// findExtraRows prepares the deletion of the rows that the store does not have, and fails if that lacks consent.
func (r *resetter) findExtraRows(ctx context.Context) error {
	again := cmdline.ResetSink(r.Sinks[0]).For(r.Sinks[1:]...)
	keep := again.With(cmdline.KeepExtra).Run()
	var found []string
	for _, s := range r.resets {
		if !s.upserts {
			continue
		}
		extra, err := r.extraRowsOf(ctx, s)
		switch {
		case err != nil:
			return phrase.Errorf("%w; to write the sink's rows without deleting others, %s", s.blame(err), keep)
		case extra == nil:
			r.unsearched = append(r.unsearched, s.name)
		case extra.count > 0:
			found = append(found, extra.String())
		}
	}
	if found == nil || r.Delete {
		return nil
	}
	return phrase.NewError(batch.Permanent, batch.CodeSinkDiffers, "reset", errors.New(strings.Join(found, "; ")),
		phrase.Of("if they are out of date, %s; if they come from elsewhere or must stay, %s",
			again.With(cmdline.DeleteExtra).Run(), keep))
}

// extraRowsOf makes s delete the rows that the store does not have, and returns them. It returns nil if s deletes none.
func (r *resetter) extraRowsOf(ctx context.Context, s *sinkReset) (*ExtraRows, error) {
	table, isTable := sinkport.As[sinkport.Replacer](s.Sink)
	log, isLog := sinkport.As[sinkport.KeyScanner](s.Sink)
	if r.NoDelete || !isTable && !isLog {
		return nil, nil
	}
	if shared, err := r.isShared(ctx, s); err != nil || shared {
		return nil, err
	}
	if isTable {
		s.replacer = table
		return r.extraRowsIn(ctx, table, s.name, s.out)
	}
	earliest, err := r.earliestOpenBound(ctx, s.name)
	if err != nil {
		return nil, err
	}
	stale, err := staleKeys(ctx, log, s.out, keysBefore(r.cfg.Plan.SinkWindows[s.name].Column, earliest))
	if err != nil {
		return nil, err
	}
	extra := newExtraRows(r.cfg.Plan, s.name)
	for _, key := range stale {
		extra.add(key.Key)
	}
	s.out, err = afterTombstones(stale, s.out)
	return extra, err
}

// isShared reports whether a deletion in the destination of s could remove rows of another sink.
func (r *resetter) isShared(ctx context.Context, s *sinkReset) (bool, error) {
	others := slices.Clone(r.cfg.Plan.Sinks)
	for _, omitted := range r.cfg.Plan.Following.OmittedSinks {
		others = append(others, &omitted)
	}
	for _, other := range others {
		if other == s.of {
			continue
		}
		opened, err := other.Open(plan.Env{Logger: r.cfg.Logger.With("sink", other.Name)})
		if err != nil {
			return false, err
		}
		shared, err := r.shareRows(ctx, s.Sink, &target{Sink: opened, name: other.Name})
		if err := errors.Join(err, opened.Close(ctx)); err != nil || shared {
			return shared, err
		}
	}
	return false, nil
}

// shareRows reports whether a claimed sink and an unclaimed one share a topic, a table or a foreign key.
func (r *resetter) shareRows(ctx context.Context, s sink.Sink, other *target) (bool, error) {
	if producer, ok := sinkport.As[sinkport.Producer](s); ok {
		sibling, ok := sinkport.As[sinkport.Producer](other.Sink)
		return ok && producer.Topics().MayShareKeys(sibling.Topics()), nil
	}
	table, isTable := sinkport.As[sinkport.Locator](s)
	joiner, joins := sinkport.As[sinkport.Joiner](s)
	if !isTable || !joins {
		return false, nil
	}
	if err := r.locate(ctx, other, []string{table.Address()}); err != nil {
		return false, err
	}
	return joiner.Relation(other.Sink) != sinkport.Unrelated, nil
}

// write gives the destinations their rows and their progress.
func (r *resetter) write(ctx context.Context) error {
	var together []delivery
	for _, s := range r.resets {
		err := r.deliverWaiting(ctx, s)
		if err == nil {
			err = r.forget(ctx, s)
		}
		switch {
		case err != nil:
		case s.replacer != nil:
			err = r.replace(ctx, s.replacer, s.delivery)
		case s.out.Count == 0 && (s.out.Txid == 0 || s.repeats()):
		case s.out.Stream != nil && !sink.Streams(s.Sink):
			err = r.rewriteInPieces(ctx, s.delivery, r.expected.snap.Txid+1)
		default:
			together = append(together, s.delivery)
		}
		if err != nil {
			return s.blame(err)
		}
	}
	return r.rewrite(ctx, together...)
}

// waitingRoom is the memory in which a reset delivers the rows of an outbox.
const waitingRoom = 16 << 20

// unfinished returns a chain that no run accepts, for a destination that a reset has yet to finish.
func unfinished(chain uint64) uint64 { return chain + 1 }

// deliverWaiting empties the outbox of a sink. It delivers all rows, except those that the destination is known to have.
func (r *resetter) deliverWaiting(ctx context.Context, s *sinkReset) error {
	box := outbox.Open(s.name, r.cfg.DB)
	has := s.marks.Expected(s.progress)
	if s.progress.Txid != has.Txid || s.progress.Chain != has.Chain && s.progress.Chain != unfinished(has.Chain) {
		has = s.marks.Oldest()
	}
	// This comes first, because Forget erases the evidence of which rows the destination has.
	if err := box.Trim(ctx, has.Txid); err != nil {
		return err
	}
	waiting, err := box.Waiting(ctx)
	if err != nil || waiting.IsEmpty() {
		return err
	}
	if err := s.Forget(ctx); err != nil {
		return err
	}
	out := box.Output(ctx, waiting)
	out.Chain = unfinished(out.Chain)
	out.Stream.Room = waitingRoom
	if err := s.release(ctx, out, r.epoch); err != nil {
		return err
	}
	return box.Trim(ctx, out.Txid)
}

// forget clears the progress of a sink, and that of the slots which deliver it.
func (r *resetter) forget(ctx context.Context, s *sinkReset) error {
	if err := s.Forget(ctx); err != nil || !s.of.BySlots || r.cfg.Plan.Cluster == nil {
		return err
	}
	for slot := range r.cfg.Plan.Cluster.Slots {
		opened, err := s.of.Division.Open(slot, plan.Env{Logger: r.cfg.Logger.With("sink", s.name)})
		if err != nil {
			return err
		}
		if err := errors.Join(forgetSlot(ctx, opened), opened.Close(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// forgetSlot keeps the slot's epoch, which that of the next generation exceeds.
func forgetSlot(ctx context.Context, s sink.Sink) error {
	p, err := s.Progress(ctx)
	if err != nil || p.Epoch == 0 {
		return err
	}
	if _, err := s.Claim(ctx, p.Epoch); err != nil {
		return err
	}
	return s.Forget(ctx)
}
