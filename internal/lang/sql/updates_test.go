package sql

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
)

const visitsOfSales = " FROM (SELECT *, session_start(at, '90m') OVER (PARTITION BY k) AS since FROM sales) s GROUP BY k, since"

var openQueries = map[string]string{
	"tumble":   "SELECT * FROM hours",
	"having":   "SELECT k, since, x * 2 FROM hours WHERE x % 2 = 0",
	"local":    "SELECT * FROM days",
	"hop":      "SELECT window_end, count(DISTINCT x), avg(x) FROM sales, hop(at, '2 hours', '5 hours') GROUP BY 1",
	"trunc":    "SELECT date_trunc('day', at), percentile_cont(0.3) WITHIN GROUP (ORDER BY x) FROM sales GROUP BY 1",
	"distinct": "SELECT DISTINCT k, window_start FROM sales, tumble(at, '3 hours')",
	"keyless":  "SELECT x FROM hours UNION ALL SELECT x FROM days",
	"elements": "SELECT window_start, unnest(array_agg(DISTINCT x)) FROM sales, tumble(at, '3 hours') GROUP BY 1",
	"sessions": "SELECT k, since, sum(x), max(at)" + visitsOfSales,
	"values":   "SELECT k, since, count(DISTINCT x), array_agg(nullif(x, 3) ORDER BY id DESC), string_agg(x::text, '')" + visitsOfSales,
}

// The judge runs each query over streams without an event time. The retention is so short that windows expire meanwhile.
func TestOpenWindowsChangeAsThePlainQueryDoes(t *testing.T) {
	open, plain := salesAndPayments+"SET window_retention = '1s';", strings.ReplaceAll(salesAndPayments, eventTime, "")
	for name, query := range openQueries {
		const sink = "CREATE TABLE %q WITH (connector = 'file', dir = '%[1]s', changes.op = 'op'%s) AS %s;\n"
		open += fmt.Sprintf(sink, name, ", emit = 'updates'", query)
		plain += fmt.Sprintf(sink, name, "", query)
	}
	batches := unorderedBatches()
	batches = batches[:len(batches)-1] // the judge has no watermark to advance
	r := enginetest.Run(t, engine.Wrap(compileText(t, open)), batches...)
	judge := enginetest.Run(t, engine.Wrap(compileText(t, plain)), batches...)
	for name := range openQueries {
		for txid := batch.Txid(1); txid <= judge.Txid(); txid++ {
			got, want := netChanges(r, name, txid), netChanges(judge, name, txid)
			if !slices.Equal(got, want) || txid == 1 && len(want) == 0 {
				t.Fatalf("%s, batch %d:\ngot  %s\nwant %s", name, txid, got, want)
			}
		}
	}
}

// netChanges returns the records of a batch, without the inserts and deletes that cancel each other.
func netChanges(r *enginetest.Result, sink string, txid batch.Txid) (all []string) {
	opposite := strings.NewReplacer(`"insert"`, `"delete"`, `"delete"`, `"insert"`)
	for _, record := range r.Output(sink, txid) {
		if i := slices.Index(all, opposite.Replace(string(record.Value))); i >= 0 {
			all = slices.Delete(all, i, i+1)
		} else {
			all = append(all, string(record.Value))
		}
	}
	slices.Sort(all)
	return all
}

func TestViewsOfOpenWindowsGrowOnlyWithoutARetention(t *testing.T) {
	for name, query := range openQueries {
		text := salesAndPayments + "CREATE MATERIALIZED VIEW v WITH (emit = 'updates') AS " + query +
			"; CREATE MATERIALIZED VIEW reader AS TABLE v"
		if growing := compileText(t, "SET window_retention = '7d';"+text).Explain(1).Unbounded; len(growing) > 0 {
			t.Errorf("%s: %v", name, growing)
		}
		if growing := compileText(t, text).Explain(1).Unbounded; len(growing) != 2 {
			t.Errorf("%s, without a retention: %v", name, growing)
		}
	}
}

func TestSessionsThatKeepValuesRejectALateRecordLikeOthers(t *testing.T) {
	rejected := func(aggregate string) string {
		pl := compileText(t, salesAndPayments+"CREATE TABLE out WITH (connector = 'file', dir = 'o') AS SELECT "+aggregate+visitsOfSales)
		sale := enginetest.Input{"sales": {`{"x":7,"at":"2023-03-24T09:30:00Z"}`}}
		r := enginetest.Run(t, engine.Wrap(pl), sale, enginetest.AdvanceTo(firstSale.Add(12*time.Hour)), sale)
		if rows := writtenRows(r, "out"); len(rows) != 1 || len(r.Rejected()) != 1 {
			t.Fatalf("%s: wrote %s, and rejected %v", aggregate, rows, r.Rejected())
		}
		return fmt.Sprintf("%+v", r.Rejected()[0])
	}
	if got, want := rejected("count(DISTINCT x)"), rejected("count(x)"); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func saleAt(x int, at string) enginetest.Input {
	return enginetest.Input{"sales": {fmt.Sprintf(`{"k":1,"x":%d,"at":"2023-03-24T%s:00Z"}`, x, at)}}
}

// A view and a keyed sink identify a session by its start, so a second one would stop the view and overwrite the first.
func TestALateRecordCannotGiveAnOpenSessionTheStartOfAClosedOne(t *testing.T) {
	for _, total := range []string{"sum(x)", "sum(DISTINCT x)"} {
		t.Run(total, func(t *testing.T) {
			pl := compileText(t, salesAndPayments+`
				CREATE MATERIALIZED VIEW v WITH (emit = 'updates') AS SELECT k, since, `+total+` AS x`+visitsOfSales+`;
				CREATE TABLE out WITH (connector = 'file', dir = 'o', changes.op = 'op') AS SELECT x FROM v`)
			r := enginetest.Run(t, engine.Wrap(pl),
				saleAt(1, "09:00"), enginetest.AdvanceTo(firstSale.Add(11*time.Hour)),
				saleAt(2, "11:00"), // begins another session
				saleAt(4, "09:00"),
				saleAt(8, "11:00"),
			)
			want := []string{`{"op":"delete","x":2}`, `{"op":"insert","x":10}`, `{"op":"insert","x":1}`, `{"op":"insert","x":2}`}
			if got := writtenRows(r, "out"); !slices.Equal(got, want) || len(r.Rejected()) != 1 {
				t.Errorf("wrote %s, and rejected %v; want %s, and one late record", got, r.Rejected(), want)
			}
		})
	}
}

func TestClosedSessionsHaveUniqueStarts(t *testing.T) {
	for _, option := range []string{"", " WITH (emit = 'final')"} {
		pl := compileText(t, salesAndPayments+`
			CREATE MATERIALIZED VIEW v`+option+` AS SELECT k, since, sum(x) AS x`+visitsOfSales+`;
			CREATE TABLE out WITH (connector = 'file', dir = 'o') AS SELECT x FROM v`)
		r := enginetest.Run(t, engine.Wrap(pl),
			saleAt(1, "09:00"), enginetest.AdvanceTo(firstSale.Add(11*time.Hour)),
			saleAt(2, "11:00"), // begins another session
			saleAt(4, "10:29"), // would extend that into the closed one
			saleAt(8, "11:01"),
			enginetest.AdvanceTo(firstSale.Add(20*time.Hour)),
		)
		want := []string{`{"x":10}`, `{"x":1}`}
		if got := writtenRows(r, "out"); !slices.Equal(got, want) || len(r.Rejected()) != 1 {
			t.Errorf("view%s: wrote %s, and rejected %v; want %s, and one late record", option, got, r.Rejected(), want)
		}
	}
}
