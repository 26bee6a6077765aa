package migrate

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// slotRows is a pebblestate.Remote with one state, whose rows are all in the first shard. It counts its reads.
type slotRows struct {
	pebblestate.Remote
	values map[string]string
	reads  int
}

func (s *slotRows) Scan(_ context.Context, _ pebblestate.Point, _ string, shard int, _, _ []byte) iter.Seq2[pebblestate.Row, error] {
	return func(yield func(pebblestate.Row, error) bool) {
		s.reads++
		if shard > 0 {
			return
		}
		for _, key := range slices.Sorted(maps.Keys(s.values)) {
			if !yield(pebblestate.Row{Key: []byte(key), Value: []byte(s.values[key])}, nil) {
				return
			}
		}
	}
}

// ReadRanges counts another read for each key that is out of order, as the slots would need one.
func (s *slotRows) ReadRanges(_ context.Context, _ pebblestate.Point, read pebblestate.SlotRead, yield func(pebblestate.Row) bool) error {
	for i, keys := range read.Ranges {
		if i == 0 || bytes.Compare(keys.From, read.Ranges[i-1].From) <= 0 {
			s.reads++
		}
		if val, ok := s.values[string(keys.From)]; ok && !yield(pebblestate.Row{Key: keys.From, Value: []byte(val)}) {
			break
		}
	}
	return nil
}

func TestAChangedSinkReadsItsOldRowsFromTheSlotsTogether(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const (
		keys  = 3 * lookupRows
		reads = 3 // two pieces of new rows, and one scan for the removed ones
	)
	ctx := t.Context()
	sink := state.Schema{Name: "s", Kind: "opaque"}
	slots := &slotRows{values: map[string]string{}}
	newStore := func() *pebblestate.DB {
		o := pebblestate.Options{Dir: t.TempDir(), Pipeline: "p", CreateIfMissing: true, MinFreeBytes: -1, Remote: slots}
		db, err := pebblestate.Open(ctx, o)
		must(err)
		t.Cleanup(func() { _ = db.Close() })
		must(db.Commit(ctx, []pebblestate.Commit{{Entry: txstate.Entry{Txid: 1}, Schemas: []state.Schema{sink}}}))
		return db
	}
	db, staged := newStore(), newStore()
	for _, seeded := range []bool{false, true} {
		must(db.Place(ctx, pebblestate.Placement{Generation: 1, Slots: 2, States: []string{sink.Name}, Seeded: seeded}))
	}

	// A third of the keys is removed, a third is changed, and a third is added.
	want := map[string]string{}
	set := &state.WriteSet{State: sink.Name, Shards: make([][]state.Write, staged.Shards())}
	for i := range keys {
		key := fmt.Sprintf("%05d", i)
		var was, is string
		if i%3 < 2 {
			was = "old" + key
			slots.values[key] = was
		}
		if i%3 > 0 {
			is = "new" + key
			shard := state.ShardOf([]byte(key), staged.Shards())
			set.Shards[shard] = append(set.Shards[shard], state.Write{Op: state.Set, Key: []byte(key), Value: []byte(is)})
		}
		want[key] = was + is
	}
	must(staged.Commit(ctx, []pebblestate.Commit{{Entry: txstate.Entry{Txid: 2}, Sets: []*state.WriteSet{set}}}))
	join := func(was, is []byte) ([]byte, error) { return slices.Concat(was, is), nil }
	f, err := newSwitchRows(ctx, db, &Edits{
		Staged: []pebblestate.StagedState{{Store: staged, Name: sink.Name, Schema: sink}},
		Resend: map[string]Resend{sink.Name: {Deletes: true, Merge: join}},
	})
	must(err)
	defer f.close()

	got := map[string]string{}
	must(eachRow(f.filledRows(sink.Name), func(key, val []byte) error {
		got[string(key)] += string(val)
		return nil
	}))
	if !maps.Equal(got, want) {
		t.Errorf("the %d merged rows differ from the %d expected ones", len(got), len(want))
	}
	if slots.reads != reads {
		t.Errorf("the old values take %d reads, want %d", slots.reads, reads)
	}
}
