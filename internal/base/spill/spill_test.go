package spill_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
	"github.com/tridentd/tridentd/state"
)

func TestSorterIsAStableSort(t *testing.T) {
	for _, budget := range []int64{1, 2 << 10, 64 << 10, 1 << 30} { // the small ones need several passes
		space, r := spilltest.Space(t, budget), rand.New(rand.NewPCG(1, 1))
		sorter, want := space.NewSorter(), make([][]spill.Entry, 4)
		for i := range 2000 {
			e := spill.Entry{Tag: byte(i), Key: bytes.Repeat([]byte{byte(r.IntN(20))}, r.IntN(12)), Value: fmt.Append(nil, i)}
			part := r.IntN(3)
			sorter.Add(part, e)
			want[part] = append(want[part], e)
		}
		for part, entries := range want {
			slices.SortStableFunc(entries, func(a, b spill.Entry) int { return bytes.Compare(a.Key, b.Key) })
			var got []spill.Entry
			for c := space.Sorted(sorter.Runs(), part); c.Next(); {
				got = append(got, c.Entry)
			}
			if fmt.Sprint(got) != fmt.Sprint(entries) {
				t.Errorf("budget %d, part %d:\n got %v\nwant %v", budget, part, got, entries)
			}
		}
	}
}

func TestLookupsInAnIndexedRun(t *testing.T) {
	key := func(i int) []byte { return fmt.Appendf(nil, "%03d", i) }
	w := spilltest.Space(t, 1<<10).NewIndexedWriter()
	for part := range 3 {
		for i := 10; i < 200; i += 2 {
			w.Add(part, spill.WriteEntry(state.Write{Key: key(i), Value: []byte{byte(part)}}))
		}
	}
	run := w.Flush()
	seeker := run.Seeker(1)
	expect := func(call string, i int, got *state.Write, want int) {
		t.Helper()
		if exists := want >= 10 && want < 200; exists != (got != nil) || exists && (!bytes.Equal(got.Key, key(want)) || got.Value[0] != 1) {
			t.Errorf("%s(%d) = %v, want key %d", call, i, got, want)
		}
	}
	for _, i := range rand.New(rand.NewPCG(2, 2)).Perm(210) {
		expect("Seek", i, seeker.Seek(key(i)), max(i+i%2, 10))
		expect("SeekBefore", i, seeker.SeekBefore(key(i)), min(i-2+i%2, 198))
		if _, found, err := run.Get(1, key(i)); err != nil || found != (i%2 == 0 && i >= 10 && i < 200) {
			t.Errorf("Get(%d): %t, %v", i, found, err)
		}
	}
}

func TestBatchesShareTheBudget(t *testing.T) {
	const budget = 1 << 20
	file := new(spilltest.File)
	pool := spill.NewPool(spill.Limits{Budget: budget}, 1, func() (spill.File, error) { return file, nil })
	first, second := pool.NewSpace(), pool.NewSpace()
	a, b := first.Account(), second.Account()
	if a.Over(budget/2) || !a.Keep(budget) {
		t.Error("a buffer within the budget must spill")
	}
	if b.Over(second.Piece() / 2) {
		t.Error("a buffer must spill before it is worth it")
	}
	if !b.Over(second.Piece()) || b.Keep(second.Piece()/2) {
		t.Error("a buffer beyond the budget may stay")
	}
	first.Close()
	if b.Over(budget / 2) {
		t.Error("a batch that has ended still counts")
	}
	w := second.NewWriter()
	w.Add(0, spill.Entry{})
	w.Flush()
	pool.Close()
	if !file.Closed {
		t.Error("the file outlives the pool")
	}
}

func TestPinnedBuffersAreRefusedTogether(t *testing.T) {
	space := spill.NewPool(spill.Limits{Budget: 1 << 20, Ceiling: 4 << 20}, 1, nil).NewSpace()
	what := &spill.Content{What: "the rows", Remedy: phrase.Plain("send fewer")}
	a, b, c := space.Account(), space.Account(), space.Account()
	err := a.Pin(3<<20, what)
	a.Release()
	if err = errors.Join(err, b.Pin(3<<20, what)); err != nil {
		t.Fatal(err)
	}
	err = c.Pin(2<<20, what)
	if batch.CodeOf(err) != batch.CodeBatchTooLarge || !strings.Contains(err.Error(), "raise memory_limit, or send fewer") || space.Err() == nil {
		t.Errorf("%v; the space has %v", err, space.Err())
	}
}

func TestACorruptBlockFailsTheSpace(t *testing.T) {
	file := new(spilltest.File)
	space := spill.NewPool(spill.Limits{Budget: 1}, 1, func() (spill.File, error) { return file, nil }).NewSpace()
	w := space.NewWriter()
	w.Add(0, spill.Entry{Key: []byte("a")})
	w.Add(0, spill.Entry{Key: []byte("b")})
	c := w.Flush().Read(0)
	file.Data[len(file.Data)-5] ^= 1
	if !c.Next() || c.Next() || batch.CodeOf(c.Err()) != batch.CodeStoreDamaged || space.Err() == nil {
		t.Errorf("the cursor has %v, the space %v", c.Err(), space.Err())
	}
}
