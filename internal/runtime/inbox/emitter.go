package inbox

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
	"github.com/tridentd/tridentd/pebblestate"
)

// Snapshots returns a snapshot of the store that has the kept input, like pebblestate.DB.Snapshot.
type Snapshots = func() (*pebblestate.Snapshot, error)

// OpenForReading returns an emitter that can reread the recorded ranges of any source. For a source with a receiver or
// with posted records, the emitter reads from the store and never contacts a server.
func OpenForReading(s *plan.Source, env plan.Env, store Snapshots) (emitter.Emitter, error) {
	if s.Posted != nil {
		return &postsReader{source: s.ID, store: store}, nil
	}
	if s.Received == nil {
		return s.Open(env)
	}
	nothing := func(uint64, batch.Partition) ([]byte, bool) { return nil, false }
	return &reader{source: s.Received, store: store, inMemory: nothing}, nil
}

// reader is an emitter that only reads.
type reader struct {
	passive
	source   *plan.Received
	store    Snapshots
	inMemory func(segment uint64, of batch.Partition) (data []byte, lacks bool) // see Inbox.inMemory
}

func (r *reader) ID() string                    { return r.source.Table.Source }
func (r *reader) Partitions() []batch.Partition { return []batch.Partition{r.source.Partition()} }

// passive has the methods of an emitter that plans nothing itself. Inbox.Choose and Inbox.Ends serve all tables together.
type passive struct{}

func (passive) Discovered() []batch.Position  { return nil }
func (passive) Admit([]batch.Position)        {}
func (passive) Ready() <-chan struct{}        { return nil }
func (passive) Ack(batch.Txid, []batch.Range) {}
func (passive) Status() []emitter.Status      { return nil }
func (passive) Err() error                    { return nil }
func (passive) Close(context.Context) error   { return nil }

func (passive) Ends(context.Context) (map[batch.Partition]int64, error) {
	return map[batch.Partition]int64{}, nil
}

func (passive) Plan(batch.Partition, int64, emitter.Limit) (batch.Range, bool) {
	return batch.Range{}, false
}

func (r *reader) Open(_ context.Context, saved []batch.Position, _ bool) ([]batch.Position, error) {
	own := r.source.Partition()
	if slices.ContainsFunc(saved, func(at batch.Position) bool { return at.Partition == own }) {
		return nil, nil
	}
	return []batch.Position{{Partition: own, LeaderEpoch: batch.NoEpoch}}, nil
}

func unreplayable(r batch.Range, cause error) error {
	return batch.NewError(batch.Permanent, batch.CodeUnreplayable, "read", fmt.Errorf("[%d,%d) cannot be read again: %w", r.Start, r.End, cause),
		"start from a later txid; the input is kept as long as the ledger entries of its batches").At(r.Partition, r.Start)
}

// Emitter returns the emitter of one of the inbox's sources, or nil for another source.
func (in *Inbox) Emitter(source string) emitter.Emitter {
	table := slices.IndexFunc(in.lanes, func(l *lane) bool { return l.Name == source })
	if table < 0 {
		return nil
	}
	store := func() (*pebblestate.Snapshot, error) { return in.cfg.DB().Snapshot() }
	return &live{reader{source: in.lanes[table].source, store: store, inMemory: in.inMemory}, in, table}
}

// live is the emitter of a table during a run.
type live struct {
	reader
	in    *Inbox
	table int
}

func (e *live) Err() error { return e.in.Err() }

func (e *live) Status() []emitter.Status {
	in, blocked := e.in, e.in.receiver.Status().Blocked
	in.mu.Lock()
	defer in.mu.Unlock()
	l := in.lanes[e.table]
	s := emitter.Status{
		Partition: l.source.Partition(), Start: l.Committed, End: in.endOf(e.table), LogEnd: l.end + in.tail.tables[e.table].count,
		Err: in.failure,
	}
	if s.Err == nil && blocked != "" {
		s.Err = errors.New(blocked)
	}
	if s.Err == nil && in.tables.Blocks(l.Table) {
		s.Err = in.blockedError(l)
	}
	s.AtEnd = s.Err == nil && s.End == l.Committed && l.State().Load == lifecycle.Loaded
	oldest := in.tail.first
	// Of the segments of a large transaction, only the last has its time.
	if i := slices.IndexFunc(in.pending, func(c *closed) bool { return !c.first.IsZero() }); i >= 0 {
		oldest = in.pending[i].first
	}
	if s.End > l.Committed && !oldest.IsZero() {
		s.Oldest = oldest.UnixMilli()
	}
	return []emitter.Status{s}
}
