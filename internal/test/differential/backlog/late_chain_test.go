package backlog

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
)

// TestARowCountsExactlyOrIsReported feeds late and repeated records to chains of operators. The sink must end with what
// the chain gives for the input without the records that were reported as late. Without a lateness, a record is
// reported by stopping the run, which is then repeated without that record.
func TestARowCountsExactlyOrIsReported(t *testing.T) {
	drawn := options{}
	for _, seed := range consecutive(*first, 3*cases()) {
		c := drawLateChain(seed)
		if !t.Run(fmt.Sprint(seed), c.run) {
			t.Logf("seed %d: %q\n%s\n%v", seed, c.drawn.list(true), c.text(), c.batches)
		}
		drawn.add(c.drawn)
	}
	requireAllDrawn(t, drawn)
}

// The durations of a lateChain, in seconds.
const (
	chainTTL    = 5
	chainWithin = 3 // a record of b matches those of a that are up to this much later
	chainSize   = 6 // of a window, or the gap of a session
	chainSlide  = 2
)

// lateChain takes the records of the source a through some steps and a window to the sink out. A deduplication goes by
// Lane. A lookup in the table rates, and a join with the source b, go by K and multiply V.
type lateChain struct {
	dice
	language string
	steps    []string
	window   string
	// retracts adds an aggregate function that needs the operators which can retract.
	retracts bool

	hasLateness       bool
	lateness, allowed int64

	batches []map[string][]record // by source
}

func (c *lateChain) has(step string) bool { return slices.Contains(c.steps, step) }

func drawLateChain(seed uint64) *lateChain {
	c := &lateChain{dice: newDice(seed, 4)}
	c.language = c.oneOf("language", "go", "yaml", "sql")
	for _, step := range []string{"dedup", "lookup", "join"} {
		if c.sometimes(2, step) {
			c.steps = append(c.steps, step)
		}
	}
	if c.has("dedup") && c.has("lookup") && c.language != "sql" && c.sometimes(2, "dedup after the lookup") {
		c.steps[0], c.steps[1] = c.steps[1], c.steps[0]
	}
	c.window = c.oneOf("window", "none", "tumbling", "sliding", "session", "session")
	if c.window == "session" && c.language == "sql" && c.has("join") { // the results of a join have no column with their time
		c.window = "tumbling"
	}
	if c.window != "none" && c.sometimes(2, "allowed lateness") {
		c.allowed = pick[int64](c.r, 4, 15)
	}
	c.retracts = c.window != "none" && c.language == "sql" && c.sometimes(2, "retracting windows")
	c.hasLateness = !c.sometimes(4, "no lateness")
	if c.hasLateness {
		c.lateness = pick[int64](c.r, 0, 2)
	}
	c.drawBatches()
	return c
}

func (c *lateChain) drawBatches() {
	now, version := int64(start), int64(start-100)
	var sent []record
	oneLateIn := 3
	if !c.hasLateness {
		oneLateIn = 15
	}
	drawRecord := func() record {
		r := record{Lane: c.r.Int64N(12), K: c.r.Int64N(3), V: 1 + c.r.Int64N(1000), At: now + c.r.Int64N(3)}
		if slices.Index(c.steps, "dedup") > 0 { // a lookup reorders rows, so only equal ones may be duplicates
			r.Lane = c.r.Int64()
		}
		if c.r.IntN(oneLateIn) == 0 {
			r.At -= c.r.Int64N(pick(c.r, chainSize, 2*chainSize, 3*chainSize+c.allowed))
		}
		return r
	}
	for range 30 {
		records := map[string][]record{}
		for range c.r.IntN(4) {
			r := drawRecord()
			if len(sent) > 0 && c.r.IntN(oneLateIn+1) == 0 {
				r = pick(c.r, sent[max(len(sent)-12, 0):]...)
			}
			sent = append(sent, r)
			records["a"] = append(records["a"], r)
		}
		for range c.r.IntN(5) {
			records["b"] = append(records["b"], drawRecord())
		}
		// The table is sometimes ahead of the streams and sometimes behind, but its versions are in order.
		for until := now + c.r.Int64N(16) - 8; version < until; version += 1 + c.r.Int64N(4) {
			records["rates"] = append(records["rates"], record{K: c.r.Int64N(3), V: 1 + c.r.Int64N(9), At: version})
		}
		c.batches = append(c.batches, records)
		now += 2 + c.r.Int64N(3)
	}
	last := []record{{Lane: -1, K: -1, At: now + 1000}}
	c.batches = append(c.batches, map[string][]record{"a": last, "b": last, "rates": last}, nil)
}

