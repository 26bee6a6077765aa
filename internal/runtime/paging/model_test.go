package paging

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// memStore is one shard in memory. It reads rows, and collects the writes of a batch.
type memStore struct {
	rows      map[string][]byte
	committed bool
	keys      []string // those with deltas
	writes    map[string][]byte
	timer     int64
	scans     int
	failAfter int // if positive, the number of the read that fails
}

var errInjected = errors.New("injected")

func (m *memStore) read() error {
	m.failAfter--
	if m.failAfter == 0 {
		return errInjected
	}
	return nil
}

func (m *memStore) Get(_ context.Context, key []byte) ([]byte, bool, error) {
	row, ok := m.rows[string(key)]
	return row, ok, m.read()
}

func (m *memStore) Scan(_ context.Context, from, to []byte) Rows {
	m.scans++
	return func(yield func(pebblestate.Row, error) bool) {
		for _, key := range slices.Sorted(maps.Keys(m.rows)) {
			if key >= string(from) && key < string(to) && !yield(pebblestate.Row{Key: []byte(key), Value: m.rows[key]}, m.read()) {
				return
			}
		}
	}
}

func (m *memStore) IsCommitted() bool { return m.committed }

func (m *memStore) EachKey(f func(key []byte)) error {
	for _, key := range m.keys {
		f([]byte(key))
	}
	return nil
}

func (m *memStore) Put(key, row []byte) error {
	if _, ok := m.writes[string(key)]; ok {
		return fmt.Errorf("row %x is written twice", key)
	}
	m.writes[string(key)] = row
	return nil
}

func (m *memStore) MoveTimer(_ []byte, was, now int64) {
	if was != m.timer {
		panic(fmt.Sprintf("the timer moves from %d, but was at %d", was, m.timer))
	}
	m.timer = now
}

// after returns the rows that the batch leaves.
func (m *memStore) after() map[string][]byte {
	rows := maps.Clone(m.rows)
	for key, row := range m.writes {
		rows[key] = row
		if row == nil {
			delete(rows, key)
		}
	}
	return rows
}

// plain is the value of a key and its timer.
type plain struct {
	val  string
	wake int64
}

func (p plain) row() []byte { return append(enc.AppendVarint(nil, p.wake), p.val...) }

func plainOf(row []byte) plain {
	r := enc.NewReader(row)
	return plain{wake: r.Varint(), val: string(r.Rest())}
}

// operator returns what a batch leaves for a key. old is nil if the key is new.
type operator func(key string, old *plain) (_ plain, keep bool)

// shardVersion is a shard after a batch, both as it is stored and as plain rows.
type shardVersion struct {
	rows  map[string][]byte
	timer int64
	model map[string]plain
}

func emptyShard() shardVersion {
	return shardVersion{rows: map[string][]byte{}, timer: plan.NoWake, model: map[string]plain{}}
}

// job is a batch with its input.
type job struct {
	Batch
	keys    []string // sorted
	operate operator
}

// run computes a batch as the executor does. It fails if the operator would get other keys or values than with plain rows.
func (j *job) run(ctx context.Context, st *State, from shardVersion, store *memStore) (shardVersion, error) {
	store.rows = from.rows
	store.timer = from.timer
	store.keys = j.keys
	store.writes = map[string][]byte{}
	var s Shard
	defer s.Close()
	if err := s.Begin(ctx, j.Batch, st, 0, store); err != nil {
		return from, err
	}
	called := slices.Clone(j.keys)
	for key, p := range from.model {
		if p.wake != plan.NoWake && p.wake <= j.Now {
			called = append(called, key)
		}
	}
	slices.Sort(called)
	called = slices.Compact(called)
	model := maps.Clone(from.model)
	for len(called) > 0 || s.Peek() != nil {
		var e *Entry
		if next := s.Peek(); next != nil && (len(called) == 0 || string(next.Key) <= called[0]) {
			e = s.Next()
		}
		var err error
		if e != nil && (len(called) == 0 || string(e.Key) != called[0]) {
			err = keep(&s, store, e)
		} else {
			err = j.call(&s, store, called[0], e, model)
			called = called[1:]
		}
		if err != nil {
			return from, err
		}
	}
	if err := s.Save(ctx); err != nil {
		return from, err
	}
	return shardVersion{store.after(), store.timer, model}, nil
}

