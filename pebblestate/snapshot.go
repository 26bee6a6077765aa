package pebblestate

import (
	"bytes"
	"cmp"
	"container/heap"
	"context"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/state"
)

// Snapshot is a view of the database as of one committed txid, unaffected by later commits. It is safe for concurrent
// use, and must be closed.
type Snapshot struct {
	db    *DB
	v     *version
	close sync.Once
	later *Snapshot // for a result of Retained, the snapshot that keeps it open
	holds slotHolds
}

// Row is one key of a state with its value, both encoded. The caller owns both.
type Row struct{ Key, Value []byte }

// Snapshot returns the database as the last commit left it.
func (db *DB) Snapshot() (*Snapshot, error) {
	v, err := db.acquire()
	if err != nil {
		return nil, err
	}
	return &Snapshot{db: db, v: v, holds: slotHolds{enabled: true}}, nil
}

// Txid is the last txid that the snapshot holds.
func (s *Snapshot) Txid() batch.Txid { return s.v.txid }

// Shards returns the number of slices of the key space.
func (s *Snapshot) Shards() int { return s.db.format.Shards }

// Close releases the snapshot.
func (s *Snapshot) Close() error {
	if s.later != nil {
		return s.later.Close()
	}
	s.close.Do(func() {
		s.holds.close()
		s.db.release(s.v)
	})
	return nil
}

// Schemas returns the schemas of all states, by name.
func (s *Snapshot) Schemas() ([]state.Schema, error) {
	schemas := make([]state.Schema, 0, len(s.v.states))
	for _, name := range slices.Sorted(maps.Keys(s.v.states)) {
		schemas = append(schemas, s.v.states[name].schema)
	}
	return schemas, nil
}

// Schema returns the schema of one state. ok is false if the snapshot has no such state.
func (s *Snapshot) Schema(name string) (_ state.Schema, ok bool) {
	t := s.v.states[name]
	if t == nil {
		return state.Schema{}, false
	}
	return t.schema, true
}

// Get returns the value of a key of a state, or ok = false. A state that doesn't exist is empty.
func (s *Snapshot) Get(ctx context.Context, name string, key []byte) (value []byte, ok bool, err error) {
	if r, at := s.remote(name); r != nil {
		return r.Get(ctx, at, name, key)
	}
	t := s.v.states[name]
	if t == nil {
		return nil, false, nil
	}
	if value, ok, err = s.db.get(s.v, t, state.ShardOf(key, s.db.format.Shards), key); ok && err == nil {
		value, err = s.db.whole(s.v, t, value)
	}
	return value, ok && err == nil, err
}

// Scan iterates over the rows of a state with from <= key < to, in key order across all shards. A nil bound means no
// limit.
func (s *Snapshot) Scan(ctx context.Context, name string, from, to []byte) iter.Seq2[Row, error] {
	return s.scan(ctx, name, from, to, false, nil)
}

// scan is Scan. If detached is set, it has no open iterator while it yields.
func (s *Snapshot) scan(ctx context.Context, name string, from, to []byte, detached bool, ahead *int) iter.Seq2[Row, error] {
	if r, at := s.remote(name); r != nil {
		return r.Scan(ctx, at, name, AllShards, from, to)
	}
	return func(yield func(Row, error) bool) {
		t := s.v.states[name]
		if t == nil {
			return
		}
		m := merge{ctx: ctx, db: s.db, snap: rowSnapshotOf(s.v), prefix: t.prefix, from: from, to: to, shards: s.db.format.Shards}
		m.held = new(int)
		m.rowsAhead = aheadMax
		m.bytesAhead = aheadBytes
		if ahead != nil {
			*ahead = 0
			m.held = ahead
		}
		m.reader, m.memory = quota.ReaderOf(ctx), quota.Open(ctx)
		defer m.memory.Release()
		if ahead != nil || m.reader != nil {
			m.rowsAhead, m.bytesAhead = aheadMax/4, aheadBytes/4
		}
		defer m.detach() //nolint:errcheck // the caller has stopped, or has received an error
		err := m.open()
		for err == nil && len(m.cursors) > 0 {
			var row Row
			if row, err = m.first(); err != nil {
				break
			}
			if row.Value, err = s.db.whole(s.v, t, row.Value); err == nil && detached {
				err = m.detach()
			}
			if err != nil {
				break
			}
			if !yield(row, nil) {
				return
			}
			m.advance()
		}
		if m.refused == nil {
			err = s.db.failedRead(cmp.Or(err, m.detach()))
		}
		if err != nil {
			yield(Row{}, err)
		}
	}
}

