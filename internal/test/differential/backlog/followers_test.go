package backlog

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
)

// TestRankingsAndTotalsFollowCorrectedWindows feeds late records to a ranking or a total of windows in SQL. After each
// batch, its sink must have the result for the windows that are due. In the end, its operators must have no rows.
func TestRankingsAndTotalsFollowCorrectedWindows(t *testing.T) {
	drawn := options{}
	for _, seed := range consecutive(*first, cases()) {
		c := drawFollowerCase(seed)
		drawn.add(c.drawn)
		if !t.Run(fmt.Sprint(seed), c.run) {
			t.Logf("seed %d:\n%s\n%v", seed, c.text(), c.batches)
		}
	}
	requireAllDrawn(t, drawn)
}

// The sizes of the windows of the sums, and of those that add them up again, in seconds.
const (
	shortWindow = 4
	longWindow  = 12
)

// boardRow is a row of sums, or of a follower. The columns that a query lacks are 0.
type boardRow struct{ Since, K, V, Place int64 }

// follower is a query of the view sums, with its model.
type follower struct {
	query   string
	size    int64 // of the windows of its last aggregate
	compute func(sums []boardRow) []boardRow
}

func rankingOf(function, order string, place func(sorted []boardRow, i int) int) follower {
	query := fmt.Sprintf(`SELECT since, k, v, place FROM
		(SELECT *, %s() OVER (PARTITION BY since ORDER BY %s) AS place FROM sums) r WHERE place <= 2`, function, order)
	return follower{query, shortWindow, func(sums []boardRow) (ranked []boardRow) {
		for _, rows := range byWindow(sums, shortWindow) {
			slices.SortFunc(rows, func(a, b boardRow) int { return cmp.Or(cmp.Compare(b.V, a.V), cmp.Compare(a.K, b.K)) })
			for i, r := range rows {
				r.Place = int64(place(rows, i))
				if r.Place <= 2 {
					ranked = append(ranked, r)
				}
			}
		}
		return ranked
	}}
}

func totalOf(query string, size int64, value func(sums []boardRow) int64) follower {
	return follower{query, size, func(sums []boardRow) (totals []boardRow) {
		for since, rows := range byWindow(sums, size) {
			totals = append(totals, boardRow{Since: since, V: value(rows)})
		}
		return totals
	}}
}

func byWindow(rows []boardRow, size int64) map[int64][]boardRow {
	all := map[int64][]boardRow{}
	for _, r := range rows {
		all[r.Since/size*size] = append(all[r.Since/size*size], r)
	}
	return all
}

func sameValue(a, b boardRow) bool { return a.V == b.V }
func byValue(a, b boardRow) int    { return cmp.Compare(a.V, b.V) }

func sumOfRows(rows []boardRow) (sum int64) {
	for _, r := range rows {
		sum += r.V
	}
	return sum
}

const longTotals = "SELECT window_start AS since, sum(v)::bigint AS v FROM sums, tumble(since, interval '12 s') GROUP BY 1"

var followers = map[string]follower{
	"row_number": rankingOf("row_number", "v DESC, k", func(_ []boardRow, i int) int { return i + 1 }),
	"rank": rankingOf("rank", "v DESC", func(rows []boardRow, i int) int {
		return 1 + slices.IndexFunc(rows, func(r boardRow) bool { return sameValue(r, rows[i]) })
	}),
	"dense_rank": rankingOf("dense_rank", "v DESC", func(rows []boardRow, i int) int {
		return len(slices.CompactFunc(slices.Clone(rows[:i+1]), sameValue))
	}),
	"sum": totalOf("SELECT since, sum(v)::bigint AS v FROM sums GROUP BY since", shortWindow, sumOfRows),
	"min by end": totalOf("SELECT until - interval '4 s' AS since, min(v) AS v FROM sums GROUP BY until", shortWindow,
		func(rows []boardRow) int64 { return slices.MinFunc(rows, byValue).V }),
	"distinct on": totalOf("SELECT DISTINCT ON (since) since, v FROM sums ORDER BY since, v DESC", shortWindow,
		func(rows []boardRow) int64 { return slices.MaxFunc(rows, byValue).V }),
	"longer windows": totalOf(longTotals, longWindow, sumOfRows),
	"total of a ranking": totalOf(`SELECT since, sum(v)::bigint AS v FROM
		(SELECT *, row_number() OVER (PARTITION BY since ORDER BY v DESC) AS place FROM sums) r WHERE place <= 2 GROUP BY 1`,
		shortWindow, func(rows []boardRow) int64 {
			return sumOfRows(slices.SortedFunc(slices.Values(rows), byValue)[max(len(rows)-2, 0):])
		}),
	"keys": totalOf(`SELECT window_start AS since, count(*) AS v FROM
		(SELECT DISTINCT k, window_start FROM a, tumble(at, interval '4 s') WHERE k >= 0) d GROUP BY 1`,
		shortWindow, func(rows []boardRow) int64 { return int64(len(rows)) }),
}

type followerCase struct {
	dice
	follower
	lateness int64
	hasEarly bool
	isReader bool // the options are those of a materialized view sums
	expires  bool // the retention ends before the test does
	batches  [][]record
}