func keep(s *Shard, store *memStore, e *Entry) error {
	isKept, err := s.Keep(e)
	if !isKept {
		s.CountRow(e.Key, 1)
		store.writes[string(e.Key)] = plain{string(e.Value), e.Wake}.row()
	}
	return err
}

func (j *job) call(s *Shard, store *memStore, key string, e *Entry, model map[string]plain) error {
	var old *plain
	row, hasRow := store.rows[key]
	switch {
	case e != nil:
		old = &plain{string(e.Value), e.Wake}
	case hasRow && s.MayHaveRows():
		old = new(plainOf(row))
	}
	if want, exists := model[key]; exists != (old != nil) || exists && want != *old {
		return fmt.Errorf("key %s has the value %v, want %v", key, old, want)
	}
	now, exists := j.operate(key, old)
	model[key] = now
	if !exists {
		delete(model, key)
	}
	if e != nil && exists && now == *old {
		return keep(s, store, e)
	}
	if e != nil {
		s.Remove(e)
	}
	if hasRow {
		s.CountRow([]byte(key), -1)
		store.writes[key] = nil
	}
	if !exists {
		return nil
	}
	isPaged, err := s.Add([]byte(key), []byte(now.val), now.wake)
	if !isPaged {
		s.CountRow([]byte(key), 1)
		store.writes[key] = now.row()
	}
	return err
}

// check compares what is stored with the plain rows, and returns the head.
func (v *shardVersion) check(ctx context.Context) (head, error) {
	stored := map[string]plain{}
	var rows []string
	for key, row := range v.rows {
		if !index.IsPageKey([]byte(key)) {
			stored[key] = plainOf(row)
			rows = append(rows, key)
		}
	}
	timer := int64(plan.NoWake)
	add := func(p *storedPage) error {
		for i, e := range p.entries {
			if !isLive(p.live, i) {
				continue
			}
			if timer == plan.NoWake || e.Wake < timer {
				timer = e.Wake
			}
			if _, ok := stored[string(e.Key)]; ok {
				return fmt.Errorf("key %s is stored twice", e.Key)
			}
			if !e.isPlaceholder() {
				stored[string(e.Key)] = plain{string(e.Value), e.Wake}
			}
		}
		return nil
	}
	key := headKey(0)
	h, err := scanPages(key, (&memStore{rows: v.rows}).Scan(ctx, key, enc.PrefixEnd(key)), add)
	rows = slices.DeleteFunc(rows, func(key string) bool { return h.uncounted != nil && key >= string(h.uncounted) })
	tail, tailErr := decodeEntries(nil, key, h.tail)
	switch err = errors.Join(err, tailErr, add(&storedPage{entries: tail, live: allLive(len(tail))})); {
	case err != nil:
		return h, err
	case !maps.Equal(stored, v.model):
		return h, fmt.Errorf("the shard holds %v, want %v", stored, v.model)
	case timer != v.timer:
		return h, fmt.Errorf("the timer is at %d, want %d", v.timer, timer)
	case h.rows != int64(len(rows)):
		return h, fmt.Errorf("the head counts %d of %d rows", h.rows, len(rows))
	case len(stored) == 0 && timer == plan.NoWake && h.uncounted == nil && len(v.rows) > 0:
		return h, fmt.Errorf("an empty shard has %d rows", len(v.rows))
	}
	return h, nil
}

// randomOperator deletes, changes and keeps keys. Some of its values are too large for pages, or have no timer.
func randomOperator(seed uint64, now int64, withRows bool) operator {
	return func(key string, old *plain) (plain, bool) {
		rng := rand.New(rand.NewPCG(seed, xxhash.Sum64String(key)))
		p := plain{fmt.Sprintf("%s@%d;", key, rng.IntN(1000)), now + 1 + rng.Int64N(60)}
		switch n := rng.IntN(20); {
		case n < 5 && old != nil && (old.wake > now || old.wake == plan.NoWake):
			return *old, true
		case n < 8 || old != nil && old.wake <= now && n < 17:
			return plain{}, false
		case n == 8:
			p.wake += 1000
		case n == 9:
			p.val = ""
		case n == 10 && withRows:
			p.wake = plan.NoWake
		case n == 11 && withRows:
			p.val += strings.Repeat("large", 250)
		}
		return p, true
	}
}

