package inbox

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Config configures an Inbox.
type Config struct {
	receiver.Env
	Server receiver.Server
	// Sources are those of that server. There may be none.
	Sources []*plan.Received
	// DB returns the store, which may be reopened at any time.
	DB func() *pebblestate.DB
	// Buffer limits the bytes of the transactions that wait in memory for a batch. Zero means 32 MiB.
	Buffer int64
	// MaxRecords returns the number of records at which a batch should be able to end. It must not block. If it is nil,
	// any number will do.
	MaxRecords func() int64
	// Spill is the memory budget of batches, of which a comparison takes a small part. Zero means no limit.
	Spill int64
	// Essential names the sources without which no batch may run. Their suspension blocks the batches.
	Essential []string
	// Wake is called when Choose or Err may have a new result, or when the store needs to be reopened. It must not
	// block.
	Wake func()
	// Awaited is called when a reader on a standby begins to wait for the next batch. It must not block.
	Awaited func()

	// staged names the sources whose tables a fill has just copied: see Staged.Finish.
	staged []string
}

const (
	defaultBuffer = 32 << 20
	// segmentBytes is the size at which a segment is closed.
	segmentBytes = 256 << 10
	// maxAheadBytes is the most that is collected for one write ahead of a batch.
	maxAheadBytes = 4 << 20
)

// Inbox is the log of one server's transactions during one run.
type Inbox struct {
	cfg      Config
	name     string
	receiver receiver.Receiver
	lanes    []*lane // indexed like Config.Sources
	byPart   map[batch.Partition]*lane

	stop     context.CancelFunc
	stopped  chan struct{}
	requests chan *request
	// resyncDue signals that a table may need a resync.
	resyncDue chan struct{}
	marks     marks

	// open has the latest records of the current transaction. Only the receiver's writing goroutine uses it.
	open draft
	// background receives the result of the last write that Append has started. It is nil once that result has been
	// read. Only the receiver's writing goroutine uses it.
	background chan error
	// writing is held during a write of the note. It is taken before mu.
	writing sync.Mutex

	mu sync.Mutex // guards the fields below, and those of the lanes that change; a leaf
	// pending has the closed segments that no committed batch has read. The log continues with tail, and then with
	// open.
	pending []*closed
	// tail has whole transactions. If it has any, the last of them ends at the latest checkpoint.
	tail draft
	// These count the segments of the whole log: all that are closed, those up to the last that ends at a checkpoint,
	// and those up to the last that ends at a consistent one.
	segments, whole, consistent uint64

	position     uint64 // of the latest checkpoint
	inconsistent bool   // records follow the last consistent checkpoint
	bytes        int64  // of pending
	aheadBytes   int64  // of the segments in memory that no batch can read yet, and no write has taken
	note         note   // as the store has it
	durable      uint64 // the position of the last checkpoint that the store has
	durableAt    uint64 // the number of segments up to it
	room         chan struct{}
	failure      error // why the receiver does not receive at present
	fatal        chan struct{}

	applied       uint64  // see appliedPosition
	streaming     bool    // the current run of the receiver has reached a consistent checkpoint
	resync        *resync // nil unless one is running
	resyncFailure error   // of the last resync
	tables        lifecycle.Tables
}

// lane tracks the records of one table in the log.
type lane struct {
	*lifecycle.Table
	source *plan.Received
	// These are the table's end offsets at the last consistent checkpoint, and after the last closed segment.
	consistent, end int64
}

// closed is a finished segment that no committed batch has read yet.
type closed struct {
	segment // without the records
	number  uint64
	size    int64
	first   time.Time // see draft
	data    []byte    // nil once the store has it
}

// Open continues the log that the store has, at the given positions of the sources. It writes to the store, and does
// not start the receiver.
func Open(ctx context.Context, cfg Config, saved []txstate.SavedPosition) (*Inbox, error) {
	cfg.Buffer = cmp.Or(cfg.Buffer, defaultBuffer)
	marks := make(marks, 1)
	cfg.Marked = marks.put
	in := &Inbox{
		cfg: cfg, name: cfg.Server.Name(), receiver: cfg.Server.NewReceiver(cfg.Env, plan.TablesOf(cfg.Sources)),
		byPart: map[batch.Partition]*lane{}, room: make(chan struct{}, 1), fatal: make(chan struct{}),
		requests: make(chan *request), resyncDue: make(chan struct{}, 1), marks: marks,
	}
	in.open.tables, in.tail.tables = make([]draftPart, len(cfg.Sources)), make([]draftPart, len(cfg.Sources))
	for _, s := range cfg.Sources {
		t := &lifecycle.Table{Name: s.Table.Source, Essential: slices.Contains(cfg.Essential, s.Table.Source), Unread: s.Table.Unread}
		l := &lane{Table: t, source: s}
		in.tables.All = append(in.tables.All, t)
		in.lanes = append(in.lanes, l)
		in.byPart[s.Partition()] = l
	}
	for _, at := range saved {
		if l := in.byPart[at.Partition]; l != nil {
			l.Committed = at.Next
			l.consistent = at.Next
			l.Whole = at.Next
			l.end = at.Next
		}
	}
	snap, err := cfg.DB().Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	incomplete, err := in.recover(ctx, snap)
	if err != nil {
		return nil, err
	}
	if err := in.declare(ctx, snap); err != nil {
		return nil, err
	}
	in.note.Position, in.note.Segments = in.position, in.whole
	write := pebblestate.Input{Log: in.name, Note: in.note.encode(), Discard: incomplete, DiscardFrom: in.whole}
	return in, pebblestate.WriteInput(ctx, cfg.DB(), write)
}

