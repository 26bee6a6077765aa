package cdc

import (
	"encoding/hex"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func change(op debezium.Op, commit, lsn int64, key, row string) Event {
	at := debezium.Position{Commit: [2]int64{commit}, LSN: lsn, Time: 5}
	return Event{Op: op, Position: at, Table: "t", Key: []byte(key), Row: []byte(row)}
}

// storedByVersion2 is the value that release 7c4376b5 stores for the first six events below.
const storedByVersion2 = "8080bda0d8f6280101740800000a0000026b610a001800000a0174010000026b620f8080bda0d8f6285000000a00" +
	"0000000b78800051dac207a0006b6200"

func TestTableOfSemanticsVersion2Continues(t *testing.T) {
	events := []Event{
		change(debezium.OpInsert, 1, 2, "z", "gone"), change(debezium.OpTruncate, 3, 4, "", ""),
		change(debezium.OpInsert, 5, 10, "a", "1"), change(debezium.OpUpdate, 11, 12, "a", "2"),
		change(debezium.OpInsert, 13, 20, "b", "1"), change(debezium.OpDelete, 21, 40, "b", ""),
	}
	// The root of that tree is a leaf with these entries.
	x := newStore(t)
	x.states["t"]["a"] = []byte("2")
	x.convert(unhex(t, storedByVersion2), [][2][]byte{
		{[]byte("ka"), unhex(t, "001800000a0174010000")},
		{[]byte("kb"), unhex(t, "8080bda0d8f6285000000a00000000")},
		{unhex(t, "78800051dac207a0006b62"), nil},
	})
	expectContinuation(t, x, events)
}

func unhex(t *testing.T, text string) []byte {
	t.Helper()
	b, err := hex.DecodeString(text)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func (x *store) convert(old []byte, entries [][2][]byte) {
	x.t.Helper()
	all := func([]byte) iter.Seq2[[]byte, []byte] {
		return func(yield func(k, v []byte) bool) {
			_ = slices.ContainsFunc(entries, func(e [2][]byte) bool { return !yield(e[0], e[1]) })
		}
	}
	x.check(Convert(testSchema, testShards, old, all, func(name string, key, val []byte, wake int64) error {
		x.states[name][string(key)] = val
		if wake != plan.NoWake {
			x.timers[name][string(key)] = wake
		}
		return nil
	}))
}

func expectContinuation(t *testing.T, x *store, events []Event) {
	t.Helper()
	for _, repeated := range events {
		x.apply(repeated)
		x.expect("map[a:2]")
	}
	x.apply(change(debezium.OpInsert, 41, 30, "b", "waited"), change(debezium.OpUpdate, 42, 50, "a", "3"))
	x.expect("map[a:3 b:waited]")
	for _, repeated := range events {
		x.apply(repeated)
		x.expect("map[a:3 b:waited]")
	}
	if len(x.warnings) > 0 {
		t.Errorf("warnings: %v", x.warnings)
	}
}

func TestNewLogIsAppliedWithAWarning(t *testing.T) {
	x := newStore(t)
	x.apply(change(debezium.OpTruncate, 80, 81, "", ""), change(debezium.OpInsert, 90, 91, "a", "old"))
	for i, row := range []string{"new", "newer"} {
		e := change(debezium.OpUpdate, int64(1+i), int64(2+i), "a", row)
		e.Position.Time++
		e.Accepted = debezium.LostLog
		x.apply(e)
		x.expect("map[a:" + row + "]")
	}
	if len(x.warnings) != 1 || !strings.Contains(x.warnings[0].Text, "goes back") {
		t.Errorf("warnings: %v", x.warnings)
	}
}

func (x *store) expectWarning(text string) {
	x.t.Helper()
	if len(x.warnings) != 1 || !strings.Contains(x.warnings[0].Text, text) {
		x.t.Errorf("warnings: %v, want one with %q", x.warnings, text)
	}
}

func TestSnapshotAfterARestoreToBeforeATruncate(t *testing.T) {
	const minute = 60 * 1000
	x := newStore(t)
	insert, read := change(debezium.OpInsert, 850, 851, "a", "old"), change(debezium.OpSnapshot, 890, 0, "a", "restored")
	insert.Origin.Partition.Number, read.Origin.Partition.Number, read.Position.Snapshot = 1, 1, true
	read.Incremental = true // as the decoder marks a row that has a commit position and no LSN
	read.Position.Time += 10 * minute
	x.apply(insert, change(debezium.OpTruncate, 900, 901, "", ""), read)
	x.expect("map[]")
	x.expectWarning("rows of a snapshot are ignored")
	read.Position.Time += 120 * minute
	x.apply(read)
	x.expect("map[a:restored]")
}

func TestDeleteThatMatchesNoRowOfAnOverlap(t *testing.T) {
	x := newStore(t)
	key := string(value.AppendKeyInt(nil, 1))
	remove := change(debezium.OpDelete, 20, 22, key, "")
	remove.Before = []byte("neither")
	x.apply(change(debezium.OpInsert, 10, 11, key, "first"), change(debezium.OpInsert, 20, 21, key, "second"), remove)
	x.expect("map[]")
	x.expectWarning("matches none")
}

// The row "taker" takes the key before the row "holder" frees it, and the two are in different partitions.
func TestDeferrableKeyInTwoPartitionsIsRightOrCausesAWarning(t *testing.T) {
	key := string(value.AppendKeyInt(nil, 2))
	hold, free := change(debezium.OpInsert, 10, 11, key, "holder"), change(debezium.OpDelete, 20, 22, key, "")
	take := change(debezium.OpInsert, 20, 21, key, "taker")
	free.Before = hold.Row
	local := take
	take.Origin.Partition.Number = 1

	for _, events := range [][]Event{{hold, take, free}, {hold, local, free, hold, local, free}} { // the second repeats
		x := newStore(t)
		x.apply(events...)
		if x.rows()[key] != "taker" || len(x.warnings) > 0 {
			t.Errorf("got %v with the warnings %v", x.rows(), x.warnings)
		}
	}
	for _, events := range [][]Event{{hold, free, take}, {take, hold, free}} {
		x := newStore(t)
		x.apply(events...)
		x.expectWarning("several partitions")
	}
}

func rowOf(texts ...string) (row []byte) {
	for _, text := range texts {
		row = value.AppendBinary(row, value.StringOf(text))
	}
	return row
}

// rename returns the halves of a key change. The insert lacks the second column.
func rename(lsn int64, from, to string) (remove, insert Event) {
	remove, insert = change(debezium.OpDelete, lsn, lsn, from, ""), change(debezium.OpInsert, lsn, lsn, to, "")
	remove.KeyChange, insert.KeyChange, insert.Row, insert.Unchanged = true, true, rowOf(to, ""), []int{1}
	return remove, insert
}

func TestRowPassesThroughManyKeysInOneBatch(t *testing.T) {
	var events []Event
	for i := range int64(20) {
		remove, insert := rename(10+i, fmt.Sprint(i), fmt.Sprint(i+1))
		remove.Origin.Partition.Number, insert.Origin.Partition.Number = int32(20-i), int32(19-i)
		events = append(events, remove, insert)
	}
	slices.SortStableFunc(events, func(a, b Event) int { return a.Origin.Partition.Compare(b.Origin.Partition) })
	first := change(debezium.OpInsert, 1, 1, "0", string(rowOf("0", "large")))
	first.Origin.Partition.Number = 20
	events = slices.Insert(events, len(events)-1, first)
	for cut := range events { // the keys before the cut wait from one batch to the next
		x := newStore(t)
		x.apply(events[:cut]...)
		x.apply(events[cut:]...)
		x.expect(fmt.Sprint(map[string]string{"20": string(rowOf("20", "large"))}))
	}
}

func TestKeyChangesOfRelease7c4376b5Continue(t *testing.T) {
	_, toB := rename(10, "a", "b")
	fromB, toC := rename(11, "b", "c")
	waits := func(events ...Event) []byte {
		b := unhex(t, "000000000000000000")
		for _, e := range events {
			e.Position = e.Position.Basic()
			b = enc.AppendBytes(b, e.append(nil))
		}
		return b
	}
	at := expiryAt(0)
	lsnKey := func(kind byte, lsn uint64) []byte { return enc.AppendUint64([]byte{kind}, lsn) }
	expires := func(key []byte) [2][]byte { return [2][]byte{append(opstate.AppendTime([]byte("x"), at), key...)} }
	converted := func() *store {
		x := newStore(t)
		x.states["t"]["a"] = rowOf("a", "large")
		x.convert([]byte{0, 0, 0}, [][2][]byte{
			{[]byte("ka"), unhex(t, "000200000a0174010000")},
			{[]byte("kb"), waits(toB, fromB)},
			{[]byte("kc"), waits(toC)},
			{lsnKey('m', 12), enc.AppendNullable(enc.AppendVarint(nil, at), rowOf("y", "other"))},
			{lsnKey('w', 10), append(enc.AppendVarint(nil, at), 'b')},
			{lsnKey('w', 11), append(enc.AppendVarint(nil, at), 'c')},
			expires(lsnKey('m', 12)), expires(lsnKey('w', 10)), expires(lsnKey('w', 11)),
		})
		return x
	}
	fromA, _ := rename(10, "a", "b")
	_, toZ := rename(12, "y", "z")
	x := converted()
	x.apply(fromA, toZ)
	x.expect(fmt.Sprint(map[string]string{"c": string(rowOf("c", "large")), "z": string(rowOf("z", "other"))}))

	x = converted()
	x.now = at
	x.apply()
	if len(x.rejected) != 2 {
		t.Errorf("the waiters have expired, and these events are rejected: %v", x.rejected)
	}
}

func TestRowsOfASnapshotShareTheirPosition(t *testing.T) {
	x := newStore(t)
	var snapshot []Event
	for i := range 100 {
		e := change(debezium.OpSnapshot, 50, 50, fmt.Sprint(i), "read")
		e.Position.Snapshot = true
		snapshot = append(snapshot, e)
	}
	x.apply(snapshot...)
	if len(x.states["t.positions"]) != testShards {
		t.Errorf("%d positions are stored, want only the headers", len(x.states["t.positions"]))
	}
	earlier := change(debezium.OpTruncate, 10, 11, "", "")
	earlier.Origin.Partition.Number = 1
	x.apply(earlier)
	if len(x.rows()) != 100 {
		t.Errorf("a truncate before the snapshot has left %d rows", len(x.rows()))
	}
	x.apply(change(debezium.OpTruncate, 60, 61, "", ""))
	x.expect("map[]")
}

// randomEvents returns events that no database would send, so that all rules apply. They are in task order.
func randomEvents(r *rand.Rand, base int64) (events []Event) {
	ops := []debezium.Op{debezium.OpSnapshot, debezium.OpInsert, debezium.OpInsert, debezium.OpUpdate, debezium.OpDelete, debezium.OpTombstone}
	for n := range r.Int64N(30) {
		lsn := base + 1 + r.Int64N(14)
		e := change(ops[r.IntN(len(ops))], lsn/3*3, lsn, string(value.AppendKeyInt(nil, r.Int64N(6))), "")
		e.Origin.Partition.Number, e.Origin.Offset, e.Table = r.Int32N(3), base*10+n, []string{"t", "t", "u"}[r.IntN(3)]
		e.Position.Time, e.Position.Snapshot = lsn/3+r.Int64N(8)/7*20, e.Op == debezium.OpSnapshot
		if r.IntN(8) == 0 {
			e.Position = e.Position.Basic()
		}
		e.SharedKeys = true
		e.Accepted = debezium.AllRisks
		e.Snapshots = debezium.PartialSnapshots // the end of another snapshot waits for the end of its batch
		e.KeyChange = r.IntN(3) == 0
		if e.Op.Sets() {
			e.Row = rowOf("a", fmt.Sprint(r.IntN(4)))
			if r.IntN(3) == 0 {
				e.Unchanged = []int{1}
			}
		}
		if r.IntN(2) == 0 {
			e.Before, e.Unlogged = rowOf("a", fmt.Sprint(r.IntN(4))), r.IntN(6) == 0
		}
		e.Flattened = r.IntN(4) == 0
		switch {
		case r.IntN(25) == 0:
			e.Op, e.Key = debezium.OpTruncate, nil
		case e.Op == debezium.OpTombstone && e.Flattened && r.IntN(2) == 0:
			e.Key, e.Position = nil, debezium.Position{}
		}
		events = append(events, e)
	}
	slices.SortStableFunc(events, func(a, b Event) int { return a.Origin.Partition.Compare(b.Origin.Partition) })
	return events
}

func TestBatchGivesTheResultOfItsEventsOneByOne(t *testing.T) {
	seeds := uint64(150)
	if testenv.Full() {
		seeds = 20_000
	}
	for seed := range seeds {
		r, whole, single := rand.New(rand.NewPCG(seed, 0)), newStore(t), newStore(t)
		for round := range int64(6) {
			events := randomEvents(r, round*6)
			whole.apply(events...)
			for _, e := range events {
				single.apply(e)
			}
			whole.now += r.Int64N(20) * int64(time.Hour)
			single.now = whole.now
			whole.apply()
			single.apply()
			slices.Sort(whole.rejected)
			slices.Sort(single.rejected)
			if !maps.Equal(whole.rows(), single.rows()) || !slices.Equal(whole.rejected, single.rejected) {
				t.Fatalf("seed %d, round %d: the batch leaves\n%q %q\nand single events\n%q %q",
					seed, round, whole.rows(), whole.rejected, single.rows(), single.rejected)
			}
		}
		for range 40 { // a waiter that expires can start another wait
			whole.now += int64(2 * memory)
			whole.apply()
		}
		if n := len(whole.states["t.moves"]); n > 1 || len(whole.timers["t.log"])+len(whole.timers["t.positions"]) > 0 {
			t.Fatalf("seed %d: %d rows of moves and the timers %v remain", seed, n, whole.timers)
		}
	}
}

func TestRisksStopATable(t *testing.T) {
	read := change(debezium.OpSnapshot, 890, 0, "a", "restored")
	read.Origin.Partition.Number = 1
	read.Position.Snapshot = true
	read.Position.Time += 10 * 60 * 1000
	var duplicates []Event
	for n := range int64(maxOverlap + 1) {
		duplicates = append(duplicates, change(debezium.OpInsert, 10, 11+n, "a", "row"))
	}
	for want, events := range map[string][]Event{
		"rows of a snapshot are ignored": {change(debezium.OpTruncate, 900, 901, "", ""), read},
		"cannot follow them all":         duplicates,
	} {
		x := newStore(t)
		x.stopped = new([]error)
		x.apply(events...)
		if got := fmt.Sprint(*x.stopped); !strings.Contains(got, want) || !strings.Contains(got, "accept_risks") {
			t.Errorf("the errors are %s, want %q", got, want)
		}
	}
}
