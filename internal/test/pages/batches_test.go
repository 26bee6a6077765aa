package pages

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/state"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// everyOperator has each operator of SQL that uses pages.
const everyOperator = `
CREATE TABLE orders (id text, customer text, cents bigint, at timestamptz)
  WITH (connector = 'file', paths = 'orders', format = 'json', event_time = 'at', lateness = '3s', dedup.by = 'id', dedup.ttl = '20s');
CREATE TABLE payments (id text, at timestamptz)
  WITH (connector = 'file', paths = 'payments', format = 'json', event_time = 'at', lateness = '3s');
CREATE TABLE limits (customer text PRIMARY KEY, cents bigint, at timestamptz)
  WITH (connector = 'file', paths = 'limits', format = 'json', event_time = 'at', lateness = '10s', history = '1h');
CREATE TABLE unpaid WITH (connector = 'file', dir = 'unpaid', format = 'json', emit = 'final') AS
  SELECT o.id FROM orders o LEFT JOIN payments p ON p.id = o.id AND p.at BETWEEN o.at AND o.at + interval '15 seconds'
  WHERE p.id IS NULL;
CREATE TABLE paid WITH (connector = 'file', dir = 'paid', format = 'json') AS
  SELECT o.id, p.at FROM orders o JOIN payments p ON p.id = o.id AND p.at BETWEEN o.at AND o.at + interval '10 seconds';
CREATE TABLE buyers WITH (connector = 'file', dir = 'buyers', format = 'json', emit = 'final') AS
  SELECT window_start, count(DISTINCT customer) AS n FROM orders, hop(at, interval '5 seconds', interval '15 seconds')
  GROUP BY window_start;
CREATE TABLE sessions WITH (connector = 'file', dir = 'sessions', format = 'json', emit = 'final') AS
  SELECT customer, began, count(*) AS n
  FROM (SELECT *, session_start(at, interval '5 seconds') OVER (PARTITION BY customer) AS began FROM orders) s
  GROUP BY customer, began;
CREATE TABLE spent WITH (connector = 'file', dir = 'spent', format = 'json', emit = 'final') AS
  SELECT id, sum(cents) OVER (PARTITION BY customer ORDER BY at RANGE interval '10 seconds' PRECEDING) AS cents FROM orders;
CREATE TABLE limited WITH (connector = 'file', dir = 'limited', format = 'json') AS
  SELECT o.id, l.cents FROM orders o JOIN limits FOR SYSTEM_TIME AS OF o.at l ON l.customer = o.customer;
`

const pagedOperators = 7

// randomSteps returns batches of very different sizes, whose keys recur.
func randomSteps(rng *rand.Rand, pl *plan.Plan) (steps []scripted.Step) {
	now := scripted.Clock.Add(-time.Hour)
	for range 25 {
		step := scripted.Step{Records: map[batch.Partition][]batch.Record{}}
		add := func(source, fields string, args ...any) {
			part := must(scripted.ParsePartition(pl, source))
			at := now.Add(-time.Duration(rng.IntN(3000)) * time.Millisecond).Format(time.RFC3339Nano)
			text := fmt.Appendf(nil, `{%s,"at":%q}`, fmt.Sprintf(fields, args...), at)
			step.Records[part] = append(step.Records[part], batch.Record{Value: text})
		}
		now = now.Add([]time.Duration{0, 0, time.Second, 4 * time.Second, 30 * time.Second}[rng.IntN(5)])
		for range []int{1, 5, 40, 120}[rng.IntN(4)] {
			now = now.Add(20 * time.Millisecond)
			add("orders", `"id":"o%d","customer":"c%d","cents":%d`, rng.IntN(500), rng.IntN(80), rng.IntN(100))
			add("payments", `"id":"o%d"`, rng.IntN(500))
			add("limits", `"customer":"c%d","cents":%d`, rng.IntN(80), rng.IntN(100))
		}
		steps = append(steps, step)
	}
	return steps
}

func newStore(t *testing.T, pl *plan.Plan) *pebblestate.DB {
	db := must(pebblestate.Open(t.Context(), pebblestate.Options{
		Dir: "data", FS: vfs.NewMem(), Pipeline: pl.Name, Shards: 3, CreateIfMissing: true,
	}))
	t.Cleanup(func() { must(0, db.Close()) })
	return db
}

// contentOf returns the chain of a store's ledger, which covers its sinks, and its rows as they would be without pages.
func contentOf(t *testing.T, pl *plan.Plan, db *pebblestate.DB) map[string][]string {
	content := map[string][]string{}
	for _, e := range must(scripted.Entries(t.Context(), db)) {
		content["the ledger"] = append(content["the ledger"], fmt.Sprint(e.Chain))
	}
	snap := must(db.Snapshot())
	defer snap.Close()
	program := compute.NewProgram(pl, db.Shards())
	for _, s := range compute.SchemasOf(pl) {
		for row, err := range program.PlainRows(t.Context(), snap, s.Name) {
			content[s.Name] = append(content[s.Name], fmt.Sprintf("%x=%x", must(row, err).Key, row.Value))
		}
	}
	return content
}

