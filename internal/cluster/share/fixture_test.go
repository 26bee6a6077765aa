package share

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

var errInjected = errors.New("injected failure")

// memoryJournal is a txstate.Journal without a lock.
type memoryJournal struct {
	txstate.Lock
	mu          sync.Mutex
	content     memoryView
	failReplace bool
	failAppend  int // counts down to the call of Append that fails; 0 if none does
	imageReads  int
}

type memoryView struct {
	j      *memoryJournal
	head   txstate.JournalHead
	image  [][]byte
	writes [][]byte
	ends   []int64 // the offset after each write
}

func (j *memoryJournal) Name() string                { return "the journal" }
func (j *memoryJournal) Close(context.Context) error { return nil }
func (j *memoryJournal) Fence(context.Context) error { return nil }

func (j *memoryJournal) Read(_ context.Context, f func(txstate.JournalView) error) error {
	j.mu.Lock()
	v := j.content
	j.mu.Unlock()
	v.j = j
	return f(v)
}

func (j *memoryJournal) Append(_ context.Context, after, to txstate.Mark, record []byte) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.failAppend > 0 {
		j.failAppend--
		if j.failAppend == 0 {
			return errInjected
		}
	}
	c := &j.content
	if c.head.End != after {
		return fmt.Errorf("the journal ends at %v, not %v", c.head.End, after)
	}
	c.head.End, c.writes, c.ends = to, append(c.writes, record), append(c.ends, to.Offset)
	return nil
}

func (j *memoryJournal) Replace(_ context.Context, at txstate.Mark, records iter.Seq2[[]byte, error]) error {
	var image [][]byte
	var size int64
	for record, err := range records {
		if err != nil {
			return err
		}
		if j.failReplace {
			return errInjected
		}
		image, size = append(image, record), size+int64(len(record))
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	c := &j.content
	n, _ := slices.BinarySearch(c.ends, at.Offset+1)
	c.image, c.writes, c.ends, c.head.Image, c.head.ImageBytes = image, c.writes[n:], c.ends[n:], at.Offset, size
	if at.Offset > c.head.End.Offset {
		c.head.End = at
	}
	return nil
}

func (v memoryView) Head() txstate.JournalHead { return v.head }

func (v memoryView) Image() iter.Seq2[[]byte, error] {
	v.j.imageReads++
	return records(v.image)
}

func (v memoryView) Writes(after int64) iter.Seq2[[]byte, error] {
	n, _ := slices.BinarySearch(v.ends, after+1)
	return records(v.writes[n:])
}

func records(all [][]byte) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for _, record := range all {
			if !yield(record, nil) {
				return
			}
		}
	}
}

const (
	testSlots  = 3
	testShards = 8
	// slotWithParts ends a part after about three writes.
	slotWithParts = 1
)

// The first byte of a key stands for its window. The home of a row of "nodes" is not the shard of its key.
var testHomes = map[string]func([]byte) int{
	"counts": func(key []byte) int { return state.ShardOf(key, testShards) },
	"nodes":  func(key []byte) int { return state.ShardOf(key[:min(2, len(key))], testShards) },
}

// rows is the oracle: values by state and key.
type rows map[string]map[string]string

func (r rows) clone() rows {
	c := rows{}
	for name, m := range r {
		c[name] = maps.Clone(m)
	}
	return c
}

// cluster is a master's store and its slots, driven by a test.
type cluster struct {
	fabric.Fabric
	t        *testing.T
	rand     *rand.Rand
	master   *pebblestate.DB
	seeder   *Seeder
	journals [testSlots]*memoryJournal
	disks    [testSlots]*vfs.MemFS
	shares   [testSlots]*Share
	want     rows
	last     protocol.Ref // committed
	attempts uint32

	beforeServe func(ctx context.Context, slot int, q request) // may be nil
}

func storeOn(fs vfs.FS, dir string) pebblestate.Options {
	return pebblestate.Options{
		FS: fs, Dir: dir, Pipeline: "p", Shards: testShards, CreateIfMissing: true, MemTableBytes: 256 << 10,
	}
}