// ScanShard iterates over the rows of one shard of a state with from <= key < to, in key order. A nil bound means no
// limit.
func (s *Snapshot) ScanShard(ctx context.Context, name string, shard int, from, to []byte) iter.Seq2[Row, error] {
	if r, at := s.remote(name); r != nil {
		return r.Scan(ctx, at, name, shard, from, to)
	}
	return func(yield func(Row, error) bool) {
		t := s.v.states[name]
		if t == nil {
			return
		}
		prefix := appendShard(slices.Clone(t.prefix), shard)
		upper := enc.PrefixEnd(prefix)
		if to != nil {
			upper = append(slices.Clone(prefix), to...)
		}
		it, err := rowSnapshotOf(s.v).NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: append(slices.Clone(prefix), from...), UpperBound: upper})
		if err != nil {
			yield(Row{}, s.db.failedRead(err))
			return
		}
		defer func() { // yield panics when effort.Meter cancels a batch
			noteScan(s.db, t.prefix, it)
			_ = it.Close() // it only repeats it.Error
		}()
		for it.First(); it.Valid(); it.Next() {
			k := it.Key()[len(prefix):]
			buf := append(append(make([]byte, 0, len(k)+len(it.Value())), k...), it.Value()...)
			value, err := s.db.whole(s.v, t, buf[len(k):])
			if !yield(Row{Key: buf[:len(k):len(k)], Value: value}, err) || err != nil {
				return
			}
		}
		if err := s.db.failedRead(it.Error()); err != nil {
			yield(Row{}, err)
		}
	}
}

// merge merges the sorted shards of a state into one sorted sequence, using a single Pebble iterator. It fetches a few
// rows of each shard in advance, and doubles that number with each fetch. It also fetches the key of the following row,
// but not its value, so that a large value is not held before it is needed.
type merge struct {
	ctx      context.Context
	db       *DB
	snap     *pebble.Snapshot
	it       *pebble.Iterator // nil while it is detached
	prefix   []byte
	from, to []byte
	shards   int
	cursors  cursors
	key      []byte

	rowsAhead, bytesAhead int  // the limits of one fetch
	held                  *int // the bytes that the cursors hold
	widest                int  // the longest value that has been left out
	reader                *quota.Reader
	memory                quota.Account
	refused               error // the error of memory.Reserve, which is not a failure of the store
}

// cursor holds the next rows of a shard; it is never empty while it is in the heap.
type cursor struct {
	shard int
	ahead int   // rows to be fetched next
	rows  []Row // fetched and not yet yielded
	room  int   // the number of rows that the last fetch has allocated
	// more says that the last of rows has only its key. The next fetch begins there.
	more bool
}

const (
	aheadMin = 4
	aheadMax = 512
	// aheadBytes bounds what is fetched of one shard, so that a scan of large rows holds only a few megabytes.
	aheadBytes = 32 << 10
	// When readers are short of memory, these apply in place of aheadMax and aheadBytes.
	crowdedRows  = 6
	crowdedBytes = 512
	rowSize      = 48 // of a Row, without its key and value
)

type cursors []*cursor

func (c cursors) Len() int           { return len(c) }
func (c cursors) Less(i, j int) bool { return bytes.Compare(c[i].rows[0].Key, c[j].rows[0].Key) < 0 }
func (c cursors) Swap(i, j int)      { c[i], c[j] = c[j], c[i] }
func (c *cursors) Push(x any)        { *c = append(*c, x.(*cursor)) }
func (c *cursors) Pop() any {
	old := *c
	last := old[len(old)-1]
	*c = old[:len(old)-1]
	return last
}

