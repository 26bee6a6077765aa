package align_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/align"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// entry is a record, and what it stands for.
type entry struct {
	to        batch.Partition
	value     string
	tx, order int // 0 for a free record; order is 0 for a commit
}

var commits = batch.Partition{Source: "commits", Topic: "shop.transaction"}

func topicOf(table string, n int) batch.Partition {
	return batch.Partition{Source: table, Topic: "shop.public." + table, Number: int32(n)}
}

// transaction returns the records of a transaction with one event for each of the partitions.
func transaction(tx int, partitions ...batch.Partition) (all []entry) {
	all = append(all, entry{to: commits, value: fmt.Sprintf(`{"status":"BEGIN","id":"%d:1"}`, tx)})
	counts := map[string]int{}
	for i, p := range partitions {
		counts[p.Source]++
		all = append(all, entry{p, fmt.Sprintf(`{"op":"c","source":{"db":"shop","schema":"public","table":%q},`+
			`"transaction":{"id":"%d:%d","total_order":%[3]d}}`, p.Source, tx, i+1), tx, i + 1})
	}
	var tables []string
	for _, table := range []string{"a", "b", "unread"} {
		if n := counts[table]; n > 0 {
			tables = append(tables, fmt.Sprintf(`{"data_collection":"public.%s","event_count":%d}`, table, n))
		}
	}
	end := fmt.Sprintf(`{"status":"END","id":"%d:99","data_collections":[%s]}`, tx, strings.Join(tables, ","))
	return append(all, entry{commits, end, tx, 0})
}

// world holds logs in which each record is followed by an offset without one, and a group that plans from them.
type world struct {
	t       *testing.T
	config  align.Config
	group   *align.Group
	now     time.Time
	logs    map[batch.Partition][]entry
	cursors map[batch.Partition]int64
	stored  []cdc.AppliedCommit
	outline bool // the emitters count offsets, like those of a cluster's master
}

type source struct {
	emitter.Emitter
	*world
	id    string
	parts []batch.Partition
}

func (s source) ID() string                    { return s.id }
func (s source) Partitions() []batch.Partition { return s.parts }

func (s source) Status() (all []emitter.Status) {
	for _, p := range s.parts {
		all = append(all, emitter.Status{Partition: p, End: s.end(p), AtEnd: true})
	}
	return all
}

func (s source) Plan(p batch.Partition, from int64, limit emitter.Limit) (batch.Range, bool) {
	end := from + from%2 + 2*limit.Records
	if s.outline {
		end = from + limit.Records
	}
	end = min(end, s.end(p))
	return batch.Range{Partition: p, Start: from, End: end}, end > from
}

func (s source) Read(_ context.Context, r batch.Range, yield func(*batch.Chunk) error) error {
	var c batch.Chunk
	for offset := r.Start + r.Start%2; offset < r.End; offset += 2 {
		c.Records = append(c.Records, batch.Record{Offset: offset, Value: []byte(s.logs[r.Partition][offset/2].value)})
	}
	return yield(&c)
}

func newWorld(t *testing.T, settings debezium.Transactions, parts ...batch.Partition) *world {
	w := &world{t: t, now: time.Unix(1, 0), logs: map[batch.Partition][]entry{}, cursors: map[batch.Partition]int64{}}
	settings.NewReader = debezium.ReadJSON
	tables := map[string][]string{}
	w.config = align.Config{
		Transactions: &plan.Transactions{Commits: "commits", Sources: map[string]*debezium.Transactions{"a": &settings, "b": &settings}},
		Cursor:       func(p batch.Partition) int64 { return w.cursors[p] },
		Learn: func(_ context.Context, source string, _ int, table string) error {
			tables[source] = append(tables[source], table)
			return nil
		},
		Tables: tables, MaxBytes: 1 << 20, Logger: hclog.NewNullLogger(),
	}
	for _, id := range []string{"a", "b", "commits"} {
		own := slices.DeleteFunc(append(slices.Clone(parts), commits), func(p batch.Partition) bool { return p.Source != id })
		w.config.Emitters = append(w.config.Emitters, source{world: w, id: id, parts: own})
	}
	w.restart()
	return w
}

func (w *world) restart() { w.group = align.NewGroup(w.config) }

func (w *world) end(p batch.Partition) int64 { return 2 * int64(len(w.logs[p])) }

func (w *world) write(entries ...entry) {
	for _, e := range entries {
		w.logs[e.to] = append(w.logs[e.to], e)
	}
}

