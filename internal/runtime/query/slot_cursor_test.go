package query

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// listedSlots is a pebblestate.Remote over sorted keys. It reads only as a slotCursor does.
type listedSlots struct {
	pebblestate.Remote
	keys  [][]byte
	reads int
}

func (s *listedSlots) Scan(_ context.Context, _ pebblestate.Point, _ string, _ int, from, _ []byte) iter.Seq2[pebblestate.Row, error] {
	return func(yield func(pebblestate.Row, error) bool) {
		s.reads++
		for _, key := range s.keys {
			if bytes.Compare(key, from) >= 0 && !yield(pebblestate.Row{Key: key}, nil) {
				return
			}
		}
	}
}

func (s *listedSlots) ReadRanges(_ context.Context, _ pebblestate.Point, read pebblestate.SlotRead, yield func(pebblestate.Row) bool) error {
	if read.Access != pebblestate.Backward {
		return errors.ErrUnsupported
	}
	s.reads++
	for _, key := range slices.Backward(s.keys) {
		selected := bytes.Compare(key, read.Ranges[0].From) >= 0 && bytes.Compare(key, read.Ranges[0].To) < 0
		if selected && !yield(pebblestate.Row{Key: key}) {
			break
		}
	}
	return nil
}

func TestSlotCursorSeeksInBothDirections(t *testing.T) {
	const shards, rows = 4, 250
	keyOf := func(shard, row int) []byte { return append(index.AppendPart(nil, shard, 0), byte(row)) }
	slots := new(listedSlots)
	for i := range shards * rows {
		slots.keys = append(slots.keys, keyOf(i/rows, i%rows))
	}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: t.TempDir(), Pipeline: "p", Shards: shards, CreateIfMissing: true, Remote: slots})
	check(err)
	defer db.Close()
	set := &state.WriteSet{State: "s", Shards: make([][]state.Write, shards)}
	check(db.Commit(ctx, []pebblestate.Commit{{Entry: txstate.Entry{Txid: 1}, Sets: []*state.WriteSet{set}}}))
	for _, seeded := range []bool{false, true} {
		check(db.Place(ctx, pebblestate.Placement{Generation: 1, Slots: 1, States: []string{"s"}, Seeded: seeded}))
	}
	snap, err := db.Snapshot()
	check(err)
	defer snap.Close()

	c := &slotCursor{ctx: ctx, snap: snap, name: "s"}
	expect := func(seek func(int, []byte) ([]byte, []byte, error), shard, at, found int) {
		t.Helper()
		var want []byte
		if found >= 0 && found < rows {
			want = keyOf(shard, found)
		}
		if got, _, err := seek(shard, keyOf(shard, at)); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("at row %d of shard %d: got %x, %v; want %x", at, shard, got, err, want)
		}
	}
	for row := rows; row > 0; row-- {
		expect(c.SeekBefore, 1, row, row-1)
	}
	if want := rows/behindRows + 1; slots.reads != want {
		t.Errorf("%d rows took %d reads, want %d", rows, slots.reads, want)
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		shard, row := random.IntN(shards), random.IntN(rows+1)
		if random.IntN(2) == 0 {
			expect(c.Seek, shard, row, row)
		} else {
			expect(c.SeekBefore, shard, row, row-1)
		}
	}
}