// located is a record with its location, and the number of its batch.
type located struct {
	record
	source        string
	offset, batch int
}

func (c *lateChain) recordsOf(source string) (all []located) {
	for n, records := range c.batches {
		for _, r := range records[source] {
			all = append(all, located{r, source, len(all), n})
		}
	}
	return all
}

func (c *lateChain) script(pl *plan.Plan) (steps []scripted.Step) {
	for _, records := range c.batches {
		step := scripted.Step{Records: map[batch.Partition][]batch.Record{}}
		for _, source := range pl.Sources {
			from := must(scripted.ParsePartition(pl, source.ID))
			for _, r := range records[source.ID] {
				step.Records[from] = append(step.Records[from], r.encoded())
			}
		}
		steps = append(steps, step)
	}
	return steps
}

func (c *lateChain) run(t *testing.T) {
	pl := c.plan(t)
	for !c.hasLateness && c.removeStoppingRecord(t, pl) {
		c.drawn.note("a record stops the run", true)
	}
	c.drawn.note("a record stops the run", false)
	runBatches(t, c.r, pl, c.script(pl), func(snap *pebblestate.Snapshot, outputs scripted.Outputs) {
		reported := map[located]string{}
		for _, row := range rowsOf(t, snap, compute.RejectedState) {
			const source, offset, step = 0, 3, 6
			all := c.recordsOf(row[source].Str())
			if len(all) == 0 || !c.hasLateness {
				t.Fatalf("rejected: %q", rejected(t, snap))
			}
			r := all[row[offset].Int()]
			c.checkIsLate(t, r)
			reported[r] = row[step].Str()
		}
		got, want := resultsIn(outputs), c.expected(reported)
		if !slices.Equal(got, want) {
			t.Errorf("the sink has\n%v, but the model has\n%v; rejected: %q", got, want, rejected(t, snap))
		}
	})
}

// removeStoppingRecord runs the chain, and reports whether a late record has stopped it. It removes that from the input.
func (c *lateChain) removeStoppingRecord(t *testing.T, pl *plan.Plan) bool {
	options := pebblestate.Options{Dir: "data", FS: vfs.NewMem(), Pipeline: pl.Name, Shards: 1, CreateIfMissing: true}
	db := must(pebblestate.Open(t.Context(), options))
	defer db.Close()
	in := must(scripted.NewScript(pl, "backlog", nil, c.script(pl))).Input()
	err := in.Run(t.Context(), pl, db, scripted.Circumstances{Procs: 1, Pending: 1})
	if err == nil {
		return false
	}
	stop, _ := errors.AsType[*batch.Error](err)
	if stop == nil || stop.Code != batch.CodeBadRecord || len(c.recordsOf(stop.Partition.Source)) == 0 {
		t.Fatal(err)
	}
	r := c.recordsOf(stop.Partition.Source)[stop.Offset]
	c.checkIsLate(t, r)
	records := c.batches[r.batch][r.source]
	at := slices.Index(records, r.record)
	c.batches[r.batch][r.source] = slices.Delete(records, at, at+1)
	return true
}

// checkIsLate fails the test if a reported record is one that every operator must have taken.
func (c *lateChain) checkIsLate(t *testing.T, r located) {
	latest := int64(math.MinInt32)
	for _, earlier := range c.recordsOf(r.source) {
		if earlier.batch < r.batch {
			latest = max(latest, earlier.At)
		}
	}
	tolerated := c.lateness + c.allowed
	switch {
	case c.window != "none" || c.has("join"):
	case c.has("dedup"):
		tolerated += chainTTL
	default:
		tolerated = math.MaxInt64
	}
	if latest-r.At <= tolerated {
		t.Fatalf("%s %v is reported, although it is only %d s behind", r.source, r.record, latest-r.At)
	}
}

