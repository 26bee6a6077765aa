package adhoc

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/cluster/share"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/txstate"
)

const slotCount = 3

// emptyJournal is a journal that discards its images.
type emptyJournal struct {
	txstate.Journal
	txstate.JournalView
}

func (emptyJournal) Fence(context.Context) error { return nil }

func (emptyJournal) Head() txstate.JournalHead { return txstate.JournalHead{} }

func (j emptyJournal) Read(_ context.Context, f func(txstate.JournalView) error) error { return f(j) }

func (emptyJournal) Replace(context.Context, txstate.Mark, iter.Seq2[[]byte, error]) error {
	return nil
}

// slotWorld is a world whose rows can move to slots, which count their requests.
type slotWorld struct {
	world
	homes    map[string]func([]byte) int
	shares   [slotCount]*share.Share
	requests atomic.Int64
}

// newSlotWorld runs a pipeline over 5,000 accounts.
func newSlotWorld(t *testing.T, file, text string) *slotWorld {
	pl := must(must(spec.Parse(file, []byte(text), spec.Options{})).Plan())
	w := &slotWorld{world: world{T: t, answers: query.NewAnswers(pl)}}
	home := func(name string, key []byte) int { return w.homes[name](key) }
	remote := share.NewRemote(slotCount, home, w.serve)
	w.db = must(pebblestate.Open(t.Context(), pebblestate.Options{Dir: t.TempDir(), Pipeline: "p", CreateIfMissing: true, Remote: remote}))
	t.Cleanup(func() { _ = w.db.Close() })
	w.homes = compute.Homes(pl, w.db.Shards())
	var records []batch.Record
	for id := range 5000 {
		records = append(records, account(id, id))
	}
	step := scripted.Step{Records: map[batch.Partition][]batch.Record{{Source: "accounts", Topic: "accounts"}: records}}
	script := must(scripted.NewScript(pl, "p", nil, []scripted.Step{step}))
	w.check(script.Input().Run(t.Context(), script.Plan(pl), w.db, scripted.Circumstances{Procs: 1, Pending: 1}))
	return w
}

func (w *slotWorld) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *slotWorld) serve(ctx context.Context, slot int, request []byte) ([]byte, error) {
	const opHold = 4 // the number of these requests depends on the time that a read takes
	if request[1] != opHold {
		w.requests.Add(1)
	}
	return w.shares[slot].Serve(ctx, request)
}

func (w *slotWorld) moveToSlots() {
	p := pebblestate.Placement{Generation: 1, Slots: slotCount, States: slices.Sorted(maps.Keys(w.homes))}
	w.check(w.db.Place(w.Context(), p))
	snap := must(w.db.Snapshot())
	defer snap.Close()
	seeder := share.NewSeeder(w.homes)
	defer seeder.Close()
	for slot := range w.shares {
		store := pebblestate.Options{Dir: w.TempDir(), Pipeline: "p"}
		s, _, err := share.Open(w.Context(), share.Config{Slot: slot, Slots: slotCount, Journal: emptyJournal{}, Store: store})
		w.check(err)
		w.Cleanup(func() { _ = s.Close() })
		w.shares[slot] = s
		w.check(s.Seed(w.Context(), p.Generation, snap.Txid(), func(ctx context.Context, request []byte) ([]byte, error) {
			return seeder.Serve(ctx, w.db, request)
		}))
	}
	p.Seeded = true
	w.check(w.db.Place(w.Context(), p))
}

// slotRead is a read, with the number of its rows and of its requests to all slots together.
type slotRead struct {
	read           func(text string) lines
	text           string
	rows, requests int
}

// compare requires the slots to give the same answers as the whole store.
func (w *slotWorld) compare(reads []slotRead) {
	var want []lines
	for _, r := range reads {
		want = append(want, r.read(r.text))
	}
	w.moveToSlots()
	for i, r := range reads {
		w.requests.Store(0)
		got := r.read(r.text)
		if !slices.Equal(got, want[i]) {
			w.Errorf("%.90s: got %.200s, want %.200s", r.text, fmt.Sprint(got), fmt.Sprint(want[i]))
		}
		if n := int(w.requests.Load()); len(got) != r.rows || n != r.requests {
			w.Errorf("%.90s: %d rows in %d requests, want %d in %d", r.text, len(got), n, r.rows, r.requests)
		}
	}
}

func (w *slotWorld) sql(text string) lines {
	return must(w.ask(New(w.answers, query.SQLOptions{}), text, time.Hour))[1:]
}

// byKey reads "TABLE KEY" as the API's route for the rows of a state does.
func (w *slotWorld) byKey(text string) (l lines) {
	snap := must(w.db.Snapshot())
	defer snap.Close()
	words := strings.Fields(text)
	w.check(must(w.answers.Table(snap, words[0])).Rows(w.Context(), words[1:], l.Row))
	return l
}

// call calls the pipeline's query.
func (w *slotWorld) call(args string) (l lines) {
	snap := must(w.db.Snapshot())
	defer snap.Close()
	q := w.answers.Plan().Queries[0]
	w.check(must(w.answers.Ask(w.Context(), q, must(q.Decode([]byte(args))), snap, time.Time{})).Rows(l.Row))
	return l
}

