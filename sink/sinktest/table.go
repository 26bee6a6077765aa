package sinktest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// Tables is an external destination for a state's rows, which must be empty at first. It outlives the tables that write
// to it.
type Tables interface {
	// Open returns a table of TableSchema as a newly started process would. The suite simulates a crash by never
	// closing it.
	Open() (sink.Table, error)
	// Rows lists the rows visible to readers, in any order.
	Rows(ctx context.Context) ([]Row, error)
}

// Row is a row of the suite's state.
type Row struct {
	Start time.Time // column window_start, of whole seconds
	Name  string
	N     int64 // column n
}

// TableSchema is the state that the suite writes.
func TableSchema() state.Schema {
	return state.Schema{
		Name: "suite", Kind: "aggregate",
		Key:    []state.Column{{Name: "window_start", Type: "timestamp"}, {Name: "name", Type: "string"}},
		Values: []state.Column{{Name: "n", Type: "int", Agg: "count"}},
	}
}

// RunTables tests the tables of the destinations that newPlace returns.
func RunTables(t *testing.T, newPlace func(t *testing.T) Tables) { RunTablesWith(t, newPlace) }

// RunTablesWith is [RunTables] with the further checks of [Backlog] and [LargeBatch]. It ignores other options.
func RunTablesWith(t *testing.T, newPlace func(t *testing.T) Tables, opts ...Option) {
	for _, c := range []struct {
		name string
		f    func(*tables)
	}{
		{"rows are replaced and removed", replaced},
		{"a crash between any two calls", tableCrashes},
		{"a refill", refilled},
		{"a refill keeps the rows of old windows", refillKeeps},
		{"a refill that is cut off", refillCut},
		{"a zombie changes nothing", tableZombie},
	} {
		t.Run(c.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			c.f(&tables{T: t, ctx: ctx, place: newPlace(t), want: map[rowKey]int64{}})
		})
	}
	for _, b := range backlogsOf(opts) {
		t.Run(b.name(), func(t *testing.T) { b.checkTable(t, newPlace(t)) })
	}
}

type rowKey struct {
	start int64 // seconds
	name  string
}

// tables is the state of one test of RunTables. want holds the rows that readers must see.
type tables struct {
	*testing.T
	ctx   context.Context
	place Tables
	want  map[rowKey]int64
}

func (s *tables) ok(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *tables) open(epoch batch.Epoch, txid batch.Txid) sink.Table {
	s.Helper()
	k, err := s.place.Open()
	s.ok(err)
	p, err := k.Claim(s.ctx, epoch)
	s.ok(err)
	if want := (sink.Progress{Txid: txid, Epoch: epoch, Chain: ifAny(txid)}); p != want {
		s.Fatalf("after the claim: %+v, want %+v", p, want)
	}
	return k
}

func (k rowKey) record(n *int64) sink.Record {
	key := fmt.Sprintf(`"window_start":%q,"name":%q`, time.Unix(k.start, 0).UTC().Format(time.RFC3339Nano), k.name)
	r := sink.Record{Timestamp: sink.NoTimestamp, Key: []byte("{" + key + "}")}
	if n != nil {
		r.Value = fmt.Appendf(nil, `{%s,"n":%d}`, key, *n)
	}
	return r
}

// changes returns the output of a batch that sets rows to the given values. A negative value deletes its row.
func changes(txid batch.Txid, epoch batch.Epoch, rows map[rowKey]int64) *sink.Output {
	out := &sink.Output{Txid: txid, Epoch: epoch, Chain: chainOf(txid), Time: time.Unix(1_700_000_000, 0).UTC(), Count: int64(len(rows))}
	part := sink.Part{Partition: batch.Partition{Source: "suite"}}
	for _, k := range sortedKeys(rows) {
		n := rows[k]
		r := k.record(&n)
		if n < 0 {
			r = k.record(nil)
		}
		part.Records = append(part.Records, r)
	}
	out.Parts = []sink.Part{part}
	return out
}

func sortedKeys(rows map[rowKey]int64) []rowKey {
	return slices.SortedFunc(maps.Keys(rows), func(a, b rowKey) int {
		return cmp.Or(cmp.Compare(a.start, b.start), strings.Compare(a.name, b.name))
	})
}

