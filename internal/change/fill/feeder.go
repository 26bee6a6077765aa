package fill

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/memsource"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// feeder runs records through a plan into a staged store, with one batch for each piece.
type feeder struct {
	env       *Env
	db        *pebblestate.DB
	x         *exec.Executor
	queues    []*queue   // indexed like the plan's sources
	last      batch.Txid // the txid of the last piece
	rejected  int64      // the number of rejected rows in all pieces
	meter     *meter     // counts the rows of the pieces that have been written; may be nil
	hasStored bool       // a commit has begun since the last load began

	// limit is the number of rows at which a piece ends. It is adjusted to the speed of the pieces whose txid is
	// greater than probed.
	limit  int
	probed batch.Txid

	pressed    func() bool // see exec.Limits.Pressed
	wasPressed bool        // memory has been short at the end of a piece

	// These describe the current piece.
	data []byte
	rows int
}

// newFeeder returns a feeder with an empty store. clocks is exec.Overrides.Clocks, and may change between runs.
func newFeeder(ctx context.Context, env *Env, p *plan.Plan, clocks map[string]int64) (*feeder, error) {
	db, err := env.Stage(ctx)
	if err != nil {
		return nil, err
	}
	return feederInto(ctx, env, db, p, clocks)
}

// feederInto is newFeeder for a staged store that may have rows. It takes the store over.
func feederInto(ctx context.Context, env *Env, db *pebblestate.DB, p *plan.Plan, clocks map[string]int64) (*feeder, error) {
	f := &feeder{env: env, db: db, data: []byte{}, limit: pieceRows}
	_, f.last = db.Ledger()
	parts := 0
	if gainsFromLoad(p) {
		parts = maxParts
	}
	byID := map[string]*queue{}
	for _, s := range p.Sources {
		byID[s.ID] = newQueue(s.ID, parts)
		f.queues = append(f.queues, byID[s.ID])
	}
	cfg := exec.Config{
		Plan: p, PlanSum: p.Sum(), Build: exec.Build(), DB: db, Shards: db.Shards(), Procs: env.procs(),
		Now:       time.Now, // clock: no result depends on it
		Hooks:     exec.Hooks{OnStore: f.storing, OnCommit: f.committed},
		Overrides: exec.Overrides{Sources: func(id string) (emitter.Emitter, error) { return byID[id], nil }, Clocks: clocks},
	}
	env.Memory.Bound(&cfg)
	f.pressed = cfg.Limits.Pressed
	f.x = exec.New(cfg)
	if _, err := f.x.Open(ctx); err != nil {
		return nil, errors.Join(err, f.close())
	}
	return f, nil
}

func (f *feeder) close() error { return errors.Join(f.x.Close(context.Background()), f.db.Close()) }

// One row can have any number of results, and progress is reported for whole pieces. So pieces begin small, and grow
// for as long as they take less than pieceTime.
const (
	probeRows = 1000
	pieceTime = 2 * time.Second
)

// probe resets the size of pieces to probeRows. It is called before rows of another kind, which may take much longer.
func (f *feeder) probe() { f.limit, f.probed = probeRows, f.last+1 }

// storing is called before each commit.
func (f *feeder) storing() (done func()) {
	f.hasStored = true
	return func() {}
}

// committed is called for each piece, in the goroutine of run.
func (f *feeder) committed(e *txstate.Entry) {
	f.rejected += e.Counts.Rejected
	f.meter.add(e.Counts.Read)
	if e.Txid > f.probed {
		fitting := e.Counts.Read * int64(pieceTime) / int64(max(e.Took.Process, time.Millisecond))
		f.limit = int(min(max(fitting, probeRows), pieceRows))
	}
}

// pressedShare divides the size of pieces once memory has been short. They do not grow again, because full pieces would
// cause the same shortage.
const pressedShare = 4

// isFull reports whether the current piece must end.
func (f *feeder) isFull() bool {
	share := 1
	if f.wasPressed {
		share = pressedShare
	}
	return f.rows >= f.limit || f.env.isFull(f.rows*share, len(f.data)*share)
}

// errFailed ends the reading of records after a piece has failed.
var errFailed = errors.New("an earlier piece has failed")