// choose returns the records of the next batch. They count as committed unless the batch is dropped.
func (w *world) choose(limit int64, drop bool) (taken []entry, moved bool, _ error) {
	if w.group.Stale() {
		err := w.group.Reset(func(yield func(cdc.AppliedCommit, error) bool) {
			_ = slices.ContainsFunc(w.stored, func(c cdc.AppliedCommit) bool { return !yield(c, nil) })
		})
		if err != nil {
			return nil, false, err
		}
	}
	ranges, err := w.group.Choose(w.t.Context(), emitter.Limit{Records: limit}, w.now)
	if drop {
		return nil, len(ranges) > 0, err
	}
	for _, r := range ranges {
		if r.Start != w.cursors[r.Partition] || r.End <= r.Start {
			w.t.Fatalf("range %v from %d", r, w.cursors[r.Partition])
		}
		for offset := r.Start + r.Start%2; offset < r.End; offset += 2 {
			e := w.logs[r.Partition][offset/2]
			taken = append(taken, e)
			if e.tx != 0 && e.order == 0 {
				at := plan.Origin{Partition: e.to, Offset: offset}
				w.stored = append(w.stored, cdc.AppliedCommit{Origin: at, ID: cdc.HashID(fmt.Sprint(e.tx))})
			}
		}
		w.cursors[r.Partition] = r.End
	}
	return taken, len(ranges) > 0, err
}

// drain plans batches while there are any, and returns the transactions of their events.
func (w *world) drain(limit int64) (batches [][]int, _ error) {
	for {
		taken, moved, err := w.choose(limit, false)
		if err != nil || !moved {
			return batches, err
		}
		var events []int
		for _, e := range taken {
			if e.order > 0 {
				events = append(events, e.tx)
			}
		}
		if events != nil {
			batches = append(batches, events)
		}
	}
}

func (w *world) expect(limit int64, want string) {
	w.t.Helper()
	got, err := w.drain(limit)
	if text := fmt.Sprint(got, err); !strings.Contains(text, want) {
		w.t.Errorf("got %.300s, want %s", text, want)
	}
}

// emitted returns what a connector that crashes now and then writes, by partition, and the events of each transaction.
func emitted(r *rand.Rand, parts []batch.Partition) (logs map[batch.Partition][]entry, events map[int]int) {
	var all []entry
	logs, events = map[batch.Partition][]entry{}, map[int]int{}
	for tx := 1; tx <= 30; tx++ {
		var touched []batch.Partition
		for range r.IntN(6) {
			p := append(parts, topicOf("unread", 0))[r.IntN(len(parts)+1)]
			touched = append(touched, p)
			if p.Source != "unread" {
				events[tx]++
			}
		}
		all = append(all, transaction(tx, touched...)...)
		free := []string{"", "not JSON", `{"op":"r","source":{},"transaction":null}`}
		all = append(all, entry{to: parts[r.IntN(len(parts))], value: free[r.IntN(len(free))]})
	}
	lost := map[batch.Partition]bool{} // since the connector last stored its offset
	for i, flushed := 0, 0; i < len(all); i++ {
		if e := all[i]; !lost[e.to] {
			logs[e.to] = append(logs[e.to], e)
		}
		switch n := r.IntN(40); {
		case n == 0 || len(lost) > 0 && (n < 8 || i == len(all)-1):
			i = flushed - 1
			clear(lost)
		case n == 1:
			lost[append(parts, commits)[r.IntN(len(parts)+1)]] = true
		case n < 12 && len(lost) == 0:
			flushed = i + 1
		}
	}
	return logs, events
}