// multiples lists the first n multiples of a step.
func multiples(n, step int) string {
	all := make([]string, n)
	for i := range all {
		all[i] = fmt.Sprint(i * step)
	}
	return strings.Join(all, ",")
}

func TestViewsInSlotsTakeFewRequests(t *testing.T) {
	t.Parallel()
	w := newSlotWorld(t, "p.sql", bank+`
		CREATE MATERIALIZED VIEW tiers AS SELECT branch, region, id % 2 AS odd, count(*) FROM accounts GROUP BY 1, 2, 3;
		CREATE MATERIALIZED VIEW wide AS SELECT id, nullif(id, 7) AS n, repeat(region, 5000) AS t FROM accounts WHERE id < 200;
		CREATE INDEX ON wide (n);`)
	hundred := multiples(100, 70) // 72 of them exist
	w.compare([]slotRead{
		{w.sql, "SELECT * FROM balances WHERE id = 5", 1, 1},
		{w.sql, "SELECT * FROM balances WHERE id IN (" + hundred + ")", 72, slotCount},
		{w.sql, "SELECT * FROM balances WHERE id = ANY ('{" + hundred + "}')", 72, slotCount},
		{w.sql, "SELECT id FROM balances WHERE id = ANY ('{" + multiples(5000, 1) + "}')", 5000, 2 * slotCount},
		{w.sql, "SELECT * FROM wide WHERE id IN (" + multiples(200, 1) + ")", 200, 2 * slotCount},
		{w.sql, "SELECT * FROM tiers WHERE branch IN (" + multiples(30, 2) + ")", 50, slotCount},
		{w.sql, "SELECT * FROM balances WHERE balance IN (" + hundred + ")", 72, 1},
		{w.sql, "SELECT * FROM balances WHERE branch IN (1, 2, 5, 9) ORDER BY branch, balance", 400, 2},
		{w.sql, "SELECT * FROM balances WHERE branch IN (1, 2, 5, 9) ORDER BY branch DESC, balance DESC", 400, 2},
		{w.sql, "SELECT * FROM balances ORDER BY balance LIMIT 10", 10, 1},
		{w.sql, "SELECT max(balance) FROM balances WHERE branch = 3", 1, 1},
		{w.sql, "SELECT id FROM wide ORDER BY n DESC NULLS LAST", 200, 5},
		{w.sql, "SELECT id FROM wide ORDER BY n NULLS FIRST LIMIT 3", 3, 2},
		// A join looks up each block of its left side, of which these have three.
		{w.sql, "SELECT a.id FROM balances b JOIN balances a ON a.id = b.id + 7 WHERE b.branch = 8", 100, 2 + 3*slotCount},
		{w.sql, "SELECT a.id FROM balances b JOIN balances a ON a.balance = b.balance + 7 WHERE b.branch = 8", 100, 2 + 3},
	})
}

func TestStreamsInSlotsTakeFewRequests(t *testing.T) {
	t.Parallel()
	w := newSlotWorld(t, "p.yaml", `pipeline: p
sources:
  accounts:
    file: {paths: [accounts]}
    decode: json
    types: {id: int, branch: int, region: string}
states:
  t: {latest: {from: accounts, key: id, fields: [branch, region]}}
  branches: {latest: {from: accounts, key: branch, fields: [region]}}
streams:
  best: {from: t, steps: [{top_n: {rows: 2, by: [id desc], per: [branch]}}]}
  ends: {from: t, steps: [{group_by: [branch]}, {aggregate: {low: min(id), high: max(id)}}]}
  pairs: {from: t, steps: [{join: {with: branches, on: {branch: branch}, unbounded: true, as: b}}]}
  wide:
    from: t
    steps:
      - set: {text: 'region + "`+strings.Repeat("x", 300)+`"'}
      - join: {with: branches, on: {branch: branch}, unbounded: true, as: b}
  untyped: {from: accounts, steps: [{group_by: [balance, id]}, {aggregate: {n: count()}}]}
queries:
  regions:
    args: {ids: string}
    steps:
      - flat_map: {word: 'split(ids, ",")'}
      - set: {id: int(word)}
      - lookup: {state: t, key: id, as: a}
    answer: {id: id, region: a.region}
`)
	thirty := multiples(30, 2) // 25 of them exist
	w.compare([]slotRead{
		{w.sql, "SELECT * FROM best WHERE branch IN (" + thirty + ")", 50, slotCount},
		{w.sql, "SELECT * FROM ends WHERE branch IN (" + thirty + ")", 25, slotCount},
		{w.sql, "SELECT * FROM pairs WHERE branch IN (" + thirty + ")", 2500, 2*slotCount + 2}, // two sides, two more pages
		{w.sql, "SELECT * FROM wide WHERE branch IN (" + multiples(32, 1) + ")", 3200, 53},     // too large to be read together
		{w.byKey, "pairs 7", 100, 3},
		{w.byKey, "untyped 1234", 1, slotCount},
		{w.call, `{"ids":"` + multiples(100, 70) + `,70"}`, 101, slotCount},
	})
}
