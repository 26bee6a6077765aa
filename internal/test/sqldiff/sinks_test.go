//go:build realsql

package sqldiff

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/spec"
)

// Each table that a sink upserts must equal its query, which the same database computes from the same rows. The sinks
// are added while the pipeline is under way, and their queries change later.
func TestUpsertsIntoPostgreSQL(t *testing.T) {
	t.Parallel()
	sinks := []struct{ key, query string }{
		{"x", "SELECT x, count(*), avg(aid), max(born) AS born, array_agg(s ORDER BY id) AS texts FROM b GROUP BY x"},
		{"id", "SELECT b.id, a.n, a.at, b.doc, b.ok FROM b LEFT JOIN a ON a.id = b.aid"},
		{"p, q", "SELECT p, q, weight, x * interval '1 day 1 hour' AS span, md5(x::text)::uuid AS u, sha256(x::text::bytea) AS hash FROM c WHERE x > 0"},
		{"place", "SELECT * FROM (SELECT row_number() OVER (ORDER BY x, id) AS place, id FROM a) ranked WHERE place <= 3"},
		{"id", "SELECT * FROM matched"},
	}
	const matched = " VIEW matched AS SELECT id, s FROM a WHERE x IN (SELECT k FROM e) AND NOT EXISTS (SELECT FROM b WHERE aid = a.id);"
	pg, dir := newOracle(t), t.TempDir()
	text, setup := "", ""
	for _, table := range tables {
		text, setup = text+table.definition()+" WITH ("+table.options()+");\n", setup+table.definition()+";"
	}
	text, setup = text+"CREATE MATERIALIZED"+matched, setup+"CREATE"+matched
	var names []string
	for i, s := range sinks {
		names = append(names, fmt.Sprint("s", i))
		setup += fmt.Sprintf("CREATE TABLE s%d AS %s; ALTER TABLE s%[1]d ADD PRIMARY KEY (%[3]s), ADD extra integer;", i, s.query, s.key)
	}
	if _, err := pg.Exec(t.Context(), setup); err != nil {
		t.Fatal(err)
	}
	h, rows := newHistory(rand.New(rand.NewPCG(*first, 3)), 5), 0
	// The sinks' queries in each step. The third has no records, so only the migration leads to a batch.
	forms := []string{"", "SELECT * FROM (%s) q WHERE %s %% 2 = 0", "SELECT 1 AS extra, * FROM (%s) q WHERE %s %% 3 > 0"}
	forms = append(forms, forms[2], "SELECT *, 2 AS extra FROM (%s) q WHERE %s <> 1")
	h.steps, h.content = slices.Insert(h.steps, 2, scripted.Step{}), slices.Insert(h.content, 2, h.content[1])
	for step, form := range forms {
		file, queries, content := text, []string(nil), h.content[step]
		for i := 0; i < len(sinks) && form != ""; i++ {
			queries = append(queries, fmt.Sprintf(form, sinks[i].query, strings.Split(sinks[i].key, ",")[0]))
			file += fmt.Sprintf("CREATE TABLE s%d WITH (connector = 'postgres', url = '%s', table = 's%[1]d') AS %[3]s;\n", i, pg.Config().ConnString(), queries[i])
		}
		if step > 0 && form != forms[step-1] {
			migrate(t, file, dir, names, step == 1)
		}
		h.write(t, dir, step+1)
		catchUp(t, file, dir)
		if _, err := pg.Exec(t.Context(), fill(content)); err != nil {
			t.Fatal(err)
		}
		for i, query := range queries {
			var n int
			var different *string
			if err := pg.QueryRow(t.Context(), fmt.Sprintf(`
				WITH got AS (SELECT jsonb_strip_nulls(to_jsonb(s.*)) FROM s%d s), want AS (SELECT jsonb_strip_nulls(to_jsonb(q.*)) FROM (%s) q)
				SELECT (SELECT count(*) FROM got), json_agg(d)::text
				FROM ((TABLE got EXCEPT ALL TABLE want) UNION ALL (TABLE want EXCEPT ALL TABLE got)) d`, i, query)).Scan(&n, &different); err != nil {
				t.Fatal(err)
			}
			rows += n
			if different != nil {
				t.Errorf("after batch %d, the sink of %s differs in %s", step+1, query, *different)
			}
		}
	}
	if rows == 0 {
		t.Error("no sink has had a row")
	}
}

// write creates the files of the tables, with the records of the first steps.
func (h history) write(t *testing.T, dir string, steps int) {
	for _, table := range tables {
		var lines []byte
		for _, step := range h.steps[:steps] {
			for _, r := range step.Records[batch.Partition{Source: table.name, Topic: table.name}] {
				lines = append(append(lines, r.Value...), '\n')
			}
		}
		if err := os.WriteFile(filepath.Join(dir, table.name+".jsonl"), lines, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// pipelineIn returns a pipeline whose files are in dir.
func pipelineIn(t *testing.T, text, dir string) *engine.Pipeline {
	p, err := spec.Parse("p.sql", []byte(text), spec.Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	return engine.Wrap(pl)
}

// catchUp runs a pipeline until it has read its files.
func catchUp(t *testing.T, text, dir string) {
	if err := engine.Run(t.Context(), pipelineIn(t, text, dir), engine.Options{DataDir: dir, UntilCaughtUp: true}); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
}
