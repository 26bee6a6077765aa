package differential

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	_ "modernc.org/sqlite"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
)

// record is a record of a source. At is its event time in seconds.
type record struct {
	ID int64  `json:"id"`
	G  *int64 `json:"g"`
	V  *int64 `json:"v"`
	At int64  `json:"at"`
}

const (
	lateness     = 2          // of all sources, in seconds
	settlesAfter = 1          // see pipeline.settled, in seconds
	noTime       = -1_000_000 // the watermark before the first record, in seconds
)

// partitions are in the order in which the engine merges them.
var partitions = []batch.Partition{
	{Source: "a", Topic: "a"}, {Source: "b", Topic: "b"}, {Source: "b", Topic: "b", Number: 1},
}

// schema has the SQL tables besides those of the relations. batches has, for each txid, the watermarks that the
// previous batch left (see clock). ints has the integers that a window can start at.
const schema = `
CREATE TABLE a (seq INTEGER PRIMARY KEY, batch, t, id, g, v);
CREATE TABLE b (seq INTEGER PRIMARY KEY, batch, t, id, g, v);
CREATE TABLE batches (txid INTEGER PRIMARY KEY, mark1, mark2, mark3);
CREATE TABLE ints (n INTEGER PRIMARY KEY);
WITH RECURSIVE i(n) AS (SELECT -100 UNION ALL SELECT n + 1 FROM i WHERE n < 200) INSERT INTO ints SELECT n FROM i;`

// input is the batches of a case and, for each of them, what SQLite computes for each check.
type input struct {
	steps []scripted.Step
	want  [][][]string
}

func (in *input) String() string {
	if in == nil {
		return ""
	}
	var b strings.Builder
	for i, step := range in.steps {
		for _, part := range partitions {
			for _, r := range step.Records[part] {
				fmt.Fprintf(&b, "txid %d, %s: %s\n", i+1, part, r.Value)
			}
		}
	}
	return b.String()
}

func (p *pipeline) input(t *testing.T) *input {
	db := must(sql.Open("sqlite", ":memory:"))
	defer db.Close()
	db.SetMaxOpenConns(1)
	exec := func(query string, args ...any) {
		if _, err := db.ExecContext(t.Context(), query, args...); err != nil {
			t.Fatalf("%s: %v", query, err)
		}
	}
	exec(schema)
	for _, rel := range p.relations {
		exec("CREATE TABLE " + rel.name + " (seq, batch, t, late DEFAULT false, id, g, v)")
	}
	in, ids, size := &input{}, pick(p.r, 2, 5, 12), pick(p.r, 1, 2, 4)
	latest := slices.Repeat([]int64{noTime}, len(partitions))
	times := map[string]map[int64]int64{"a": {}, "b": {}} // of the last record of each id
	for txid := range 3 + p.r.IntN(6) {
		marks := map[string]int64{"a": latest[0] - lateness, "b": min(latest[1], latest[2]) - lateness}
		exec("INSERT INTO batches VALUES (?1, ?2, ?3, min(?2, ?3))", txid+1, marks["a"]*1000, marks["b"]*1000)
		step := scripted.Step{Records: map[batch.Partition][]batch.Record{}}
		for i, part := range partitions {
			step.Records[part] = nil
			for range p.r.IntN(size + 1) {
				r := record{int64(p.r.IntN(ids)), p.nullable(3), p.nullable(9), int64(3*txid + p.r.IntN(10))}
				if p.punctual {
					r.At = max(r.At, marks[part.Source])
				}
				horizon := max(marks["a"], marks["b"]) - settlesAfter
				if p.settled {
					for at, ok := times[part.Source][r.ID]; ok && at < horizon; at, ok = times[part.Source][r.ID] {
						r.ID++
					}
					r.At = max(r.At, horizon)
				}
				times[part.Source][r.ID] = r.At
				latest[i] = max(latest[i], r.At)
				step.Records[part] = append(step.Records[part], batch.Record{Value: must(json.Marshal(r))})
				exec("INSERT INTO "+part.Source+" VALUES (NULL, ?, ?, ?, ?, ?)", txid+1, r.At*1000, r.ID, r.G, r.V)
			}
		}
		exec(p.sql())
		var results [][]string
		for _, c := range p.checks {
			results = append(results, queryRows(t, db, c.query))
		}
		in.steps, in.want = append(in.steps, step), append(in.want, results)
	}
	return in
}

// nullable returns null, or one of n integers from -1.
func (p *pipeline) nullable(n int) *int64 {
	if p.r.IntN(8) == 0 {
		return nil
	}
	return new(int64(p.r.IntN(n) - 1))
}

// staticTable has the ids below staticRows, and v = 7 - id.
const (
	staticTable = "fixed"
	staticRows  = 4
)

func staticRecords() (all []batch.Record) {
	for id := range int64(staticRows) {
		all = append(all, batch.Record{Value: must(json.Marshal(record{ID: id, V: new(7 - id)}))})
	}
	return all
}

func queryRows(t *testing.T, db *sql.DB, query string) (all []string) {
	rows, err := db.QueryContext(t.Context(), query)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	defer rows.Close()
	for rows.Next() {
		row := make([]any, len(must(rows.Columns())))
		into := make([]any, len(row))
		for i := range row {
			into[i] = &row[i]
		}
		if err := rows.Scan(into...); err != nil {
			t.Fatal(err)
		}
		all = append(all, text(row))
	}
	if err := rows.Err(); err != nil {
		t.Fatal(err)
	}
	slices.Sort(all)
	return all
}