// attach opens the iterator, unless it is open.
func (m *merge) attach() (err error) {
	if m.it == nil {
		m.it, err = m.snap.NewIterWithContext(m.ctx, &pebble.IterOptions{
			LowerBound: appendShard(slices.Clone(m.prefix), 0), UpperBound: enc.PrefixEnd(m.prefix),
		})
	}
	return err
}

// detach closes the iterator, if it is open.
func (m *merge) detach() error {
	it := m.it
	if it == nil {
		return nil
	}
	m.it = nil
	noteScan(m.db, m.prefix, it)
	return it.Close()
}

func (m *merge) open() error {
	for shard := 0; shard < m.shards; shard++ {
		if err := cmp.Or(m.ctx.Err(), m.attach()); err != nil {
			return err
		}
		c := &cursor{shard: shard, ahead: aheadMin}
		// The iterator may have arrived already, for example by passing empty shards. A seek would then only repeat its
		// work: load the same blocks, and step over the same deleted rows.
		first := m.at(shard, m.from)
		if !m.it.Valid() || bytes.Compare(m.it.Key(), first) < 0 {
			m.it.SeekGE(first)
		}
		if !m.it.Valid() {
			if err := m.it.Error(); err != nil {
				return err
			}
			break // no shard from here on has such a key
		}
		if at := m.shardOfIter(); at > shard && m.from == nil {
			shard, c.shard = at, at // the shards between are empty
		}
		if err := m.fetch(c); err != nil {
			return err
		}
		if len(c.rows) > 0 {
			m.cursors = append(m.cursors, c)
		}
	}
	heap.Init(&m.cursors)
	return nil
}

func (m *merge) at(shard int, key []byte) []byte {
	m.key = append(appendShard(append(m.key[:0], m.prefix...), shard), key...)
	return m.key
}

func (m *merge) shardOfIter() int {
	shard, _ := splitShard(m.it.Key()[len(m.prefix):])
	return shard
}

// fetch replaces the rows of a cursor by those from the iterator's position on. It may detach.
func (m *merge) fetch(c *cursor) error {
	rows, room := c.ahead, m.bytesAhead
	if m.reader.Crowded() {
		rows, room = min(rows, crowdedRows), crowdedBytes
	}
	due := c.more // the first row is needed now, however large it is
	*m.held += (rows + 1 - c.room) * rowSize
	*c = cursor{shard: c.shard, ahead: min(2*c.ahead, m.rowsAhead), rows: make([]Row, 0, rows+1), room: rows + 1}
	for ; m.it.Valid() && m.shardOfIter() == c.shard; m.it.Next() {
		key := m.it.Key()[len(m.prefix)+2:]
		if m.to != nil && bytes.Compare(key, m.to) >= 0 {
			break
		}
		value := m.it.Value()
		room -= len(key) + len(value)
		c.more = !due && (room < 0 || len(c.rows) == rows)
		due = false
		if c.more {
			m.widest = max(m.widest, len(value))
			value = nil
		}
		buf := append(append(make([]byte, 0, len(key)+len(value)), key...), value...)
		c.rows = append(c.rows, Row{Key: buf[:len(key):len(key)], Value: buf[len(key):]})
		*m.held += len(buf)
		if c.more {
			break
		}
	}
	if err := m.it.Error(); err != nil {
		return err
	}
	return m.reserve()
}

// reserve waits until the reader's budget covers the cursors, and the next value that has been left out.
func (m *merge) reserve() error {
	size := *m.held + m.widest
	if m.memory.TryReserve(size) {
		return nil
	}
	if err := m.detach(); err != nil {
		return err
	}
	m.refused = m.memory.Reserve(m.ctx, size, "the rows that it reads ahead")
	return m.refused
}

// first returns the first row of the first cursor.
func (m *merge) first() (Row, error) {
	c := m.cursors[0]
	if c.more && len(c.rows) == 1 {
		if err := cmp.Or(m.ctx.Err(), m.attach()); err != nil {
			return Row{}, err
		}
		*m.held -= len(c.rows[0].Key)
		m.it.SeekGE(m.at(c.shard, c.rows[0].Key))
		if err := m.fetch(c); err != nil {
			return Row{}, err
		}
	}
	return c.rows[0], nil
}