// history is a shard with its committed version, and the batches in flight.
type history struct {
	t     *testing.T
	rng   *rand.Rand
	sizes Sizes
	state *State

	epoch    batch.Epoch
	withRows bool
	txid     batch.Txid     // of the first version
	versions []shardVersion // the first has committed
	jobs     []job          // the batch that follows each version
	now      int64          // the clock of the first version
	seen     map[string]int // how often each event has happened
}

func (h *history) restart() {
	h.abandon(0)
	h.epoch++
	limit := []int64{0, 0, 0, 30 * entryCost, 4 * entryCost, NoIndex}[h.rng.IntN(6)]
	h.state = NewState(Config{IndexBytes: limit, RecentBytes: 1 << (4 * h.rng.IntN(6)), Sizes: h.sizes}, 1, &state.Schema{}, false, 1)
}

func (h *history) abandon(keep int) {
	h.versions = h.versions[:keep+1]
	h.jobs = h.jobs[:keep]
}

func (h *history) commit() {
	h.txid++
	h.now = h.jobs[0].Now
	h.versions = h.versions[1:]
	h.jobs = h.jobs[1:]
}

func (h *history) newJob() job {
	j := job{Batch: Batch{Txid: h.txid + batch.Txid(len(h.versions)), Epoch: h.epoch, Now: h.now}}
	if len(h.jobs) > 0 {
		j.Now = h.jobs[len(h.jobs)-1].Now
	}
	j.Now += []int64{0, 0, 1, 1, 2, 5, 5, 20, 2000}[h.rng.IntN(9)]
	j.Erases = h.rng.IntN(20) == 0
	for range []int{0, 1, 3, 10, 150}[h.rng.IntN(5)] {
		j.keys = append(j.keys, fmt.Sprintf("k%03d", h.rng.IntN(300)))
	}
	slices.Sort(j.keys)
	j.keys = slices.Compact(j.keys)
	j.operate = randomOperator(h.rng.Uint64(), j.Now, h.withRows)
	return j
}

// compute runs a job after the version with the given index. It returns false if a read has failed.
func (h *history) compute(j job, after int) (shardVersion, bool) {
	j.Committed = h.txid
	store := &memStore{committed: after == 0}
	if h.rng.IntN(10) == 0 {
		store.failAfter = 1 + h.rng.IntN(10)
	}
	if h.rng.IntN(4) == 0 {
		j.Space = spilltest.Space(h.t, 1<<10)
	}
	v, err := j.run(h.t.Context(), h.state, h.versions[after], store)
	if errors.Is(err, errInjected) {
		h.seen["failure"]++
		return v, false
	}
	if err != nil {
		h.t.Fatalf("txid %d: %v", j.Txid, err)
	}
	stored, err := v.check(h.t.Context())
	if err != nil {
		h.t.Fatalf("after txid %d: %v", j.Txid, err)
	}
	if j.Erases && len(j.keys) > 0 {
		h.checkErased(v)
	}
	for event, happened := range map[string]bool{
		"spill": j.Space.Written() > 0, "pages": stored.pages > 2, "rows and pages": stored.rows > 0 && stored.pages > 0,
		"empty": len(v.rows) == 0, "partial count": len(stored.uncounted) > 0,
	} {
		if happened {
			h.seen[event]++
		}
	}
	return v, true
}

