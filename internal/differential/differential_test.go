package differential

import (
	"database/sql"
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	_ "modernc.org/sqlite"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/rerun"
	"github.com/tridentd/tridentd/internal/testenv"
	"github.com/tridentd/tridentd/internal/value"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/txstate"
)

var seeds = flag.Uint64("seeds", 0, "how many cases to run (default: 200, or 20,000 in a full run)")

func TestEveryCommitEqualsSQL(t *testing.T) {
	n := uint64(200)
	switch {
	case *seeds > 0:
		n = *seeds
	case testenv.Full():
		n = 20_000
	case testing.Short():
		n = 10
	}
	for seed := range n {
		if !runCase(t, seed) {
			return
		}
	}
}

type row struct {
	ID int  `json:"id"`
	G  *int `json:"g"`
	V  *int `json:"v"`
}

func randomRow(r *rand.Rand, ids int) row {
	nullable := func(n int) *int {
		if r.IntN(8) == 0 {
			return nil
		}
		return new(r.IntN(n) - 1)
	}
	return row{r.IntN(ids), nullable(3), nullable(9)}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// runCase runs one pipeline. Its executor is restarted once, and some cases are also crashed at sync points.
func runCase(t *testing.T, seed uint64) bool {
	r := rand.New(rand.NewPCG(seed, 1))
	p := generate(r)
	defer func() {
		if t.Failed() {
			t.Logf("seed %d:\n%s\n%s", seed, p.yaml(), strings.Join(p.views, "\n"))
		}
	}()
	parsed, err := spec.Parse("generated.yaml", []byte(p.yaml()), spec.Options{})
	if err != nil {
		t.Fatal(err)
	}
	steps, want := p.input(t)
	pl := must(parsed.Plan())
	in := must(rerun.NewScript(pl, "differential", nil, steps)).Input()
	db := must(pebblestate.Open(t.Context(), pebblestate.Options{
		Dir: "data", FS: vfs.NewMem(), Pipeline: pl.Name, Shards: 3, CreateIfMissing: true,
	}))
	defer db.Close()

	c := rerun.Circumstances{Procs: 2, Pending: 1 + r.IntN(3), Wire: r.IntN(2) == 0, OnCommit: func(e *txstate.Entry) {
		for i, c := range p.checks {
			if got, want := stateRows(t, db, c.state), want[e.Txid-1][i]; !slices.Equal(got, want) && !t.Failed() {
				t.Errorf("txid %d, state %s:\n got %v\nwant %v", e.Txid, c.state, got, want)
			}
		}
	}}
	first := rerun.Input{Sources: in.Sources, Batches: in.Batches[:r.IntN(len(steps))]}
	for _, part := range []*rerun.Input{&first, in} {
		if err := part.Run(t.Context(), pl, db, c); err != nil {
			t.Fatal(err)
		}
	}
	if got := must(db.Store().Load(t.Context())).Txid; int(got) != len(steps) {
		t.Errorf("%d of %d batches have committed", got, len(steps))
	}
	if seed%100 == 99 {
		if differences := must(in.Verify(t.Context(), parsed.Plan, rerun.Options{Crashes: 3})); len(differences) > 0 {
			t.Error(differences)
		}
	}
	return !t.Failed()
}

// input returns random batches, and for each of them what SQLite computes for the checks.
func (p *pipeline) input(t *testing.T) (steps []rerun.Step, want [][][]string) {
	db := must(sql.Open("sqlite", ":memory:"))
	defer db.Close()
	db.SetMaxOpenConns(1)
	for _, s := range sources {
		must(db.ExecContext(t.Context(), "CREATE TABLE "+s+" (seq INTEGER PRIMARY KEY, id, g, v)"))
	}
	must(db.ExecContext(t.Context(), strings.Join(p.views, ";")))
	ids, size := pick(p.r, 2, 5, 12), pick(p.r, 1, 3, 6)
	for range 2 + p.r.IntN(6) {
		step := rerun.Step{Records: map[batch.Partition][]batch.Record{}}
		for range 1 + p.r.IntN(size*2) {
			source, row := pick(p.r, sources...), randomRow(p.r, ids)
			part := batch.Partition{Source: source, Topic: source}
			step.Records[part] = append(step.Records[part], batch.Record{Value: must(json.Marshal(row))})
			must(db.ExecContext(t.Context(), "INSERT INTO "+source+" (id, g, v) VALUES (?, ?, ?)", row.ID, row.G, row.V))
		}
		var results [][]string
		for _, c := range p.checks {
			results = append(results, queryRows(t, db, c.query))
		}
		steps, want = append(steps, step), append(want, results)
	}
	return steps, want
}

// text prints a row. Floats are rounded, at a scale at which small fractions are never halfway.
func text(row []any) string {
	for i, v := range row {
		if f, ok := v.(float64); ok {
			row[i] = math.Round(f*(1<<20)+0.123) / (1 << 20)
			if row[i] == 0.0 {
				row[i] = 0
			}
		}
	}
	return fmt.Sprintln(row...)
}

func queryRows(t *testing.T, db *sql.DB, query string) (all []string) {
	rows, err := db.QueryContext(t.Context(), query)
	if err != nil {
		t.Fatal(err)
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

func stateRows(t *testing.T, db *pebblestate.DB, name string) (all []string) {
	snap := must(db.Snapshot())
	defer snap.Close()
	for stored, err := range snap.Scan(t.Context(), name, nil, nil) {
		var values []value.Value
		for key := must(stored.Key, err); len(key) > 0; {
			var v value.Value
			v, key, err = value.DecodeKey(key)
			values = append(values, must(v, err))
		}
		var row []any
		for _, v := range must(agg.Results(values, stored.Value)) {
			switch v.Kind() {
			case value.Null:
				row = append(row, nil)
			case value.Float:
				row = append(row, v.Float())
			default:
				row = append(row, string(value.AppendJSON(nil, v)))
			}
		}
		all = append(all, text(row))
	}
	slices.Sort(all)
	return all
}
