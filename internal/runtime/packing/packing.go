// Package packing packs the short-lived keys of a plan.Packable into runs (internal/op/README.md). A key with a row and
// a timer of its own costs the store four operations. A run holds all such keys that one batch leaves in one shard, and
// is written once and deleted once. The shard's directory lists its runs and has one timer for all of them.
//
// Invariant: a key has either a row or one live entry in a run (TestRunsChangeNoResult).
package packing

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

const never = math.MaxInt64

// These choose between layouts that give the same results (docs/adr/0046).
const (
	MinKeys      = 8       // the fewest keys in one batch and shard that are worth a run
	MaxValue     = 1 << 10 // the size in bytes of the largest value that is packed
	runLifetime  = 32      // keys are packed if they expire within about this many batches
	maxRunAge    = 40      // after this many batches in its shard, a run is unpacked into rows
	liveRunEntry = 1       // the bit of a hash that is cleared when the entry leaves its run
)

// Horizon returns the time up to which a key counts as short-lived: it is packed if its timer is not later. before and
// after are the clock at the start and the end of the batch, which shows how fast the clock advances.
func Horizon(legacy plan.Legacy, before, after int64) int64 {
	switch step := uint64(after - before); {
	case legacy.OneRowPerKey:
		return math.MinInt64
	case before == txstate.NoTime || step > uint64(never-max(after, 0))/runLifetime:
		return never
	default:
		return after + int64(step)*runLifetime
	}
}

// Prefix returns the common prefix of the keys of directories and runs. It has one column more than the state's own
// keys.
func Prefix(s *state.Schema) (prefix []byte) {
	for range s.Key {
		prefix = value.AppendKeyNull(prefix)
	}
	return value.AppendKeyString(prefix, "runs")
}

// DirectoryKeys returns the key of each shard's directory. It belongs to that shard, so that its timer wakes the shard.
func DirectoryKeys(s *state.Schema, shards int) [][]byte {
	keys, prefix := make([][]byte, shards), Prefix(s)
	for n, missing := uint64(0), shards; missing > 0; n++ {
		key := value.AppendKeyUint(slices.Clip(prefix), n)
		if shard := state.ShardOf(key, shards); keys[shard] == nil {
			keys[shard], missing = key, missing-1
		}
	}
	return keys
}

// run is an entry of a directory.
type run struct {
	id, age uint64
	wake    int64  // the earliest timer of its live entries
	hashes  []byte // the key hashes of its entries, in ascending order, 4 bytes each
}

// Key is a key in a run.
type Key struct {
	Key, Value []byte
	Wake       int64
	Aged       bool // the key's run was too old, so the key must not be packed again
	hash       uint32
}

func (k *Key) append(dst []byte) []byte {
	return enc.AppendBytes(enc.AppendBytes(enc.AppendVarint(dst, k.Wake), k.Key), k.Value)
}

func (k *Key) live() bool { return k.hash&liveRunEntry != 0 }

func runHash(key []byte) uint32 { return uint32(xxhash.Sum64(key)>>32) | liveRunEntry }

// Directory is the directory of one shard while a batch changes it.
type Directory struct {
	key   []byte
	found bool  // the directory exists in the store
	wake  int64 // its stored timer
	runs  []run

	Taken, Added []Key    // the keys that leave their runs, in key order, and those of the new run
	hashes       []uint32 // the hashes of the keys that have deltas
	buf          []byte
	addedBytes   int
}

// Getter reads a row of an operator's state.
type Getter func(ctx context.Context, key []byte) ([]byte, bool, error)

func corruptRun(key []byte, err error) error {
	return phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "operate",
		fmt.Errorf("the packed keys in row %x: %w", key, err), remedy.Restore)
}

// Load starts with the directory that has the given key.
func (d *Directory) Load(ctx context.Context, get Getter, key []byte) error {
	b, found, err := get(ctx, key)
	if err != nil {
		return err
	}
	d.key = key
	d.found = found
	d.runs = d.runs[:0]
	d.Taken = d.Taken[:0]
	d.Added = d.Added[:0]
	d.addedBytes = 0
	r := enc.NewReader(bytes.Clone(b)) // the hashes are changed in place
	for len(r.Rest()) > 0 && r.Err() == nil {
		d.runs = append(d.runs, run{id: r.Uvarint(), age: r.Uvarint(), wake: r.Varint(), hashes: r.Bytes()})
	}
	d.wake = d.firstWake()
	if r.Err() != nil {
		return corruptRun(key, r.Err())
	}
	return nil
}

func (d *Directory) firstWake() int64 {
	if len(d.runs) == 0 {
		return plan.NoWake
	}
	return slices.MinFunc(d.runs, func(a, b run) int { return cmp.Compare(a.wake, b.wake) }).wake
}

func (d *Directory) runKey(r *run) []byte { return value.AppendKeyUint(slices.Clip(d.key), r.id) }

// each calls f with the position and the content of each live entry of a run.
func (d *Directory) each(ctx context.Context, get Getter, r *run, f func(i int, p Key)) error {
	b, _, err := get(ctx, d.runKey(r))
	if err != nil {
		return err
	}
	return d.decode(r, b, func(i int, p Key) error {
		if p.live() {
			f(i, p)
		}
		return nil
	})
}