func (h *history) checkErased(v shardVersion) {
	h.seen["erasure"]++
	for key := range v.rows {
		if len(key) == pageKeyBytes && key[pageKeyBytes-1] == maskSuffix && index.IsPageKey([]byte(key)) {
			mask, _ := decodeMask(nil, v.rows[key])
			entries, _ := decodeEntries(nil, nil, v.rows[key[:pageKeyBytes-1]+"\x01"])
			for i, e := range entries {
				if !isLive(mask, i) && slices.Contains(h.lastKeys(), string(e.Key)) {
					h.t.Fatalf("an earlier value of %s is still stored", e.Key)
				}
			}
		}
	}
}

func (h *history) lastKeys() []string { return h.jobs[len(h.jobs)-1].keys }

func (h *history) add() {
	j := h.newJob()
	h.jobs = append(h.jobs, j)
	v, ok := h.compute(j, len(h.jobs)-1)
	if !ok {
		h.jobs = h.jobs[:len(h.jobs)-1]
		return
	}
	h.versions = append(h.versions, v)
}

// repeat computes a batch in flight again, while the later ones keep their writes.
func (h *history) repeat() {
	i := h.rng.IntN(len(h.jobs))
	all := h.jobs
	h.jobs = all[:i+1]
	v, ok := h.compute(all[i], i)
	h.jobs = all
	if ok && !maps.EqualFunc(v.rows, h.versions[i+1].rows, bytes.Equal) {
		h.t.Fatalf("computed twice, txid %d writes different rows", all[i].Txid)
	}
	h.seen["repetition"]++
}

// migrate rewrites all values and deletes some keys, without telling the index.
func (h *history) migrate() {
	h.abandon(0)
	v := &h.versions[0]
	old := &memStore{rows: v.rows}
	v.rows = map[string][]byte{}
	digit := fmt.Sprint(h.rng.IntN(10))
	isDeleted := func(key string) bool { return strings.HasSuffix(key, digit) }
	convert := func(key, val []byte) ([]byte, error) {
		if isDeleted(string(key)) {
			return nil, plan.ErrRowDeleted
		}
		return append([]byte("+"), val...), nil
	}
	for key, row := range old.rows {
		var err error
		if index.IsPageKey([]byte(key)) {
			v.rows[key], err = Rewrite(h.t.Context(), &state.Schema{}, old.Get, []byte(key), row, convert)
		} else if !isDeleted(key) {
			p := plainOf(row)
			v.rows[key] = plain{"+" + p.val, p.wake}.row()
		}
		if err != nil {
			h.t.Fatal(err)
		}
	}
	for key, p := range v.model {
		v.model[key] = plain{"+" + p.val, p.wake}
		if !isDeleted(key) {
			continue
		}
		delete(v.model, key)
		for _, row := range v.rows {
			if bytes.Contains(row, []byte(key)) {
				h.t.Fatalf("the deleted key %s is still stored", key)
			}
		}
	}
	h.seen["migration"]++
}

func (h *history) step() {
	switch n := h.rng.IntN(100); {
	case n < 2:
		h.restart()
	case n < 3:
		h.migrate()
	case n < 8:
		h.abandon(h.rng.IntN(len(h.jobs) + 1))
	case n < 20 && len(h.jobs) > 0:
		h.repeat()
	case len(h.jobs) == 4 || n < 45 && len(h.jobs) > 0:
		h.commit()
	default:
		h.add()
	}
}

func TestPagesEqualPlainRows(t *testing.T) {
	seen := map[string]int{}
	for _, seed := range testenv.Seeds(t, 40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(uint64(seed), 1))
			h := &history{t: t, rng: rng, seen: seen, withRows: seed%2 == 0, versions: []shardVersion{emptyShard()}}
			h.sizes = Sizes{
				Page: 64 << rng.IntN(6), Tail: 1 << rng.IntN(9), Chunk: 16 << rng.IntN(8), Evicted: 1 + rng.IntN(20),
				Counted: 1 + rng.IntN(20), DroppedHashBits: []int{0, 24, 29, 32}[rng.IntN(4)],
			}
			h.restart()
			for range 400 {
				h.step()
			}
		})
	}
	for _, event := range []string{"failure", "spill", "pages", "rows and pages", "empty", "erasure", "repetition", "migration", "partial count"} {
		if seen[event] == 0 {
			t.Errorf("no seed has had the event %q", event)
		}
	}
}