func drawFollowerCase(seed uint64) *followerCase {
	c := &followerCase{dice: newDice(seed, 11)}
	name := c.oneOf("query", slices.Sorted(maps.Keys(followers))...)
	c.follower = followers[name]
	c.lateness = pick[int64](c.r, 0, 3, 7, 12)
	c.hasEarly = c.sometimes(3, "early results")
	c.isReader = c.sometimes(2, "a reader of a view")
	c.expires = c.sometimes(2, "a short retention")
	if name == "keys" {
		c.isReader = false
		c.lateness++
	}
	c.batches = [][]record{{{V: 1, At: start}}}
	latest := int64(start)
	for range 15 {
		var records []record
		for range c.r.IntN(6) {
			at := latest + pick[int64](c.r, 2, 2, 2, 2, 20) - c.r.Int64N(pick(c.r, 4, 4, c.lateness+10))
			records = append(records, record{K: c.r.Int64N(4), V: c.r.Int64N(4) - 1, At: at})
			latest = max(latest, at)
		}
		c.batches = append(c.batches, records)
	}
	c.batches = append(c.batches, []record{closingRecord}, nil, nil, nil)
	return c
}

func (c *followerCase) text() string {
	options := "emit = 'updates'"
	if c.lateness > 0 {
		options = fmt.Sprintf("allowed_lateness = '%ds'", c.lateness)
	}
	if c.hasEarly {
		options += ", early_results = '0s'"
	}
	sums, board := "VIEW sums", "board WITH ("+options+")"
	if c.isReader {
		sums, board = "MATERIALIZED VIEW sums WITH ("+options+")", "board"
	}
	text := fmt.Sprintf(`CREATE TABLE a (k bigint, v bigint, at timestamptz)
	WITH (connector = 'file', paths = 'a', format = 'json', types.at = 'timestamp_s', event_time = 'at', lateness = '0s');
CREATE %s AS SELECT k, sum(v)::bigint AS v, window_start AS since, window_end AS until
	FROM a, tumble(at, interval '4 s') WHERE k >= 0 GROUP BY 1, 3, 4;
CREATE MATERIALIZED VIEW %s AS %s;
CREATE TABLE changes WITH (connector = 'file', dir = 'changes', changes.op = 'op') AS SELECT * FROM board;
`, sums, board, c.query)
	if c.expires {
		text += "SET window_retention = '2s';"
	}
	return text
}

func (c *followerCase) run(t *testing.T) {
	parsed, err := spec.Parse("board.sql", []byte(c.text()), spec.Options{})
	if err != nil {
		t.Fatal(err)
	}
	pl := must(engine.FromSpec(parsed).Plan())
	from := must(scripted.ParsePartition(pl, "a"))
	var steps []scripted.Step
	for _, records := range c.batches {
		step := scripted.Step{Records: map[batch.Partition][]batch.Record{}}
		for _, r := range records {
			step.Records[from] = append(step.Records[from], r.encoded())
		}
		steps = append(steps, step)
	}
	runBatches(t, c.r, pl, steps, func(snap *pebblestate.Snapshot, outputs scripted.Outputs) {
		rows := c.compareBatches(t, outputs)
		if stored := len(rowsOf(t, snap, "board")); !c.expires && stored != rows {
			t.Errorf("the view has %d rows, want %d", stored, rows)
		}
		c.requireEmptyStates(t, pl, snap)
	})
}

// compareBatches compares the sink with the model after each batch, and returns its last number of rows.
func (c *followerCase) compareBatches(t *testing.T, outputs scripted.Outputs) (rows int) {
	sums := map[boardRow]int64{}
	got := map[boardRow]int{}
	var watermark int64
	for n, records := range c.batches {
		next := watermark
		for _, r := range records {
			if since := r.At / shortWindow * shortWindow; r.K >= 0 && since+shortWindow+c.lateness > watermark {
				sums[boardRow{Since: since, K: r.K}] += r.V
			}
			next = max(next, r.At)
		}
		for _, r := range outputs["changes"][batch.Txid(n+1)] {
			applyBoardChange(got, r.Value)
		}
		due := c.compute(c.dueSums(sums, watermark))
		want := map[boardRow]int{}
		for _, r := range due {
			want[r]++
		}
		if !maps.Equal(got, want) {
			t.Fatalf("after batch %d, the sink has\n%v, but the model has\n%v", n+1, got, want)
		}
		watermark = next
		rows = len(due)
	}
	return rows
}

// dueSums returns the sums that the results must cover under a watermark.
func (c *followerCase) dueSums(sums map[boardRow]int64, watermark int64) (due []boardRow) {
	size := c.size
	if c.isReader {
		size = shortWindow
	}
	for r, sum := range sums {
		if c.hasEarly || c.lateness == 0 || r.Since/size*size+size <= watermark {
			due = append(due, boardRow{Since: r.Since, K: r.K, V: sum})
		}
	}
	return due
}

func applyBoardChange(rows map[boardRow]int, text []byte) {
	var change struct {
		Op          string
		Since       time.Time
		K, V, Place int64
	}
	must(0, json.Unmarshal(text, &change))
	r := boardRow{change.Since.Unix(), change.K, change.V, change.Place}
	rows[r] += map[string]int{"insert": 1, "delete": -1}[change.Op]
	if rows[r] == 0 {
		delete(rows, r)
	}
}

// requireEmptyStates checks the states after all windows have closed. Only results stay for their retention.
func (c *followerCase) requireEmptyStates(t *testing.T, pl *plan.Plan, snap *pebblestate.Snapshot) {
	checked := 0
	for _, s := range pl.Definition.States {
		name := s.Schema.Name
		isResult := s.Schema.Kind == "aggregate" || strings.HasPrefix(name, "board") || strings.HasPrefix(name, "sums") ||
			strings.HasPrefix(name, "changes")
		if isResult && !c.expires {
			continue
		}
		checked++
		for range snap.Scan(t.Context(), name, nil, nil) {
			t.Fatalf("state %s still has rows", name)
		}
	}
	if checked == 0 {
		t.Error("the plan has no follower")
	}
}
