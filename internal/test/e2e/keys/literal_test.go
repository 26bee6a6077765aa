package keys_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/keytext"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/state"
)

// numbers collects the last column of each row.
type numbers []string

func (*numbers) Begin(batch.Txid, []state.Column) error { return nil }

func (n *numbers) Row(row []value.Value) error {
	*n = append(*n, row[len(row)-1].String())
	return nil
}

func TestALookupFindsOnlyItsOwnKey(t *testing.T) {
	t.Parallel()
	// Each of the texts is a way to print one of the originals. Only the view "every" has rows for the texts.
	texts := []string{"", "NULL", "null", `"ann"`, "'=x", `C:\temp`}
	originals := []any{nil, "ann", "=x", "C:\temp"}
	printedFor := []numbers{nil, {"10"}, {"10"}, {"11"}, {"12"}, {"13"}}
	var lines []string
	add := func(n int, who any) {
		line, err := json.Marshal(map[string]any{"n": n, "who": who, "at": "2026-01-02T08:00:00"})
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, string(line))
	}
	for i, text := range texts {
		add(i, text)
	}
	for i, original := range originals {
		add(10+i, original)
	}
	j := e2e.SQLJob(t, `SET ledger.changes = 'keep';
CREATE TABLE t (n int, who text, at timestamp) WITH (connector = 'file', paths = 't.jsonl', format = 'json');
CREATE MATERIALIZED VIEW every AS SELECT who, min(n) AS n FROM t GROUP BY 1;
CREATE MATERIALIZED VIEW originals AS SELECT who, min(n) AS n FROM t WHERE n >= 10 GROUP BY 1;
CREATE MATERIALIZED VIEW numbered AS SELECT n, count(*) AS c FROM t GROUP BY 1;
CREATE MATERIALIZED VIEW times AS SELECT at, min(n) AS n FROM t GROUP BY 1;`)
	j.Put("t.jsonl", e2e.Lines(lines...))
	j.Run(0)
	j.Tells(j.Succeeds("explain", "every", "NULL"), "n=1")
	if code, _, errs := j.Command("query", "numbered", ""); code != 2 {
		t.Errorf("an empty integer: exit %d\n%s", code, errs)
	}
	j.Start()
	j.AwaitNext(int64(len(lines)))
	client, err := server.Dial(j.Store())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	finds := func(spelling keytext.Spelling, view, text string, want numbers) {
		t.Helper()
		var got numbers
		if err := client.Query(keytext.With(t.Context(), spelling), view, []string{text}, &got); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s %q with the spelling %q: %v, %v; want %v", view, text, spelling, got, err, want)
		}
	}
	for i, text := range texts {
		own := numbers{fmt.Sprint(i)}
		finds(keytext.Literal, "every", text, own)
		finds(keytext.Literal, "originals", text, nil)
		finds(keytext.Printed, "every", text, own)
		finds(keytext.Printed, "originals", text, printedFor[i])
		x, err := client.Explain(t.Context(), server.ExplainQuery{
			State: "originals", Keys: []string{text}, Limit: 1, Timeout: server.DefaultExplainTimeout,
		})
		if err != nil || x.Current != nil {
			t.Errorf("explain %q: %s, %v; want no row", text, x.Current, err)
		}
	}
	finds(keytext.Shown, "every", "null", numbers{"10"})
	finds(keytext.Shown, "every", `"null"`, numbers{"2"})
	finds(keytext.Shown, "originals", "'=x", nil)
	finds(keytext.Literal, "times", "2026-01-02T10:00:00+02:00", numbers{"0"})
}

func TestDeletingATimeNeedsItsOffset(t *testing.T) {
	t.Parallel()
	job := func(zone string) *e2e.Job {
		j := e2e.SQLJob(t, `SET timezone = '`+zone+`';
CREATE TABLE t (who text, at timestamptz) WITH (connector = 'file', paths = 't.jsonl', format = 'json');
CREATE MATERIALIZED VIEW hours AS SELECT who, at, count(*) AS n FROM t GROUP BY 1, 2;`)
		j.Put("t.jsonl", e2e.Lines(`{"who": "ann", "at": "2026-01-02T02:00:00Z"}`, `{"who": "ann", "at": "2026-01-02T07:00:00Z"}`,
			`{"who": "ann"}`))
		j.Run(0)
		return j
	}
	has := func(j *e2e.Job, want string) {
		t.Helper()
		if got := output(t, j, "query", "--format", "csv", "hours"); got != "who,at,n\n"+want {
			t.Errorf("the rows are\n%swant\n%s", got, want)
		}
	}

	j := job("America/New_York")
	j.Tells(j.Must(2, "state", "delete", "--yes", "hours", "ann", "2026-01-02 02:00:00"), "no offset", "'2026-01-02 02:00:00-05'")
	j.Must(0, "state", "delete", "--yes", "hours", "ann", "2026-01-02 02:00:00-05")
	j.Must(0, "state", "delete", "--yes", "hours", "ann", "null")
	has(j, "ann,2026-01-02T02:00:00Z,1\n")

	j = job("Etc/UTC")
	j.Must(0, "state", "delete", "--yes", "hours", "ann", "2026-01-02 02:00:00")
	has(j, "ann,,1\nann,2026-01-02T07:00:00Z,1\n")
}

func TestATimeInAnArrayIsInThePipelinesZone(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, `SET timezone = 'America/New_York';
CREATE TABLE t (times timestamptz[], n int) WITH (connector = 'file', paths = 't.jsonl', format = 'json');
CREATE MATERIALIZED VIEW sums AS SELECT times, sum(n) AS n FROM t GROUP BY 1;`)
	j.Put("t.jsonl", e2e.Lines(`{"times": ["2026-01-02T02:00:00Z"], "n": 2}`, `{"times": ["2026-01-02T07:00:00Z"], "n": 7}`))
	j.Run(0)
	for _, key := range []string{`{"2026-01-02 02:00:00"}`, `["2026-01-02 02:00:00"]`, `["2026-01-02T07:00:00Z"]`} {
		got := output(t, j, "query", "--format", "csv", "sums", key)
		if strings.Count(got, "\n") != 2 || !strings.HasSuffix(got, ",7\n") {
			t.Errorf("%s finds\n%swant only the sum 7", key, got)
		}
	}
}
