//go:build realsql

package backlog

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
)

func TestBoundedSQLGivesTheRowsOfPostgreSQL(t *testing.T) {
	pg := must(pgx.Connect(t.Context(), testenv.PostgresWithoutSlots(t).Database(t)))
	defer pg.Close(t.Context())
	drawn := options{"proctime": false, "as of": false, "over": false, "window": false}
	for i := range cases() {
		seed := *first + i
		c := generateSQL(seed)
		passed := t.Run(fmt.Sprint(seed), func(t *testing.T) {
			want := c.rowsIn(t, pg)
			if len(want) > 0 {
				drawn.add(c.drawn)
			}
			c.check(t, want)
		})
		if !passed {
			t.Logf("seed %d: %q\n%s%s", seed, c.drawn.list(true), &c.bounded, c.input)
		}
	}
	requireAllDrawn(t, drawn)
}

// rowsIn returns the result of the plain SQL.
func (c *sqlChain) rowsIn(t *testing.T, pg *pgx.Conn) []record {
	ctx := t.Context()
	tx := must(pg.Begin(ctx))
	defer tx.Rollback(ctx)
	must(tx.Exec(ctx, "SET LOCAL jit = off;"+
		"CREATE TABLE records (source text, position int, lane bigint, k bigint, v bigint, at timestamptz,"+
		"stamp timestamptz, tombstone bool);"+
		c.plain.String()))
	var records [][]any
	add := func(source string, all []record) {
		for position, r := range all {
			records = append(records, []any{source, position, r.Lane, r.K, r.V, r.time(), r.timestamp(), r.Tombstone})
		}
	}
	add(fixed, fixedRows)
	for _, p := range c.input.partitions() {
		add(p.Source, p.records)
	}
	columns := []string{"source", "position", "lane", "k", "v", "at", "stamp", "tombstone"}
	must(tx.CopyFrom(ctx, pgx.Identifier{"records"}, columns, pgx.CopyFromRows(records)))
	return must(pgx.CollectRows(must(tx.Query(ctx, "SELECT k, v, at FROM result")), pgx.RowToStructByNameLax[record]))
}

// check runs the bounded SQL under each schedule, after a batch that loads the fixed table.
func (c *sqlChain) check(t *testing.T, want []record) {
	parsed, err := spec.Parse("backlog.sql", []byte(c.bounded.String()), spec.Options{})
	if err != nil {
		t.Fatal(err)
	}
	pl := must(parsed.Plan())
	for _, s := range schedules(c.r, c.input) {
		steps := slices.Insert(s.steps(c.input), 0, loadFixed())
		steps = append(steps, scripted.Step{Idle: steps[len(steps)-1].Idle}) // it ends the short retention of the last windows
		runBatches(t, c.r, pl, steps, func(snap *pebblestate.Snapshot, outputs scripted.Outputs) {
			if causes := rejected(t, snap); causes != nil {
				t.Fatalf("%s: rows are rejected by %q", s.name, causes)
			}
			results := map[string][]record{"view": viewRows(t, snap, "result"), "sink": sinkRows(outputs)}
			if c.showsOpen {
				results["topic"] = upsertedRows(outputs, snap.Txid())
				results["log of changes"] = changedRows(t, outputs, snap.Txid())
			}
			if c.showsOpen && c.shortRetention {
				delete(results, "view")
				requireEmpty(t, snap, "result", "result.inputs", "upserted.changes.events", "upserted.changes.events.inputs",
					"changes.changes.events")
			}
			for name, got := range results {
				if !slices.Equal(texts(got), texts(want)) {
					t.Fatalf("%s: the %s has\n%s\nbut PostgreSQL has\n%s", s.name, name, texts(got), texts(want))
				}
			}
			if c.rules != nil && !c.rules.scattered {
				c.checkTable(t, s, viewRows(t, snap, "current_rules"))
			}
		})
	}
}

func (c *sqlChain) checkTable(t *testing.T, s schedule, got []record) {
	var want []record
	for _, e := range c.rules.rows() {
		want = append(want, record{K: e.K, V: e.V})
	}
	if !slices.Equal(texts(got), texts(want)) {
		t.Fatalf("%s: the table has\n%s\nbut the model has\n%s", s.name, texts(got), texts(want))
	}
}

func viewRows(t *testing.T, snap *pebblestate.Snapshot, name string) (rows []record) {
	must(0, query.Rows(t.Context(), snap, must(query.Schema(snap, name)), nil, func(row []value.Value) error {
		rows = append(rows, record{K: row[0].Int(), V: row[1].Int(), At: row[2].Int()})
		return nil
	}))
	return rows
}

func sinkRows(outputs scripted.Outputs) (rows []record) {
	for _, records := range outputs["appended"] {
		for _, written := range records {
			var r record
			must(0, json.Unmarshal(written.Value, &r))
			rows = append(rows, r)
		}
	}
	return rows
}

// upsertedRows returns the latest record of each key of the sink upserted.
func upsertedRows(outputs scripted.Outputs, last batch.Txid) []record {
	byKey := map[string]record{}
	for txid := range last {
		for _, written := range outputs["upserted"][txid+1] {
			delete(byKey, string(written.Key))
			if written.Value != nil {
				var r record
				must(0, json.Unmarshal(written.Value, &r))
				byKey[string(written.Key)] = r
			}
		}
	}
	return slices.Collect(maps.Values(byKey))
}

// changedRows applies the inserts and deletes of the sink changes.
func changedRows(t *testing.T, outputs scripted.Outputs, last batch.Txid) (rows []record) {
	for txid := range last {
		for _, written := range outputs["changes"][txid+1] {
			var r record
			var change struct{ Op string }
			must(0, errors.Join(json.Unmarshal(written.Value, &r), json.Unmarshal(written.Value, &change)))
			switch i := slices.Index(rows, r); {
			case change.Op == "insert":
				rows = append(rows, r)
			case i < 0:
				t.Fatalf("batch %d deletes %s, which was never inserted", txid+1, r)
			default:
				rows = slices.Delete(rows, i, i+1)
			}
		}
	}
	return rows
}

// requireEmpty checks that some states exist, and have no rows.
func requireEmpty(t *testing.T, snap *pebblestate.Snapshot, names ...string) {
	for _, name := range names {
		must(query.Schema(snap, name))
		for row, err := range snap.Scan(t.Context(), name, nil, nil) {
			t.Fatalf("%s still has the key %x after the retention", name, must(row.Key, err))
		}
	}
}

func texts(rows []record) (all []string) {
	for _, r := range rows {
		all = append(all, r.String())
	}
	slices.Sort(all)
	return all
}