func tinyPages(rng *rand.Rand) paging.Config {
	return paging.Config{Sizes: paging.Sizes{
		Page: 512 << rng.IntN(3), Tail: 1 << rng.IntN(8), Chunk: 64 << rng.IntN(6), Evicted: 1 + rng.IntN(8),
		Counted: 1 + rng.IntN(8), DroppedHashBits: []int{0, 27, 32}[rng.IntN(3)],
	}}
}

func TestTinyPagesEqualPlainRows(t *testing.T) {
	for _, seed := range testenv.Seeds(t, 3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			pl := must(must(spec.Parse("orders.sql", []byte(everyOperator), spec.Options{})).Plan())
			script := must(scripted.NewScript(pl, "pages", nil, randomSteps(rng, pl)))
			in := script.Input()
			pl = script.Plan(pl)
			plain := newStore(t, pl)
			rows := scripted.Circumstances{Procs: 1, Pending: 1, Pages: paging.Config{IndexBytes: paging.NoIndex}}
			must(0, in.Run(t.Context(), pl, plain, rows))
			want := contentOf(t, pl, plain)
			compare := func(when string, db *pebblestate.DB) {
				t.Helper()
				got := contentOf(t, pl, db)
				for name := range want {
					if !slices.Equal(got[name], want[name]) {
						t.Errorf("%s, %s has\n%q, want\n%q", when, name, got[name], want[name])
					}
				}
				if len(got) != len(want) {
					t.Errorf("%s, %d states have rows, want %d", when, len(got), len(want))
				}
			}

			withPages := map[string]bool{}
			c := scripted.Circumstances{Procs: 2, Pending: 4, Check: true, Pages: tinyPages(rng)}
			c.OnWrites = func(_ batch.Txid, sets []*state.WriteSet) {
				for _, set := range sets {
					if slices.ContainsFunc(slices.Concat(set.Shards...), func(w state.Write) bool { return index.IsPageKey(w.Key) }) {
						withPages[set.State] = true
					}
				}
			}
			paged := newStore(t, pl)
			must(0, in.Run(t.Context(), pl, paged, c))
			compare("with pages", paged)
			listed := slices.Sorted(slices.Values(compute.PagedStates(pl)))
			if len(listed) != pagedOperators || !slices.Equal(slices.Sorted(maps.Keys(withPages)), listed) {
				t.Errorf("these states have had pages: %v, but these are listed: %v", withPages, listed)
			}
			spilling := scripted.Circumstances{Procs: 3, Pending: 3, Wire: true, Spill: 4 << 10, Pages: c.Pages}
			if diff := must(in.OnSlots(t.Context(), pl, paged, 2, spilling)); diff != "" {
				t.Errorf("on slots: %s", diff)
			}

			restarted := newStore(t, pl)
			all := in.Batches
			for n := 0; n < len(all); {
				n = min(n+1+rng.IntN(5), len(all))
				in.Batches = all[:n]
				c := scripted.Circumstances{Procs: 2, Pending: 4, Spill: int64(rng.IntN(2)) << 12, Pages: tinyPages(rng)}
				c.Pages.IndexBytes = []int64{0, 0, 500, 5000, paging.NoIndex}[rng.IntN(5)]
				must(0, in.Run(t.Context(), pl, restarted, c))
			}
			compare("after restarts with other limits", restarted)
		})
	}
}

// A replay compares the stores with PlainRows, so that must not hide a timer that would never fire.
func TestPlainRowsShowAMissingTimerOfAShard(t *testing.T) {
	pl := must(must(spec.Parse("orders.sql", []byte(everyOperator), spec.Options{})).Plan())
	script := must(scripted.NewScript(pl, "pages", nil, randomSteps(rand.New(rand.NewPCG(1, 1)), pl)))
	pl = script.Plan(pl)
	db := newStore(t, pl)
	must(0, script.Input().Run(t.Context(), pl, db, scripted.Circumstances{Procs: 1, Pending: 1}))
	before := contentOf(t, pl, db)[compute.TimersState]

	snap := must(db.Snapshot())
	defer snap.Close()
	var lost []byte
	must(db.Load(t.Context(), compute.TimersSchema(), func(yield func(pebblestate.Row, error) bool) {
		for row, err := range snap.Scan(t.Context(), compute.TimersState, nil, nil) {
			if _, key, _ := compute.ParseTimerKey(row.Key); lost == nil && index.IsPageKey(key) {
				lost = bytes.Clone(row.Key)
			} else if !yield(row, err) {
				return
			}
		}
	}))
	if after := contentOf(t, pl, db)[compute.TimersState]; lost == nil || slices.Equal(before, after) {
		t.Errorf("the timers are the same without %x", lost)
	}
}