// chainResult is a record of the sink. Since is the start of a window, or the time of a row.
type chainResult struct{ K, Since, V int64 }

func sortResults(all []chainResult) []chainResult {
	all = slices.DeleteFunc(all, func(r chainResult) bool { return r.K < 0 })
	slices.SortFunc(all, func(a, b chainResult) int {
		return cmp.Or(cmp.Compare(a.K, b.K), cmp.Compare(a.Since, b.Since), cmp.Compare(a.V, b.V))
	})
	return all
}

func resultsIn(outputs scripted.Outputs) (all []chainResult) {
	var deleted []chainResult
	for _, records := range outputs["out"] { // order: the results are sorted
		for _, r := range records {
			var change struct {
				chainResult
				Op string
			}
			must(0, json.Unmarshal(r.Value, &change))
			if change.Op == "delete" {
				deleted = append(deleted, change.chainResult)
			} else {
				all = append(all, change.chainResult)
			}
		}
	}
	for _, r := range deleted {
		at := slices.Index(all, r)
		all = slices.Delete(all, at, at+1)
	}
	return sortResults(all)
}

// expected is the model. reported has the step that has rejected each record. A record that is rejected after the
// deduplication has passed that, so its copies are duplicates.
func (c *lateChain) expected(reported map[located]string) []chainResult {
	isReported := func(r located) bool { return reported[r] != "" }
	isRejectedByDedup := func(r located) bool { return reported[r] == "table a" || strings.Contains(reported[r], "dedup") }
	rows := slices.DeleteFunc(c.recordsOf("a"), isRejectedByDedup)
	if c.has("dedup") {
		rows = firstRows(rows)
	}
	rows = slices.DeleteFunc(rows, isReported)
	if c.has("lookup") {
		for i := range rows {
			rows[i].V *= rateAt(c.recordsOf("rates"), rows[i].record)
		}
	}
	if c.has("join") {
		rows = pairs(rows, slices.DeleteFunc(c.recordsOf("b"), isReported))
	}
	return c.inWindows(rows)
}

func firstRows(rows []located) (passed []located) {
	for _, r := range rows {
		isRepeated := func(p located) bool { return p.Lane == r.Lane && max(p.At-r.At, r.At-p.At) < chainTTL }
		if !slices.ContainsFunc(passed, isRepeated) {
			passed = append(passed, r)
		}
	}
	return passed
}

// rateAt returns the rate of a record's key at its time, or 1 if there is none.
func rateAt(versions []located, r record) int64 {
	rate := int64(1)
	for _, version := range versions {
		if version.K == r.K && version.At <= r.At {
			rate = version.V
		}
	}
	return rate
}

func pairs(left, right []located) (all []located) {
	for _, l := range left {
		for _, r := range right {
			if l.K == r.K && r.At <= l.At && l.At <= r.At+chainWithin {
				pair := l
				pair.V *= r.V
				all = append(all, pair)
			}
		}
	}
	return all
}

func (c *lateChain) inWindows(rows []located) (all []chainResult) {
	if c.window == "sliding" {
		rows = atWindowStarts(rows)
	}
	slices.SortFunc(rows, func(a, b located) int { return cmp.Or(cmp.Compare(a.K, b.K), cmp.Compare(a.At, b.At)) })
	for i, r := range rows {
		result := chainResult{r.K, r.At, r.V}
		continues := i > 0 && rows[i-1].K == r.K
		switch c.window {
		case "tumbling":
			result.Since -= r.At % chainSize
			continues = continues && all[len(all)-1].Since == result.Since
		case "sliding":
			continues = continues && rows[i-1].At == r.At
		case "session":
			continues = continues && r.At < rows[i-1].At+chainSize
		default:
			continues = false
		}
		if continues {
			all[len(all)-1].V += r.V
		} else {
			all = append(all, result)
		}
	}
	return sortResults(all)
}

// atWindowStarts returns a copy of each row for each of its sliding windows, with the time at which that starts.
func atWindowStarts(rows []located) (copies []located) {
	for _, r := range rows {
		at := r.At
		for r.At -= at % chainSlide; r.At+chainSize > at; r.At -= chainSlide {
			copies = append(copies, r)
		}
	}
	return copies
}