func (s *tables) apply(rows map[rowKey]int64) {
	for k, n := range rows { // order: the keys are independent
		if n < 0 {
			delete(s.want, k)
		} else {
			s.want[k] = n
		}
	}
}

func (s *tables) deliver(k sink.Table, txid batch.Txid, epoch batch.Epoch, rows map[rowKey]int64) {
	s.Helper()
	out := changes(txid, epoch, rows)
	if txid%2 == 0 && sink.Streams(k) {
		out = inPieces(out, false)
	}
	s.ok(k.Prepare(s.ctx, out))
	s.ok(k.Commit(s.ctx))
	s.apply(rows)
}

// sees checks that readers of the table see exactly s.want.
func (s *tables) sees() {
	s.Helper()
	rows, err := s.place.Rows(s.ctx)
	s.ok(err)
	got := map[rowKey]int64{}
	for _, r := range rows {
		k := rowKey{r.Start.Unix(), r.Name}
		if _, twice := got[k]; twice {
			s.Fatalf("two rows of %v", k)
		}
		got[k] = r.N
	}
	if !maps.Equal(got, s.want) {
		s.Fatalf("readers find %d rows, %.300q …, want %d, %.300q …", len(got), fmt.Sprint(got), len(s.want), fmt.Sprint(s.want))
	}
}

func (s *tables) empty(k sink.Table, want bool) {
	s.Helper()
	empty, err := k.Empty(s.ctx)
	s.ok(err)
	if empty != want {
		s.Fatalf("empty is %v", empty)
	}
}

func replaced(s *tables) {
	k := s.open(1, 0)
	s.empty(k, true)
	s.deliver(k, 1, 1, map[rowKey]int64{{0, "a"}: 1, {0, "b \"é\""}: 2, {3600, "a"}: 3})
	s.sees()
	s.empty(k, false)
	s.deliver(k, 2, 1, map[rowKey]int64{{0, "a"}: -1, {0, "b \"é\""}: math.MaxInt64, {3600, "none"}: -1})
	s.sees()
	s.deliver(k, 3, 1, nil) // a batch that changes nothing moves the progress
	s.sees()
	s.deliver(k, 4, 1, map[rowKey]int64{{0, "a"}: 7})
	s.ok(k.Close(s.ctx))
	k = s.open(2, 4)
	s.sees()
	s.ok(k.Close(s.ctx))
}

// randomChanges returns random updates and deletes for a small set of keys.
func randomChanges(r *rand.Rand) map[rowKey]int64 {
	rows := map[rowKey]int64{}
	for range 1 + r.IntN(40) {
		n := int64(r.IntN(1000))
		if r.IntN(4) == 0 {
			n = -1
		}
		rows[rowKey{3600 * r.Int64N(3), fmt.Sprintf("k%d", r.IntN(30))}] = n
	}
	return rows
}

// tableCrashes simulates a crash after each call of the protocol, and delivers the batch again if it had not committed.
func tableCrashes(s *tables) {
	r := rand.New(rand.NewPCG(1, 2)) //nolint:gosec // the test must be repeatable
	txid, epoch := batch.Txid(0), batch.Epoch(0)
	for range 3 {
		for after := range 3 {
			rows := randomChanges(r)
			epoch++
			k := s.open(epoch, txid)
			if after > 0 {
				s.ok(k.Prepare(s.ctx, changes(txid+1, epoch, rows)))
			}
			if after > 1 {
				s.ok(k.Commit(s.ctx))
				txid++
				s.apply(rows)
			}
			s.sees()
			epoch++
			k = s.open(epoch, txid)
			s.sees()
			if after < 2 {
				txid++
				s.deliver(k, txid, epoch, rows)
				s.sees()
			}
		}
	}
}

// whole returns a refill with the given rows and progress. If cut is not nil, the rows end halfway with that error.
func whole(txid batch.Txid, epoch batch.Epoch, keep int64, rows map[rowKey]int64, cut error) sink.Refill {
	return sink.Refill{
		Progress: sink.Progress{Txid: txid, Epoch: epoch, Chain: ifAny(txid)}, Keep: keep,
		Rows: iter.Seq2[*sink.Record, error](func(yield func(*sink.Record, error) bool) {
			for i, k := range sortedKeys(rows) {
				if cut != nil && i == len(rows)/2 {
					yield(nil, cut)
					return
				}
				n := rows[k]
				r := k.record(&n)
				if !yield(&r, nil) {
					return
				}
			}
		}),
	}
}