// run computes the records that read adds, in batches with the given timestamp. read calls mayCut wherever a piece may end.
// If always is set, there is a batch even without records.
func (f *feeder) run(ctx context.Context, at time.Time, always bool, read func(mayCut func() error) error) error {
	pieces := func(yield func(txstate.Entry, error) bool) {
		failed := false
		err := read(func() error {
			if f.isFull() && !failed {
				failed = !yield(f.cut(at), context.Cause(ctx))
			}
			if failed {
				return errFailed
			}
			return nil
		})
		if !failed && (err != nil || f.rows > 0 || always) {
			yield(f.cut(at), err)
		}
	}
	_, err := f.x.DriveWith(f.env.Yielder.pacing(ctx), pieces, exec.DriveOptions{Pending: piecesInFlight})
	f.data = []byte{}
	return err
}

// add adds a record to the current piece. Its value consists of head and body.
func (f *feeder) add(source int, key, head, body []byte) {
	start := len(f.data)
	f.data = append(append(append(f.data, key...), head...), body...)
	both := slices.Clip(f.data[start:])
	q := f.queues[source]
	q.open = append(q.open, batch.Record{Offset: q.end, Key: slices.Clip(both[:len(key)]), Value: both[len(key):]})
	q.end++
	f.rows++
	f.env.Yielder.row()
}

// nextEntry returns the entry of the next batch, without ranges.
func (f *feeder) nextEntry(at time.Time) txstate.Entry {
	return txstate.Entry{Txid: f.last + 1, Attempt: batch.Attempt{Epoch: f.x.Epoch(), N: 1}, Time: at}
}

// cut ends the current piece, and returns the entry of its batch.
func (f *feeder) cut(at time.Time) txstate.Entry {
	e := f.nextEntry(at)
	f.last = e.Txid
	for _, q := range f.queues {
		if len(q.open) == 0 {
			q.open = nil
			continue
		}
		r := q.cut()
		e.Ranges = append(e.Ranges, txstate.RangeEntry{Range: r})
		if r.Start == 0 {
			e.Joined = append(e.Joined, q.start)
		}
	}
	f.data = make([]byte, 0, len(f.data)+len(f.data)/8)
	f.rows = 0
	f.wasPressed = f.wasPressed || f.pressed != nil && f.pressed()
	return e
}

// ReadRecords passes the same records to yield each time it is called. A chunk is valid only during the call of yield.
type ReadRecords = func(ctx context.Context, yield func(*batch.Chunk) error) error

// queue is the emitter of one source of a feeder. It has the records of the pieces in flight.
type queue struct {
	emitter.Emitter // an emitter without records, which provides the other methods
	start           batch.Position

	fields []string       // see batch.Chunk
	open   []batch.Record // the records of the current piece
	end    int64          // the offset after those records

	mu     sync.Mutex
	pieces map[int64]ReadRecords // by their first offsets
}

// newQueue returns a queue with a partition for its pieces, and one for each part that a scan may have.
func newQueue(id string, parts int) *queue {
	empty := memsource.New(id)
	for part := range parts {
		empty.Part(batch.Partition{Source: id, Topic: id, Number: partitionOf(part)})
	}
	start := empty.Part(batch.Partition{Source: id, Topic: id}).Start
	return &queue{Emitter: empty.Open(), start: start, pieces: map[int64]ReadRecords{}}
}

// cut makes the records of the current piece readable, and returns their range.
func (q *queue) cut() batch.Range {
	piece := &batch.Chunk{Fields: q.fields, Records: q.open}
	q.open = make([]batch.Record, 0, len(q.open))
	return q.offer(piece.Records[0].Offset, q.end, func(_ context.Context, yield func(*batch.Chunk) error) error { return yield(piece) })
}

// offer makes the records between two offsets readable, and returns their range.
func (q *queue) offer(start, end int64, read ReadRecords) batch.Range {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pieces[start] = read
	return batch.Range{Partition: q.start.Partition, Start: start, End: end, LeaderEpoch: batch.NoEpoch}
}

// Read implements emitter.Emitter.
func (q *queue) Read(ctx context.Context, r batch.Range, yield func(*batch.Chunk) error) error {
	if r.Partition != q.start.Partition {
		return yield(recordOfPart(r.Number))
	}
	q.mu.Lock()
	read := q.pieces[r.Start]
	q.mu.Unlock()
	return read(ctx, yield)
}

// Ack implements emitter.Emitter.
func (q *queue) Ack(_ batch.Txid, ranges []batch.Range) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, r := range ranges {
		if r.Partition == q.start.Partition {
			delete(q.pieces, r.Start)
		}
	}
}