// recover finds the pending segments and the last checkpoint. It drops the segments of an incomplete transaction, and
// reports whether there were any.
func (in *Inbox) recover(ctx context.Context, snap *pebblestate.Snapshot) (incomplete bool, _ error) {
	notes, err := readNotes(ctx, snap)
	if err != nil {
		return false, err
	}
	read, err := pebblestate.InputRead(ctx, snap, in.name)
	if err != nil {
		return false, err
	}
	in.note = notes[in.name]
	in.segments = read
	in.whole = read
	in.consistent = read
	in.position = in.note.Position
	for number := max(read, 1) - 1; ctx.Err() == nil; number++ {
		data, ok, err := storedSegment(snap, in.name, number)
		if err != nil {
			return false, err
		}
		if !ok {
			break
		}
		s, err := decodeSegment(data)
		if err != nil {
			return false, corrupt(in.name, fmt.Errorf("segment %d: %w", number, err))
		}
		if s.ending != withinTransaction && number >= in.note.Segments {
			in.position = s.position
		}
		if number >= read {
			in.push(s, int64(len(data)))
		}
	}
	incomplete = in.dropIncomplete()
	if in.whole < in.note.Segments && ctx.Err() == nil {
		return false, corrupt(in.name, fmt.Errorf("segment %d is missing", in.whole))
	}
	in.inconsistent = in.whole > in.consistent
	in.durable, in.durableAt = in.position, in.whole
	return incomplete, ctx.Err()
}

// declare finds the tables that need a load, because they are new or their columns are.
func (in *Inbox) declare(ctx context.Context, snap *pebblestate.Snapshot) error {
	tables := map[string]declared{}
	for _, l := range in.lanes {
		table := l.source.Table
		unloaded, _, err := replica.Unloaded(ctx, snap.Get, l.source)
		if err != nil {
			return err
		}
		if l.Stored, err = replica.SuspensionOf(ctx, snap.Get, l.source); err != nil {
			return err
		}
		was := in.note.Tables[table.Source]
		// A migration can empty a table whose pending records are only changes, without a load. That is the case after
		// a fill has copied the table.
		emptied := len(unloaded) > 0 && (l.Committed > was.Since || l.ContinuesFrom(was.Since))
		// The user may have asked for the copy to get past a pending record on which a batch fails.
		superseded := slices.Contains(in.note.Load, table.Source) && l.end > l.Committed
		l.Since = was.Since
		isWhole := len(unloaded) == 0 && l.Logged() == nil
		narrowed := was.narrowsTo(l.source) && isWhole && !slices.Contains(in.cfg.staged, table.Source)
		if !was.suits(l.source) && !narrowed || emptied || superseded {
			l.Since = l.end
		}
		is := declarationOf(l.source, l.Since)
		switch {
		case was.needsCheck(l.source):
			is.CheckedAt = in.whole + 1 // the first batch that reads a new segment has the whole copy
		case l.Committed <= was.Since:
			is.CheckedAt = was.CheckedAt
		}
		tables[table.Source] = is
	}
	in.note.Tables = tables
	return nil
}

// layoutOf returns a text that changes whenever a source's table must be copied again for its declaration.
func layoutOf(s *plan.Received) string {
	return fmt.Sprintf("%q %q %q %s", s.Table.Name, s.Table.Columns, s.Table.Key, s.Layout)
}

// push adds a closed segment to the log, without its records. The caller holds in.mu, unless the inbox is being opened.
func (in *Inbox) push(s segment, size int64) *closed {
	for i := range s.parts {
		p := &s.parts[i]
		if l := in.byPart[p.partition]; l != nil {
			l.end = max(l.end, p.end())
			l.findMarks(p)
		}
		p.records, p.columns = nil, nil
	}
	c := &closed{segment: s, number: in.segments, size: size}
	in.pending = append(in.pending, c)
	in.segments++
	in.bytes += size
	if s.ending == withinTransaction {
		return c
	}
	in.whole = in.segments
	if s.ending == atConsistentCheckpoint {
		in.consistent = in.segments
	}
	for _, l := range in.lanes {
		l.EndTransaction(l.end)
		if s.ending == atConsistentCheckpoint {
			l.consistent = l.end
		}
	}
	return c
}

// dropIncomplete drops the closed segments of the current transaction, and reports whether the store has any of them.
// The caller holds in.mu, as for push.
func (in *Inbox) dropIncomplete() (stored bool) {
	for ; in.segments > in.whole; in.segments-- {
		last := len(in.pending) - 1
		in.bytes -= in.pending[last].size
		stored = stored || in.pending[last].data == nil
		in.pending[last] = nil
		in.pending = in.pending[:last]
	}
	for _, l := range in.lanes {
		l.end = l.Whole
		l.EndTransaction(l.Whole)
	}
	return stored
}

// Name returns the name of the server.
func (in *Inbox) Name() string { return in.name }

// Status describes the receiver.
func (in *Inbox) Status() receiver.Status { return in.receiver.Status() }

// Close stops the receiver. It returns when that has stopped or ctx is done.
func (in *Inbox) Close(ctx context.Context) error {
	if in.stop == nil {
		return nil
	}
	in.stop()
	select {
	case <-in.stopped:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