func refilled(s *tables) {
	k := s.open(1, 0)
	s.deliver(k, 1, 1, map[rowKey]int64{{0, "old"}: 1, {0, "both"}: 2})
	s.want = map[rowKey]int64{{0, "both"}: 3}
	for i := range manyRecords() {
		s.want[rowKey{3600 * (i % 5), fmt.Sprint(i)}] = i
	}
	s.ok(k.Refill(s.ctx, whole(9, 1, sink.NoTimestamp, s.want, nil)))
	s.sees()
	s.deliver(k, 10, 1, map[rowKey]int64{{0, "both"}: 4, {0, "0"}: -1})
	s.sees()
	k = s.open(2, 10)
	s.want = map[rowKey]int64{}
	s.ok(k.Refill(s.ctx, whole(0, 2, sink.NoTimestamp, nil, nil)))
	s.sees()
	s.empty(s.open(3, 0), true)
}

func refillKeeps(s *tables) {
	k := s.open(1, 0)
	s.deliver(k, 1, 1, map[rowKey]int64{{0, "old"}: 1, {3600, "gone"}: 2, {7200, "gone"}: 2, {3600, "a"}: 1})
	s.want = map[rowKey]int64{{0, "old"}: 1, {3600, "a"}: 5, {7200, "b"}: 6}
	s.ok(k.Refill(s.ctx, whole(4, 1, 3600*int64(time.Second), map[rowKey]int64{{3600, "a"}: 5, {7200, "b"}: 6}, nil)))
	s.sees()
	s.ok(k.Refill(s.ctx, whole(5, 1, math.MaxInt64, nil, nil)))
	s.sees()
	s.open(2, 5)
}

// refillCut makes a refill fail halfway. The table must then be either unchanged, or empty and without progress, so
// that the engine refills it again.
func refillCut(s *tables) {
	k := s.open(1, 0)
	s.deliver(k, 1, 1, map[rowKey]int64{{0, "old"}: 1})
	rows := map[rowKey]int64{}
	for i := range manyRecords() / 4 {
		rows[rowKey{0, fmt.Sprint(i)}] = i
	}
	cut := errors.New("cut off")
	if err := k.Refill(s.ctx, whole(3, 1, sink.NoTimestamp, rows, cut)); !errors.Is(err, cut) {
		s.Fatalf("%v", err)
	}
	k, err := s.place.Open()
	s.ok(err)
	p, err := k.Claim(s.ctx, 2)
	s.ok(err)
	switch p.Txid {
	case 1:
		s.sees()
	case 0:
		s.empty(k, true)
	default:
		s.Fatalf("%+v", p)
	}
	s.ok(k.Refill(s.ctx, whole(3, 2, sink.NoTimestamp, rows, nil)))
	s.want = rows
	s.sees()
	s.open(3, 3)
}

func tableZombie(s *tables) {
	old := s.open(1, 0)
	s.deliver(old, 1, 1, map[rowKey]int64{{0, "a"}: 1})
	s.ok(old.Prepare(s.ctx, changes(2, 1, map[rowKey]int64{{0, "a"}: 66, {0, "zombie"}: 6})))
	now := s.open(2, 1)
	if err := old.Commit(s.ctx); err == nil {
		s.Fatal("a commit under an epoch that was taken over succeeded")
	}
	s.sees()
	if err := old.Refill(s.ctx, whole(5, 1, sink.NoTimestamp, map[rowKey]int64{{0, "zombie"}: 6}, nil)); err == nil {
		s.Fatal("a refill under an epoch that was taken over succeeded")
	}
	if _, err := old.Claim(s.ctx, 1); batch.CodeOf(err) != batch.CodeDeposed {
		s.Fatalf("claimed again under a lower epoch: %v", err)
	}
	s.sees()
	s.deliver(now, 2, 2, map[rowKey]int64{{0, "a"}: 2})
	s.sees()
}