// advance drops the first row of the first cursor.
func (m *merge) advance() {
	c := m.cursors[0]
	*m.held -= len(c.rows[0].Key) + len(c.rows[0].Value)
	c.rows[0] = Row{}
	c.rows = c.rows[1:]
	if len(c.rows) > 0 {
		heap.Fix(&m.cursors, 0)
	} else {
		heap.Pop(&m.cursors)
	}
}

// StateDigest is the digest of all that a state holds.
type StateDigest struct {
	State  string
	Rows   int64
	Digest uint64
}

// StateDigests returns the digest of each state that has a row, by name. Equal digests mean equal keys and values,
// whatever the number of shards and however the values were written.
func (s *Snapshot) StateDigests(ctx context.Context) ([]StateDigest, error) {
	var all []StateDigest
	for _, name := range slices.Sorted(maps.Keys(s.v.states)) {
		d, err := s.StateDigest(ctx, name)
		if err != nil {
			return nil, err
		}
		if d.Rows > 0 {
			all = append(all, d)
		}
	}
	return all, nil
}

// StateDigest is StateDigests for one state.
func (s *Snapshot) StateDigest(ctx context.Context, name string) (StateDigest, error) {
	h := xxhash.New()
	d := StateDigest{State: name}
	var lead []byte
	for row, err := range s.Scan(ctx, name, nil, nil) {
		if err != nil {
			return d, err
		}
		lead = enc.AppendUvarint(enc.AppendUvarint(lead[:0], uint64(len(row.Key))), uint64(len(row.Value)))
		h.Write(lead)
		h.Write(row.Key)
		h.Write(row.Value)
		d.Rows++
	}
	d.Digest = h.Sum64()
	return d, nil
}

// Digest folds StateDigests into one.
func (s *Snapshot) Digest(ctx context.Context) (uint64, error) {
	all, err := s.StateDigests(ctx)
	if err != nil {
		return 0, err
	}
	var b []byte
	for _, d := range all {
		b = enc.AppendString(b, d.State)
		b = enc.AppendUvarint(b, uint64(d.Rows))
		b = enc.AppendUint64(b, d.Digest)
	}
	return xxhash.Sum64(b), nil
}

// StateDigests returns the digests of the states as the last commit left them.
func (db *DB) StateDigests(ctx context.Context) ([]StateDigest, error) {
	s, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer func() { _ = s.Close() }()
	return s.StateDigests(ctx)
}

// Digest returns the digest of all states as the last commit left them.
func (db *DB) Digest(ctx context.Context) (uint64, error) {
	s, err := db.Snapshot()
	if err != nil {
		return 0, err
	}
	defer func() { _ = s.Close() }()
	return s.Digest(ctx)
}

// Fingerprint returns a digest of all states, in the order in which their rows are stored. It is much faster than
// Digest, but is comparable only between databases with the same number of shards. It is never stored.
func (db *DB) Fingerprint(ctx context.Context) (uint64, error) {
	if p := db.Placement(); p.Seeded {
		return 0, p.refuse("read", "they cannot be compared in "+db.opts.Dir)
	}
	return db.localFingerprint(ctx)
}

func (db *DB) localFingerprint(ctx context.Context) (uint64, error) {
	v, err := db.acquire()
	if err != nil {
		return 0, err
	}
	defer db.release(v)
	h := xxhash.New()
	var row []byte
	for _, name := range slices.Sorted(maps.Keys(v.states)) {
		t := v.states[name]
		prefix := t.prefix
		it, err := rowSnapshotOf(v).NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: prefix, UpperBound: enc.PrefixEnd(prefix)})
		if err != nil {
			return 0, db.failedRead(err)
		}
		for it.First(); it.Valid() && ctx.Err() == nil; it.Next() {
			value, err := db.whole(v, t, it.Value())
			if err != nil {
				return 0, db.closed(it, err)
			}
			row = enc.AppendBytes(enc.AppendBytes(enc.AppendString(row[:0], name), it.Key()[len(prefix):]), value)
			h.Write(row)
		}
		if err := db.closed(it, ctx.Err()); err != nil {
			return 0, err
		}
	}
	return h.Sum64(), nil
}

// StoreOf returns the store of a snapshot.
func StoreOf(s *Snapshot) *DB { return s.db }
