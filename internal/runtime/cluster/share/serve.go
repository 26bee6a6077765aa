package share

import (
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/pebblestate"
)

const (
	// pageBytes is the size of keys and values at which a page ends.
	pageBytes = 512 << 10
	// pageWork is the size of the rows after which a page ends even if it has skipped most of them.
	pageWork = 16 << 20
)

// Serve answers a request of a Remote, as of exactly the txid that it names. It waits until that txid is applied. If
// the slot no longer has it, the error is transient.
func (s *Share) Serve(ctx context.Context, request []byte) ([]byte, error) {
	q, err := decodeRequest(request)
	if err != nil {
		return nil, err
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
		return dump{snap: snap.Snapshot, shards: snap.shards}.page(ctx, q.cursor)
	case opHold:
	default:
		err = internalError("slot %d got a request of kind %d", s.cfg.Slot, q.op)
	}
	if found {
		p.rows = []pebblestate.Row{row}
	}
	return p, err
}

func scan(ctx context.Context, snap *pebblestate.Snapshot, q *request) (p page, _ error) {
	rows := snap.Scan(ctx, q.state, q.key, q.to)
	if q.shard != pebblestate.AllShards {
		rows = snap.ScanShard(ctx, q.state, q.shard, q.key, q.to)
	}
	size := 0
	for row, err := range rows {
		if err != nil {
			return page{}, err
		}
		if len(p.rows) > 0 && (len(p.rows) >= q.limit || size >= pageBytes) {
			p.more, p.next = true, cursor{q.state, q.shard, row.Key}
			break
		}
		p.rows = append(p.rows, row)
		size = size + len(row.Key) + len(row.Value)
	}
	return p, nil
}

// dump reads the rows of a snapshot in the order of state, shard and key.
type dump struct {
	snap   *pebblestate.Snapshot
	shards int
	// wanted selects states and their rows. If it is nil, all are read.
	wanted map[string]func(key []byte) bool
}

// page returns the rows from a cursor on, up to the end of a state. The zero cursor is the first.
func (d dump) page(ctx context.Context, from cursor) (page, error) {
	names, err := statesOf(d.snap)
	if err != nil {
		return page{}, err
	}
	p, size, work := page{shards: d.shards}, 0, 0
	first, _ := slices.BinarySearch(names, from.state)
	for _, name := range names[first:] {
		wanted := d.wanted[name]
		if d.wanted != nil && wanted == nil {
			continue
		}
		if name != from.state {
			from = cursor{state: name}
		}
		if len(p.rows) > 0 {
			p.more, p.next = true, from
			return p, nil
		}
		for p.state = name; from.shard < d.shards; from.shard, from.key = from.shard+1, nil {
			for row, err := range d.snap.ScanShard(ctx, name, from.shard, from.key, nil) {
				if err != nil {
					return page{}, err
				}
				if size >= pageBytes || work >= pageWork {
					p.more, p.next = true, cursor{name, from.shard, row.Key}
					return p, nil
				}
				n := len(row.Key) + len(row.Value)
				work += n
				if wanted == nil || wanted(row.Key) {
					p.rows = append(p.rows, row)
					size += n
				}
			}
		}
	}
	return p, context.Cause(ctx)
}

// ServeSeed answers a request of Share.Seed from the master's store, which must be placed but not yet seeded.
func ServeSeed(
	ctx context.Context, db rowReader, homes map[string]func([]byte) int, request []byte,
) ([]byte, error) {
	q, err := decodeRequest(request)
	if err != nil {
		return nil, err
	}
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	placed := snap.Placement()
	if q.op != opSeed || placed.Seeded || placed.Generation != q.at.Generation || snap.Txid() != q.at.Txid {
		return nil, unavailable("the master is not seeding generation %d at txid %d", q.at.Generation, q.at.Txid)
	}
	d := dump{snap: snap, shards: db.Shards(), wanted: map[string]func([]byte) bool{}}
	for _, name := range placed.States {
		home := homes[name]
		if home == nil {
			return nil, internalError("state %s is placed, but its rows have no home", name)
		}
		d.wanted[name] = func(key []byte) bool { return home(key)%placed.Slots == q.slot }
	}
	p, err := d.page(ctx, q.cursor)
	if err != nil {
		return nil, err
	}
	return p.encode(), nil
}