// newCluster returns a whole store and empty slots.
func newCluster(t *testing.T, seed uint64) *cluster {
	c := &cluster{t: t, rand: rand.New(rand.NewPCG(seed, 1)), want: rows{"counts": {}, "nodes": {}, "local": {}}}
	c.seeder = NewSeeder(testHomes)
	o := storeOn(vfs.NewMem(), "/master")
	home := func(name string, key []byte) int {
		if testHomes[name] == nil {
			return UnknownHome
		}
		return testHomes[name](key)
	}
	o.Remote = NewRemote(testSlots, home, c.askSlot)
	var err error
	c.master, err = pebblestate.Open(t.Context(), o)
	c.must(err)
	for slot := range testSlots {
		c.journals[slot], c.disks[slot] = new(memoryJournal), vfs.NewCrashableMem()
		c.open(slot)
	}
	t.Cleanup(func() {
		for _, s := range c.shares {
			c.must(s.Close())
		}
		c.seeder.Close()
		c.must(c.master.Close())
	})
	return c
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) Slot(slot int) (txstate.Journal, error) { return c.journals[slot], nil }

func (c *cluster) config(slot int) Config {
	o := storeOn(c.disks[slot], "/slot")
	o.Shards = 0 // a worker does not know it
	cfg := Config{Slot: slot, Slots: testSlots, Journal: c.journals[slot], Store: o, compactBytes: 1}
	if slot == slotWithParts {
		cfg.partBytes = 150
	}
	return cfg
}

func (c *cluster) open(slot int) Restored {
	c.t.Helper()
	s, restored, err := Open(c.t.Context(), c.config(slot))
	c.must(err)
	c.shares[slot] = s
	return restored
}

// restart reopens a slot on a disk, and applies what has committed.
func (c *cluster) restart(slot int, disk *vfs.MemFS) {
	c.t.Helper()
	c.must(c.shares[slot].Close())
	c.disks[slot] = disk
	for _, ref := range c.open(slot).Pending {
		if ref.Txid <= c.last.Txid {
			c.must(c.shares[slot].Apply(c.t.Context(), ref))
		}
	}
}

func (c *cluster) crashed(slot int) *vfs.MemFS {
	rng := rand.New(rand.NewPCG(c.rand.Uint64(), 2))
	return c.disks[slot].CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rng})
}

func (c *cluster) ask(ctx context.Context, request []byte) ([]byte, error) {
	return c.seeder.Serve(ctx, c.master, request)
}

func (c *cluster) askSlot(ctx context.Context, slot int, request []byte) ([]byte, error) {
	if c.beforeServe != nil {
		q, err := decodeRequest(request)
		if err != nil {
			return nil, err
		}
		c.beforeServe(ctx, slot, q)
	}
	return c.shares[slot].Serve(ctx, request)
}

func placement(generation uint64, seeded bool) pebblestate.Placement {
	states := []string{"nodes", "counts"}
	return pebblestate.Placement{Generation: generation, Slots: testSlots, States: states, Seeded: seeded}
}

func (c *cluster) seed(generation uint64) {
	c.t.Helper()
	c.must(c.master.Place(c.t.Context(), placement(generation, false)))
	for _, s := range c.shares {
		c.must(s.Seed(c.t.Context(), generation, c.last.Txid, c.ask))
	}
	c.must(c.master.Place(c.t.Context(), placement(generation, true)))
}

// attempt is a batch that may or may not commit.
type attempt struct {
	ref   protocol.Ref
	sets  []*state.WriteSet
	after rows
}

// draw makes an attempt of the next batch, with about n writes to each state and values of about size bytes.
func (c *cluster) draw(n, size int) attempt {
	c.attempts++
	a := attempt{protocol.Ref{Txid: c.last.Txid + 1, Attempt: batch.Attempt{Epoch: 1, N: c.attempts}}, nil, c.want.clone()}
	for _, name := range slices.Sorted(maps.Keys(a.after)) {
		set, m := &state.WriteSet{State: name, Shards: make([][]state.Write, testShards)}, a.after[name]
		if window := string(rune('a' + c.rand.IntN(40))); window <= "d" && name != "nodes" { // see OfSlot
			set.DropWindows = [][]byte{[]byte(window)}
			maps.DeleteFunc(m, func(key, _ string) bool { return strings.HasPrefix(key, window) })
		}
		keys := map[string]bool{}
		for range n {
			keys[fmt.Sprintf("%c%d", 'a'+c.rand.IntN(4), c.rand.IntN(5*n))] = true
		}
		for _, key := range slices.Sorted(maps.Keys(keys)) {
			w := state.Write{Op: state.Delete, Key: []byte(key)}
			delete(m, key)
			if c.rand.IntN(4) > 0 {
				w.Op, w.Value = state.Set, bytes.Repeat([]byte{byte(c.rand.Uint32())}, c.rand.IntN(2*size))
				m[key] = string(w.Value)
			}
			shard := &set.Shards[state.ShardOf(w.Key, testShards)]
			*shard = append(*shard, w)
		}
		a.sets = append(a.sets, set)
	}
	return a
}