// decode calls f with each entry of the row of a run, live or not.
func (d *Directory) decode(r *run, row []byte, f func(i int, p Key) error) error {
	entries := enc.NewReader(row)
	for i := range len(r.hashes) / 4 {
		p := Key{Wake: entries.Varint(), Key: entries.Bytes(), Value: entries.Bytes(), hash: binary.LittleEndian.Uint32(r.hashes[4*i:])}
		if entries.Err() != nil {
			break
		}
		if err := f(i, p); err != nil {
			return err
		}
	}
	if err := entries.Done(); err != nil {
		return corruptRun(d.runKey(r), err)
	}
	return nil
}

// Note remembers the keys that have deltas, and returns their number.
func (d *Directory) Note(deltas *exchange.Shard) (keys int, err error) {
	var each func(key []byte)
	d.hashes = d.hashes[:0]
	if len(d.runs) > 0 {
		each = func(key []byte) { d.hashes = append(d.hashes, runHash(key)) }
	}
	_, keys, err = deltas.Count(each)
	slices.Sort(d.hashes)
	return keys, err
}

// Take moves keys from their runs to d.Taken if their timers are due, if they are too old, or if they may have deltas.
func (d *Directory) Take(ctx context.Context, get Getter, now int64) error {
	for i := range d.runs {
		r := &d.runs[i]
		r.age++
		aged := r.age > maxRunAge
		if !aged && r.wake > now && !d.touches(r) {
			continue
		}
		r.wake = plan.NoWake
		wanted := d.hashes
		err := d.each(ctx, get, r, func(i int, p Key) {
			for len(wanted) > 0 && wanted[0] < p.hash {
				wanted = wanted[1:]
			}
			p.Aged = aged
			if aged || p.Wake <= now || len(wanted) > 0 && wanted[0] == p.hash {
				d.Taken = append(d.Taken, p)
				r.hashes[4*i] &^= liveRunEntry
			} else if r.wake == plan.NoWake || p.Wake < r.wake {
				r.wake = p.Wake
			}
		})
		if err != nil {
			return err
		}
	}
	slices.SortFunc(d.Taken, func(a, b Key) int { return bytes.Compare(a.Key, b.Key) })
	return nil
}

// touches reports whether a live entry of r has one of d.hashes.
func (d *Directory) touches(r *run) bool {
	for have, wanted := r.hashes, d.hashes; len(have) >= 4 && len(wanted) > 0; {
		switch hash := binary.LittleEndian.Uint32(have); {
		case hash == wanted[0]:
			return true
		case hash < wanted[0]:
			have = have[4:]
		default:
			wanted = wanted[1:]
		}
	}
	return false
}

var newRun = spill.Content{Op: "process", What: "the short-lived keys that one batch adds to one shard", Remedy: spill.SmallerBatches}

// Add puts a key into the new run. A run is one value and cannot spill, so its memory is pinned in account.
func (d *Directory) Add(k Key, account *spill.Account) error {
	const copies, perKey = 3, 32 // Save encodes the run and clones it
	d.Added = append(d.Added, k)
	d.addedBytes += len(k.Key) + len(k.Value) + perKey
	return account.Pin(copies*d.addedBytes, &newRun)
}

// Save deletes the runs that have no live entry left, and writes the new run and the directory. put keeps
// its arguments, and a nil value is a deletion. Save returns the directory's timer before and after.
func (d *Directory) Save(put func(key, value []byte)) (was, now int64) {
	next := run{wake: never}
	d.runs = slices.DeleteFunc(d.runs, func(r run) bool {
		next.id = r.id + 1
		if r.wake == plan.NoWake {
			put(d.runKey(&r), nil)
		}
		return r.wake == plan.NoWake
	})
	if len(d.Added) > 0 {
		order := make([]uint64, len(d.Added))
		for i := range d.Added {
			order[i] = uint64(runHash(d.Added[i].Key))<<32 | uint64(i)
		}
		slices.Sort(order)
		d.buf, next.hashes = d.buf[:0], make([]byte, 0, 4*len(order))
		for _, word := range order {
			p := &d.Added[uint32(word)]
			next.wake, next.hashes = min(next.wake, p.Wake), binary.LittleEndian.AppendUint32(next.hashes, uint32(word>>32))
			d.buf = p.append(d.buf)
		}
		d.runs = append(d.runs, next)
		put(d.runKey(&next), bytes.Clone(d.buf))
	}
	var row []byte
	for _, r := range d.runs {
		row = enc.AppendBytes(enc.AppendVarint(enc.AppendUvarint(enc.AppendUvarint(row, r.id), r.age), r.wake), r.hashes)
	}
	if row != nil || d.found {
		put(d.key, row)
	}
	return d.wake, d.firstWake()
}

// Each calls f with the value of each packed key in the directories with the given keys.
func Each(ctx context.Context, get Getter, directories [][]byte, f func(value []byte)) error {
	var d Directory
	for _, key := range directories {
		if err := d.Load(ctx, get, key); err != nil {
			return err
		}
		for i := range d.runs {
			if err := d.each(ctx, get, &d.runs[i], func(_ int, p Key) { f(p.Value) }); err != nil {
				return err
			}
		}
	}
	return nil
}
