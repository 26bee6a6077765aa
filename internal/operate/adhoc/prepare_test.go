package adhoc

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
)

func prepare(e *Engine, snap *pebblestate.Snapshot, text string) (*Prepared, error) {
	return prepareIn(nil, e, snap, text)
}

func prepareIn(env *Env, e *Engine, snap *pebblestate.Snapshot, text string) (*Prepared, error) {
	file, mistakes := parse.Parse("query", []byte(text))
	if len(mistakes) > 0 {
		return nil, mistakes[0]
	}
	return e.Prepare(context.Background(), snap, file, file.Statements[0].Stmt, nil, env)
}

// run returns the rows of a statement for arguments in PostgreSQL's text.
func run(e *Engine, snap *pebblestate.Snapshot, p *Prepared, now time.Time, texts ...string) (string, error) {
	var args []sqlfunc.Value
	for i, text := range texts {
		literal := sqlfunc.Constant(sqlfunc.Unknown, value.StringOf(text))
		if text == "NULL" {
			literal = sqlfunc.Null(sqlfunc.Unknown)
		}
		args = append(args, must(sqlfunc.Cast(literal, p.Params[i], sqlfunc.Implicit)))
	}
	var l lines
	err := e.Run(context.Background(), snap, p, args, now, l.Row)
	return strings.Join(l, " "), err
}

func parameters(w *world) {
	e, snap := New(w.answers, query.SQLOptions{}), must(w.db.Snapshot())
	defer snap.Close()
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	// The runs of a statement follow each other, so that each reuses the operators of the one before.
	for _, c := range []struct {
		text, types string
		runs        [][2]string // the arguments, and the rows or the error
	}{
		{"SELECT id FROM t WHERE g = $1 AND id = $2", "[text bigint]", [][2]string{{"g3 13", "13"}, {"g3 14", ""}, {"NULL 3", ""}, {"g0 0", "0"}}},
		{
			"SELECT id FROM t WHERE g = 'g1' AND id = ANY ($1) ORDER BY id DESC LIMIT $2 OFFSET $3", "[bigint[] bigint bigint]",
			[][2]string{{"{1,2,11,21,1} 2 0", "21 11"}, {"{1,11} NULL 1", "1"}, {"NULL 1 0", ""}, {"{1} -1 0", "LIMIT must not be negative"}},
		},
		{"SELECT $1::numeric * 2, $1 / 3, $2", "[numeric text]", [][2]string{{"1.50 x", "3.00,0.50000000000000000000,x"}}},
		{"SELECT CASE WHEN id > 0 THEN 1 / $1 END FROM t WHERE id < $2", "[integer bigint]", [][2]string{{"0 1", ""}, {"0 2", "division by zero"}}},
		{"SELECT count(*) FROM (SELECT FROM t LIMIT $1) s", "[bigint]", [][2]string{{"3", "3"}, {"5", "5"}}},
		{"SELECT (now() - $1::interval)::text", "[interval]", [][2]string{{"1day", "2026-01-01 03:04:05+00"}}},
		{"SELECT count(*) FROM t a JOIN t b USING (id) WHERE b.id < $1", "[bigint]", [][2]string{{"3", "3"}, {"5", "5"}}},
	} {
		p := must(prepare(e, snap, c.text))
		if got := fmt.Sprint(p.Params); got != c.types {
			w.Fatalf("%s: the parameters are %s, want %s", c.text, got, c.types)
		}
		for _, r := range c.runs {
			got, err := run(e, snap, p, now, strings.Fields(r[0])...)
			if err == nil && got != r[1] || err != nil && (r[1] == "" || !strings.Contains(err.Error(), r[1])) {
				w.Errorf("%s with %s: got %q, %v; want %s", c.text, r[0], got, err, r[1])
			}
		}
	}
	_, err := prepare(e, snap, "SELECT nope FROM t WHERE id = $1")
	if m, ok := errors.AsType[*parse.Error](err); !ok || m.Offset != 7 || !errors.As(m.Cause, new(*sqlquery.ColumnError)) {
		w.Errorf("a missing column: %v", err)
	}
}

func supplied(w *world) {
	e, snap := New(w.answers, query.SQLOptions{}), must(w.db.Snapshot())
	defer snap.Close()
	id := int64(3)
	env := &Env{
		Relations: []*Supplied{{
			Relation: &sqlquery.Relation{Name: "own.ids", Columns: []sqlquery.Column{{Name: "id", Type: sqlfunc.Int4}}},
			Rows:     func() [][]value.Value { return [][]value.Value{{value.IntOf(id)}, {value.NullValue()}} },
		}},
		Configure: func(b *sqlexpr.Binder) func() bool {
			b.SearchPath = []string{"own", "public"}
			return nil
		},
	}
	const text = "SELECT g FROM ids JOIN t USING (id)"
	p := must(prepareIn(env, e, snap, text))
	for ; id < 5; id++ {
		if got := must(run(e, snap, p, time.Now())); got != fmt.Sprint("g", id) {
			w.Errorf("got %q for the id %d", got, id)
		}
	}
	if e.Cached(snap, text, nil, env) != nil {
		w.Error("other sessions would read the rows of this one")
	}
}

func keptPlans(w *world) {
	e, snap := New(w.answers, query.SQLOptions{Memory: quota.NewPool(64 << 20)}), must(w.db.Snapshot())
	defer snap.Close()
	const used, unused = "SELECT now()::date::text", "SELECT * FROM best LIMIT 1"
	p, old := must(prepare(e, snap, used)), must(prepare(e, snap, unused))
	for i := range 500 {
		must(prepare(e, snap, fmt.Sprint("SELECT id + ", i, " FROM t")))
		if e.Cached(snap, used, nil, nil) != p {
			w.Fatalf("a plan in use is gone after %d others", i)
		}
	}
	if e.Cached(snap, unused, nil, nil) != nil || e.Cached(snap, used, nil, &Env{Key: "other"}) != nil {
		w.Error("the cache is unbounded, or ignores the session")
	}
	if got := must(run(e, snap, p, time.Date(2030, 5, 6, 7, 0, 0, 0, time.UTC))); got != "2030-05-06" {
		w.Errorf("a kept plan has the date %s", got)
	}

	// Without the plan, there are only the states.
	other := e.WithAnswers(query.NewAnswers(nil)).(*Engine)
	if got := must(run(other, snap, must(prepare(e, snap, "SELECT count(*) FROM t")), time.Now())); got != "6000" {
		w.Errorf("another engine counts %s rows", got)
	}
	if _, err := run(other, snap, old, time.Now()); err == nil || !strings.Contains(err.Error(), "best") {
		w.Errorf("another engine reads a stream that it does not have: %v", err)
	}
}