// setsOf returns the write sets of one slot.
func (a attempt) setsOf(slot int) (sets []*state.WriteSet) {
	for _, set := range a.sets {
		if home := testHomes[set.State]; home != nil {
			part := &state.WriteSet{State: set.State, DropWindows: set.DropWindows}
			for _, writes := range set.Shards {
				elsewhere := func(w state.Write) bool { return home(w.Key)%testSlots != slot }
				part.Shards = append(part.Shards, slices.DeleteFunc(slices.Clone(writes), elsewhere))
			}
			sets = append(sets, part)
		}
	}
	return sets
}

func (c *cluster) prepare(a attempt, slot int) {
	c.t.Helper()
	// The slot may not have heard of the last commit.
	known := c.last.Txid - min(c.last.Txid, batch.Txid(c.rand.IntN(2)))
	c.must(c.shares[slot].Append(c.t.Context(), a.ref, known, a.setsOf(slot), nil, ""))
}

func (c *cluster) commit(a attempt) {
	c.t.Helper()
	entry := txstate.Entry{Txid: a.ref.Txid, Attempt: a.ref.Attempt}
	c.must(c.master.Commit(c.t.Context(), []pebblestate.Commit{{Entry: entry, Sets: a.sets, Keep: true}}))
	c.last, c.want = a.ref, a.after
}

// run takes an attempt through all slots.
func (c *cluster) run(a attempt) {
	c.t.Helper()
	for slot := range testSlots {
		c.prepare(a, slot)
	}
	c.commit(a)
	for _, s := range c.shares {
		c.must(s.Apply(c.t.Context(), a.ref))
	}
}

func (c *cluster) snapshot(db *pebblestate.DB) *pebblestate.Snapshot {
	snap, err := db.Snapshot()
	c.must(err)
	return snap
}

// check compares every kind of read with the oracle, and closes the snapshot.
func (c *cluster) check(snap *pebblestate.Snapshot, want rows) {
	c.t.Helper()
	defer snap.Close()
	ctx := c.t.Context()
	for name, m := range want {
		keys := slices.Sorted(maps.Keys(m))
		scanned := func(what string, all iter.Seq2[pebblestate.Row, error], wanted func(string) bool) {
			var got []string
			for row, err := range all {
				c.must(err)
				got = append(got, string(row.Key))
				if string(row.Value) != m[string(row.Key)] {
					c.t.Fatalf("%s of %s: key %s has a wrong value", what, name, row.Key)
				}
			}
			want := slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return !wanted(k) })
			if !slices.Equal(got, want) {
				c.t.Fatalf("%s of %s at txid %d: %.200s, want %.200s", what, name, snap.Txid(), fmt.Sprint(got), fmt.Sprint(want))
			}
		}
		scanned("scan", snap.Scan(ctx, name, nil, nil), func(string) bool { return true })
		scanned("range", snap.Scan(ctx, name, []byte("b1"), []byte("c3")),
			func(k string) bool { return k >= "b1" && k < "c3" })
		scanned("shard", snap.ScanShard(ctx, name, 2, nil, nil),
			func(k string) bool { return state.ShardOf([]byte(k), testShards) == 2 })
		for i := range 12 {
			key := fmt.Sprintf("%c%d", 'a'+i%4, i)
			value, ok, err := snap.Get(ctx, name, []byte(key))
			if want, exists := m[key]; err != nil || ok != exists || string(value) != want {
				c.t.Fatalf("key %s of %s: %q, %v, %v; want %q, %v", key, name, value, ok, err, want, exists)
			}
		}
		if last, err := snap.LastKey(ctx, name); err != nil || string(last) != slices.Max(append(keys, "")) {
			c.t.Fatalf("the last key of %s: %q, %v", name, last, err)
		}
		if size, err := snap.Size(ctx, name); err != nil || size.Keys != int64(len(m)) {
			c.t.Fatalf("the size of %s: %+v, %v; want %d keys", name, size, err, len(m))
		}
		if _, err := snap.DiskBytes(ctx, name); err != nil {
			c.t.Fatalf("the disk space of %s: %v", name, err)
		}
	}
}
