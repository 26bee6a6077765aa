package opstate_test

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/index/indextest"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/state"
)

// batches runs maps over an index whose last writes are still in flight.
type batches struct {
	store    indextest.Store
	inFlight [][]state.Write // newest first
}

func (b *batches) begin() *index.Index {
	x := b.store.Index()
	for _, writes := range b.inFlight {
		x.Overlays = append(x.Overlays, [][]state.Write{writes})
	}
	return x
}

// end leaves at most n batches in flight.
func (b *batches) end(t *testing.T, x *index.Index, n int) {
	t.Helper()
	if err := x.Err(); err != nil {
		t.Fatal(err)
	}
	for b.inFlight = slices.Insert(b.inFlight, 0, x.Writes()); len(b.inFlight) > n; b.inFlight = b.inFlight[:len(b.inFlight)-1] {
		b.store.Commit(b.inFlight[len(b.inFlight)-1])
	}
}

func row(rng *rand.Rand, values int) []byte {
	n := int64(rng.IntN(values))
	v := []value.Value{value.IntOf(n), value.FloatOf(float64(n) / 2), value.StringOf(strconv.FormatInt(n, 10)), {}}[rng.IntN(4)]
	return value.AppendBinaryInt(value.AppendBinary(nil, v), rng.Int64N(2))
}

// model is what a map should hold: a count for each key, which is also the text of its value.
type model map[string]int64

func (m model) change(rng *rand.Rand, to *opstate.Map, key []byte, grow bool) {
	n := int64(1 + rng.IntN(2))
	if grow == (rng.IntN(4) == 0) {
		n = -m[string(key)]
	}
	m[string(key)] += n
	switch {
	case to.Counted && n != 0:
		to.Add(key, n)
	case to.Counted:
	case m[string(key)] == 0:
		to.Delete(key)
	default:
		to.Set(key, strconv.AppendInt(nil, m[string(key)], 10))
	}
	if m[string(key)] == 0 {
		delete(m, string(key))
	}
}

func (m model) check(t *testing.T, of *opstate.Map, compare func(a, b []byte) int, probe []byte) {
	t.Helper()
	var before, from []string
	for _, key := range slices.SortedFunc(maps.Keys(m), func(a, b string) int { return compare([]byte(a), []byte(b)) }) {
		entry := fmt.Sprintf("%x=%d", key, m[key])
		if compare([]byte(key), probe) < 0 {
			before = append(before, entry)
		} else {
			from = append(from, entry)
		}
	}
	expect := func(what string, entries iter.Seq[opstate.Entry], want []string) {
		var got []string
		for e := range entries {
			if of.Counted {
				e.Value = strconv.AppendInt(nil, e.Count, 10)
			}
			got = append(got, fmt.Sprintf("%x=%s", e.Key, e.Value))
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%s yields\n%v, want\n%v", what, got, want)
		}
	}
	expect("All", of.All(), slices.Concat(before, from))
	expect("From", of.From(probe), from)
	slices.Reverse(before)
	expect("Before", of.Before(probe), before)
	if of.Counted && of.Count(probe) != m[string(probe)] {
		t.Fatalf("the count of %x is %d, want %d", probe, of.Count(probe), m[string(probe)])
	}
	if !of.Counted {
		if _, found := of.Get(probe); found != (m[string(probe)] > 0) {
			t.Fatalf("%x found: %t", probe, found)
		}
	}
}

func TestMapsEqualTheirModels(t *testing.T) {
	for seed := range uint64(8) {
		rng := rand.New(rand.NewPCG(seed, 0))
		m, compare := opstate.Map{Counted: seed&1 == 0, Keep: int(seed&4) * 10}, bytes.Compare
		if seed&2 == 0 {
			m.Order = opstate.ByValues{true}
			compare = m.Order.Compare
		}
		var b batches
		models, saved := [...]model{{}, {}, {}, {}}, [4][]byte{} // two keys with two maps each
		mostRows := 0
		for n := range 24 {
			x := b.begin()
			for i, want := range models {
				x.Select(0, []byte{byte(i / 2)})
				m.Open(x, i%2, saved[i])
				for range rng.IntN(1 << rng.IntN(11)) {
					want.change(rng, &m, row(rng, 150), n%12 < 6)
				}
				switch start := row(rng, 150); {
				case n == 23:
					m.Clear()
					clear(want)
				case rng.IntN(8) == 0:
					m.DropFrom(start)
					maps.DeleteFunc(want, func(key string, _ int64) bool { return compare([]byte(key), start) >= 0 })
				}
				want.check(t, &m, compare, row(rng, 150))
				saved[i] = m.Save(nil)
				if m.Empty() != (len(want) == 0) || (len(saved[i]) == 0) != (len(want) == 0) {
					t.Fatalf("a map of %d entries is saved in %d bytes", len(want), len(saved[i]))
				}
			}
			b.end(t, x, min(rng.IntN(3), 23-n))
			mostRows = max(mostRows, b.store.Len())
		}
		if mostRows < 100 || b.store.Len() > 0 {
			t.Errorf("seed %d: the index had at most %d rows, and has %d left", seed, mostRows, b.store.Len())
		}
	}
}

func TestInsertsIntoTheTailReadNothing(t *testing.T) {
	var b batches
	var saved []byte
	m := opstate.Map{Counted: true}
	for n := range uint64(5) {
		x := b.begin()
		x.Open = func() index.Cursor { t.Fatal("the index was read"); return nil }
		m.Open(x, 0, saved)
		for i := range uint64(1000) {
			m.Add(enc.AppendUint64(nil, i*5+n), 1)
		}
		saved = m.Save(nil)
		if len(saved) > 1000 {
			t.Fatalf("the head has %d bytes", len(saved))
		}
		b.end(t, x, 0)
	}
}

func TestNegativeCountIsAnError(t *testing.T) {
	for name, key := range map[string][]byte{"head": {0, 1}, "tail": {250, 1}} {
		m, x := opstate.Map{Counted: true}, new(index.Index)
		m.Open(x, 0, nil)
		for i := range byte(255) {
			m.Add([]byte{i}, 1)
		}
		m.Add(key, -1)
		if !errors.Is(x.Err(), index.ErrNotInserted) {
			t.Errorf("%s: %v", name, x.Err())
		}
	}
}