func TestBatchesHaveWholeTransactionsInOrder(t *testing.T) {
	seeds := uint64(100)
	if testenv.Full() {
		seeds = 10_000
	}
	parts := slices.Clip([]batch.Partition{topicOf("a", 0), topicOf("a", 1), topicOf("b", 0), topicOf("b", 1)})
	for seed := range seeds {
		r, w := rand.New(rand.NewPCG(seed, 0)), newWorld(t, debezium.Transactions{}, parts...)
		logs, events := emitted(r, parts)
		w.outline = seed%2 == 0
		applied := map[int]map[int]bool{}
		for busy := true; busy; {
			busy = false
			for _, p := range append(parts, commits) {
				rest := logs[p][len(w.logs[p]):]
				w.write(rest[:min(len(rest), r.IntN(3)*r.IntN(5))]...)
				busy = busy || len(rest) > 0
			}
			if r.IntN(10) == 0 {
				w.restart()
			}
			taken, moved, err := w.choose(1+r.Int64N(8), r.IntN(10) == 0)
			busy = busy || moved
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			for _, e := range taken {
				if applied[e.tx] == nil {
					applied[e.tx] = map[int]bool{}
				}
				applied[e.tx][e.order] = true
			}
			for tx, records := range applied {
				if tx > 0 && (len(records) != events[tx]+1 || tx > 1 && applied[tx-1] == nil) {
					t.Fatalf("seed %d: transaction %d has %d events, and these records are applied: %v", seed, tx, events[tx], records)
				}
			}
		}
		for _, p := range append(parts, commits) {
			reason, _ := w.group.Waits()
			if w.cursors[p] != w.end(p) {
				t.Fatalf("seed %d: %s stops at %d of %d: %s", seed, p, w.cursors[p], w.end(p), reason)
			}
		}
	}
}

func TestLaggingTopicHoldsTheOthers(t *testing.T) {
	a, b := topicOf("a", 0), topicOf("b", 0)
	w, tx := newWorld(t, debezium.Transactions{}, a, b), transaction(1, a, b)
	w.write(tx[0], tx[1], tx[3])
	w.expect(1, "[] <nil>")
	if reason, _ := w.group.Waits(); !w.group.Holds(a) || w.group.Holds(b) ||
		!strings.Contains(reason, "source b has 0 of its 1 events for table public.b") {
		t.Errorf("it waits with the reason %q", reason)
	}
	if ends := w.group.Reachable(map[batch.Partition]int64{a: 2, b: 0, commits: 4}); ends[a] != 0 || ends[commits] != 2 {
		t.Errorf("a bounded run ends at %v", ends)
	}
	if ends := w.group.Reachable(map[batch.Partition]int64{a: 2, b: 2, commits: 4}); ends[a] != 2 {
		t.Errorf("a bounded run ends at %v, although the rest is being fetched", ends)
	}
	w.write(tx[2])
	w.expect(1, "[[1 1]] <nil>")
}

func TestTransactionOverridesTheLimit(t *testing.T) {
	a, b := topicOf("a", 0), topicOf("b", 0)
	large := transaction(1, append(slices.Repeat([]batch.Partition{a}, 3000), b)...)
	w := newWorld(t, debezium.Transactions{}, a, b)
	w.write(slices.Concat(large, transaction(2, a), transaction(3, a))...)
	if got, err := w.drain(1); err != nil || len(got) != 3 || len(got[0]) != 3001 {
		t.Errorf("%d batches, error %v", len(got), err)
	}

	w = newWorld(t, debezium.Transactions{}, a, b)
	w.config.MaxBytes = 1000
	w.restart()
	w.write(large...)
	w.expect(1, "have more than 1000 bytes")
}

func TestTransactionThatCannotBeComplete(t *testing.T) {
	a, b := topicOf("a", 0), topicOf("b", 0)
	for cause, lost := range map[string]int{"source b has 0 of its 1 events": 2, "has no commit of that one": 3} {
		entries := slices.Concat(slices.Delete(transaction(1, a, b), lost, lost+1), transaction(2, a, b))
		w := newWorld(t, debezium.Transactions{}, a, b)
		w.write(entries...)
		w.expect(10, cause)

		w = newWorld(t, debezium.Transactions{Timeout: time.Minute}, a, b) // the remedy
		w.write(entries...)
		w.expect(10, "<nil>")
		if w.cursors[a] != w.end(a) || w.cursors[b] != w.end(b) {
			t.Errorf("%s: a timeout leaves the cursors at %v", cause, w.cursors)
		}
	}
}

func TestIncompleteTransactionsShareATimeout(t *testing.T) {
	a, b := topicOf("a", 0), topicOf("b", 0)
	w := newWorld(t, debezium.Transactions{Timeout: time.Minute}, a, b)
	for tx := 1; tx <= 3; tx++ {
		w.write(slices.Delete(transaction(tx, a, b), 2, 3)...)
	}
	w.expect(10, "[] <nil>")
	if due := w.group.Due(); !due.Equal(w.now.Add(time.Minute)) {
		t.Errorf("the timeout is due at %v", due)
	}
	w.now = w.now.Add(time.Minute)
	next := transaction(4, a, b)
	w.write(next[0], next[1], next[3])
	w.expect(10, "[[1] [2] [3]] <nil>")
	w.write(next[2])
	w.expect(10, "[[4 4]] <nil>")
}

