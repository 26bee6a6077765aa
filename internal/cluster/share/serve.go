package share

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// pageBytes is the size of keys and values at which a page ends.
const pageBytes = 512 << 10

// pageTime ends a page of a dump that another process waits for. If the master does not answer a request in time, the
// seed fails, and the next attempt meets the same page. It is a variable for tests.
var pageTime = time.Second

// Serve answers a request of a Remote, as of exactly the txid that it names. It waits until that txid is applied. If
// the slot no longer has it, the error is transient.
func (s *Share) Serve(ctx context.Context, request []byte) ([]byte, error) {
	q, err := decodeRequest(request)
	if err != nil {
		return nil, err
	}
	if q.op == opPing {
		return nil, nil
	}
	snap, err := s.history.acquire(ctx, s.cfg.Slot, q.at)
	if err != nil {
		return nil, err
	}
	p, err := s.answer(ctx, snap, &q)
	keep := keepSuperseded
	if p.more || q.op == opHold {
		keep = keepPaged
	}
	s.history.release(snap, time.Now(), keep)
	if err != nil {
		return nil, err
	}
	return p.encode(), nil
}

func (s *Share) answer(ctx context.Context, snap *snapshot, q *request) (p page, err error) {
	var row pebblestate.Row
	var found bool
	switch q.op {
	case opGet:
		row.Value, found, err = snap.Get(ctx, q.state, q.key)
	case opLastKey:
		row.Key, err = snap.LastKey(ctx, q.state)
		found = row.Key != nil
	case opSize:
		p.size, err = snap.PartSize(ctx, q.state, s.cfg.Slots)
	case opDiskBytes:
		p.size.Bytes, err = snap.DiskBytes(ctx, q.state)
	case opScan:
		return scan(ctx, snap.Snapshot, q)
	case opDump:
		d := dump{snap: snap.Snapshot, shards: snap.shards, deadline: time.Now().Add(pageTime)}
		return d.page(ctx, q.cursor)
	case opHold:
	default:
		err = internalError("slot %d got a request of kind %d", s.cfg.Slot, q.op)
	}
	if found {
		p.rows = []pebblestate.Row{row}
	}
	return p, err
}

// scan returns the first page of the rows in a request's ranges.
func scan(ctx context.Context, snap *pebblestate.Snapshot, q *request) (p page, _ error) {
	size := 0
	for _, keys := range q.ranges {
		if err := ctx.Err(); err != nil {
			return page{}, err
		}
		for row, err := range rowsIn(ctx, snap, q, keys) {
			if err := cmp.Or(err, ctx.Err()); err != nil {
				return page{}, err
			}
			if len(p.rows) > 0 && (len(p.rows) >= q.limit || size >= pageBytes) {
				p.more, p.next = true, cursor{q.state, q.shard, row.Key}
				return p, nil
			}
			p.rows = append(p.rows, row)
			size += len(row.Key) + len(row.Value)
		}
	}
	return p, nil
}

// rowsIn iterates over one range of a request.
func rowsIn(
	ctx context.Context, snap *pebblestate.Snapshot, q *request, keys pebblestate.Range,
) iter.Seq2[pebblestate.Row, error] {
	switch {
	case q.access == pebblestate.Points:
		return func(yield func(pebblestate.Row, error) bool) {
			if value, found, err := snap.Get(ctx, q.state, keys.From); found || err != nil {
				yield(pebblestate.Row{Key: keys.From, Value: value}, err)
			}
		}
	case q.access == pebblestate.Backward:
		return scanBackward(snap, q.state, q.shard, keys)
	case q.shard != pebblestate.AllShards:
		return snap.ScanShard(ctx, q.state, q.shard, keys.From, keys.To)
	case inOneShardOfIndex(keys):
		return snap.ScanShard(ctx, q.state, state.ShardOf(keys.From, snap.Shards()), keys.From, keys.To)
	}
	return snap.Scan(ctx, q.state, keys.From, keys.To)
}

// scanBackward iterates over a range of an index in descending order.
func scanBackward(
	snap *pebblestate.Snapshot, name string, shard int, keys pebblestate.Range,
) iter.Seq2[pebblestate.Row, error] {
	return func(yield func(pebblestate.Row, error) bool) {
		index := snap.Cursor(name)
		defer index.Close() //nolint:errcheck // each seek has reported its error
		for to := keys.To; ; {
			key, value, err := index.SeekBefore(shard, to)
			if err != nil {
				yield(pebblestate.Row{}, err)
				return
			}
			if key == nil || bytes.Compare(key, keys.From) < 0 {
				return
			}
			to = bytes.Clone(key)
			if !yield(pebblestate.Row{Key: to, Value: bytes.Clone(value)}, nil) {
				return
			}
		}
	}
}

// dump reads the rows of a snapshot in the order of state, shard and key.
type dump struct {
	snap   *pebblestate.Snapshot
	shards int
	// states selects the states. If it is nil, all are read.
	states map[string]bool
	// deadline, if not zero, ends the page once it has passed and a row or a shard has been read.
	deadline time.Time
}

func (d dump) isLate() bool { return !d.deadline.IsZero() && time.Until(d.deadline) <= 0 }

// page returns the rows from a cursor on, up to the end of a state. The zero cursor is the first.
func (d dump) page(ctx context.Context, from cursor) (page, error) {
	names, err := statesOf(d.snap)
	if err != nil {
		return page{}, err
	}
	p := page{shards: d.shards}
	hasReadState := false
	first, _ := slices.BinarySearch(names, from.state)
	for _, name := range names[first:] {
		if d.states != nil && !d.states[name] {
			continue
		}
		if name != from.state {
			from = cursor{state: name}
		}
		if len(p.rows) > 0 || hasReadState && d.isLate() {
			p.more, p.next = true, from
			return p, nil
		}
		p.state = name
		if err := d.readState(ctx, &p, from); err != nil {
			return page{}, err
		}
		if p.more {
			return p, nil
		}
		hasReadState = true
	}
	return p, context.Cause(ctx)
}

// readState fills an empty page with the rows of one state, from a cursor on. It sets p.more if it ends before the
// state does.
func (d dump) readState(ctx context.Context, p *page, from cursor) error {
	shards, err := pebblestate.NewShardScanner(d.snap, from.state)
	if err != nil {
		return err
	}
	defer shards.Close()
	size := 0
	for first := from.shard; from.shard < d.shards; from.shard, from.key = from.shard+1, nil {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if from.shard > first && d.isLate() { // many shards with only deleted rows take long too
			p.more, p.next = true, from
			return nil
		}
		for row, err := range shards.Scan(from.shard, from.key) {
			if err != nil {
				return err
			}
			if size >= pageBytes || len(p.rows) > 0 && d.isLate() {
				p.more, p.next = true, cursor{from.state, from.shard, row.Key}
				return nil
			}
			p.rows = append(p.rows, row)
			size += len(row.Key) + len(row.Value)
		}
	}
	return nil
}