func TestRoutedTableIsKnownFromItsDeclarationOrItsEvents(t *testing.T) {
	a, b := topicOf("a", 0), batch.Partition{Source: "b", Topic: "routed"}
	w, tx := newWorld(t, debezium.Transactions{}, a, b), transaction(2, a, b)
	w.write(transaction(1, b)...)
	w.expect(10, "[[1]]")
	w.restart()
	w.write(tx[0], tx[1], tx[3])
	w.expect(10, "[] <nil>")

	w = newWorld(t, debezium.Transactions{}, a, b)
	w.config.Sources["b"] = &debezium.Transactions{Tables: []string{"public.b"}, NewReader: debezium.ReadJSON}
	w.restart()
	w.write(tx[0], tx[1], tx[3])
	w.expect(10, "[] <nil>")
}

func TestSourceWithoutPartitionsMayGetTheRest(t *testing.T) {
	a, b := topicOf("a", 0), topicOf("b", 0)
	w, tx := newWorld(t, debezium.Transactions{}, a), transaction(1, a, b)
	w.write(tx[0], tx[1], tx[3])
	w.expect(10, "[] <nil>")
	if reason, _ := w.group.Waits(); !strings.Contains(reason, "source b has no topic or file yet") {
		t.Errorf("it waits with the reason %q", reason)
	}
	w.config.Emitters[1] = source{world: w, id: "b", parts: []batch.Partition{b}}
	w.restart()
	w.write(tx[2])
	w.expect(10, "[[1 1]] <nil>")
}

func TestWaitForAGuessedTableNamesTheRemedy(t *testing.T) {
	a := topicOf("a", 0)
	w, tx := newWorld(t, debezium.Transactions{}, a, batch.Partition{Source: "b", Topic: "b.jsonl"}), transaction(1, a, topicOf("b", 0))
	w.write(tx[0], tx[1], tx[3])
	w.expect(10, "[] <nil>")
	if reason, _ := w.group.Waits(); !strings.Contains(reason, "list it under tables") {
		t.Errorf("it waits with the reason %q", reason)
	}
}

func TestFreeRecordsCountForTheSizeOfATransaction(t *testing.T) {
	a, b := topicOf("a", 0), topicOf("b", 0)
	tx, free := transaction(1, a, a), slices.Repeat([]entry{{to: a, value: `{"op":"r","source":{}}`}}, 3000)
	w := newWorld(t, debezium.Transactions{}, a, b)
	w.config.MaxBytes = 16 << 10
	w.restart()
	w.write(slices.Concat(tx[:2], free, tx[2:])...)
	w.expect(1, "have more than 16384 bytes")
}

// fetching is a source whose partition behind has records that it has not fetched yet.
type fetching struct {
	source
	behind batch.Partition
}

func (s fetching) Status() []emitter.Status {
	all := s.source.Status()
	for i := range all {
		all[i].AtEnd = all[i].Partition != s.behind
	}
	return all
}

func TestAFullPartitionWaitsForOneThatLags(t *testing.T) {
	full, lagging := topicOf("a", 0), topicOf("a", 1)
	tx, free := transaction(1, full, lagging), slices.Repeat([]entry{{to: full, value: `{"op":"r","source":{}}`}}, 3000)
	w := newWorld(t, debezium.Transactions{}, full, lagging, topicOf("b", 0))
	w.config.MaxBytes, w.config.Emitters[0] = 16<<10, fetching{w.config.Emitters[0].(source), lagging}
	w.restart()
	w.write(slices.Concat(tx[:2], free, tx[3:])...)
	w.expect(1, "[] <nil>")
	w.write(tx[2])
	w.expect(1, "[[1 1]] <nil>")
}

// The routed topic may have events of the table that is not read, and is too full to find that out.
func TestAFullPartitionWithUnknownTablesStopsTheRun(t *testing.T) {
	routed := batch.Partition{Source: "b", Topic: "routed"}
	tx := transaction(1, routed, topicOf("unread", 0))
	free := slices.Repeat([]entry{{to: routed, value: `{"op":"r","source":{}}`}}, 3000)
	w := newWorld(t, debezium.Transactions{}, topicOf("a", 0), routed)
	w.config.MaxBytes = 16 << 10
	w.restart()
	w.write(slices.Concat(tx[:2], free, tx[3:])...)
	w.expect(1, "have more than 16384 bytes")
}
