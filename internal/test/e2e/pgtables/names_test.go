package pgtables_test

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// This file takes one pipeline in SQL through reads, reloads and migrations, under many names for its schemas, tables,
// views, sinks, indexes and columns. Its rows, its error codes and the effects of its edits must not depend on them.

var namings = flag.Int("namings", 0, "the number of random namings in the tests that names do not matter")

// generatedWords are parts of the names that the engine gives to states, exchanges and streams.
var generatedWords = []string{
	"open", "ttl", "groups", "history", "index", "inputs", "copies", "seen", "failing", "rows", "positions", "log", "moves",
	"mirror", "load", "changes", "events", "table", "query", "fetch", "count", "keys", "join", "versions", "sink", "1",
	"0123456789abcdef", "_rejected", "_row",
}

// awkwardWords have the separators and the words of plan text, ledger entries, flags and messages.
var awkwardWords = []string{
	"a.b", "a.log", "a.failing.rows", "a.changes.events", "a=b", "=", "source:a", "a: b", `a"b`, `"`, "it's", "a, b", "a;b",
	"a]", "a b", "a", "A", " ", "a/b", "100%", `a\b`, "größe", "all", "in place", "state a", "view a", "source a", "index a",
	"a (feeds b)", "a types b", "a; fields b", "a int, b", "constant rows", "division by zero", "overflow",
	"does not exist", "set on_bad_record: skip",
}

// The placeholders of the pipeline.
var (
	namedRelations = []string{
		"orders", "shops", "clicks", "visits", "revenue", "cities", "large", "ratio", "pages", "hits", "out", "shares", "stores",
	}
	namedIndexes = []string{"by_total", "by_id"}
	namedColumns = []string{"id", "shop", "amount", "day", "city", "size", "page", "total"}
)

// naming gives names to placeholders. One that it lacks stands for itself.
type naming map[string]relname.Name

func (n naming) of(placeholder string) relname.Name {
	if name, ok := n[placeholder]; ok {
		return name
	}
	return relname.Name{Name: placeholder}
}

var namePlaceholder = regexp.MustCompile(`<\w+>`)

func (n naming) fill(text string, spell func(relname.Name) string) string {
	return namePlaceholder.ReplaceAllStringFunc(text, func(p string) string { return spell(n.of(strings.Trim(p, "<>"))) })
}

// text spells the names as commands and messages do.
func (n naming) text(text string) string { return n.fill(text, relname.Name.String) }

func (n naming) sql(text string) string {
	return n.fill(text, func(name relname.Name) string {
		if name.Schema == "" {
			return relname.Quote(name.Name)
		}
		return name.SQL()
	})
}

func (n naming) json(text string) string {
	return n.fill(text, func(name relname.Name) string {
		quoted, _ := json.Marshal(name.Name)
		return string(quoted)
	})
}

// randomNaming uses few schemas, and often names a relation like one of them, so that names are prefixes of each other.
func randomNaming(r *rand.Rand) naming {
	pick := func(words ...string) string { return words[r.IntN(len(words))] }
	word := func() string { return pick(pick(generatedWords...), pick(awkwardWords...)) }
	n, schemas := naming{}, []string{word(), word()}
	assign := func(placeholders []string, draw func() relname.Name) {
		for _, p := range placeholders {
			name := draw()
			for slices.Contains(slices.Collect(maps.Values(n)), name) {
				name = draw()
			}
			n[p] = name
		}
	}
	assign(namedRelations, func() relname.Name {
		if r.IntN(3) == 0 {
			return relname.Name{Schema: relname.Public, Name: pick(word(), pick(schemas...))}
		}
		return relname.Name{Schema: pick(schemas...), Name: pick(word(), pick(generatedWords...))}
	})
	assign(slices.Concat(namedColumns, namedIndexes), func() relname.Name { return relname.Name{Name: word()} })
	return n
}

// namedStatements declares each relation but stores, which is a table of PostgreSQL.
var namedStatements = map[string]string{
	"orders": `CREATE TABLE <orders> (<id> int PRIMARY KEY, <shop> text, <day> date, <amount> int)
		WITH (connector = 'file', paths = 'orders*.jsonl', format = 'debezium');`,
	"shops": `CREATE TABLE <shops> (<shop> text PRIMARY KEY, <city> text)
		WITH (connector = 'file', paths = 'shops.jsonl', format = 'json');`,
	"clicks": "CREATE TABLE <clicks> (<page> text) WITH (connector = 'file', paths = 'clicks.jsonl', format = 'json');",
	"visits": "CREATE TABLE <visits> (<page> text) WITH (connector = 'file', paths = 'clicks.jsonl', format = 'json');",
	"revenue": `CREATE MATERIALIZED VIEW <revenue> AS SELECT <shop>, sum(<amount>) AS <total> FROM <orders> GROUP BY <shop>;
		CREATE INDEX <by_total> ON <revenue> (<total>);`,
	"cities": "CREATE MATERIALIZED VIEW <cities> AS SELECT <id>, <city> FROM <orders> o JOIN <shops> s USING (<shop>);",
	"large": `CREATE MATERIALIZED VIEW <large> AS SELECT <id> FROM <orders> WHERE <amount> > 5;
		CREATE INDEX <by_id> ON <large> (<id>);`,
	"ratio":  "CREATE MATERIALIZED VIEW <ratio> AS SELECT <id>, 12 / <amount> AS <total> FROM <orders>;",
	"shares": "CREATE MATERIALIZED VIEW <shares> AS SELECT <id>, 24 / <amount> AS <total> FROM <orders>;",
	"pages":  "CREATE MATERIALIZED VIEW <pages> AS SELECT <page>, count(*) AS <total> FROM <clicks> GROUP BY <page>;",
	"hits":   "CREATE MATERIALIZED VIEW <hits> AS SELECT count(*) AS <total> FROM <clicks>;",
	"out": `CREATE TABLE <out> WITH (connector = 'file', dir = 'out', changes.op = 'op')
		AS SELECT <shop>, max(<amount>) AS <total> FROM <orders> GROUP BY <shop>;`,
}

// namedJob is the pipeline under one naming. Its methods take texts with placeholders.
type namedJob struct {
	*e2e.Job
	names      naming
	statements map[string]string
	conn       *pgx.Conn
	events     int
}

func newNamedJob(t *testing.T, n naming) *namedJob {
	j := &namedJob{Job: e2e.SQLJob(t, ""), names: n, statements: maps.Clone(namedStatements)}
	j.Put("shops.jsonl", n.json(e2e.Lines(`{<shop>:"a",<city>:"Oslo"}`, `{<shop>:"b",<city>:"Rome"}`)))
	j.Put("clicks.jsonl", n.json(e2e.Lines(`{<page>:"x"}`, `{<page>:"x"}`, `{<page>:"y"}`)))
	j.order(1, "a", 4)
	j.order(2, "b", 6)
	j.save()
	return j
}

func (j *namedJob) save() {
	text := "SET pipeline = 'shop';\nSET on_bad_record = 'fail_view';\n"
	for _, relation := range namedRelations {
		text += j.statements[relation] + "\n"
	}
	j.Put("shop.sql", j.names.sql(text))
}

func (j *namedJob) declare(relation string) {
	j.statements[relation] = namedStatements[relation]
	j.save()
}

func (j *namedJob) undeclare(relation string) {
	delete(j.statements, relation)
	j.save()
}

func (j *namedJob) change(relation, old, with string) {
	j.statements[relation] = strings.Replace(j.statements[relation], old, with, 1)
	j.save()
}

// order inserts or replaces a row of the table orders.
func (j *namedJob) order(id int, shop string, amount int) {
	j.events++
	event := fmt.Sprintf(`{"op":"c","after":{<id>:%d,<shop>:%q,<day>:1,<amount>:%d},"source":{"connector":"postgresql","lsn":%d}}`,
		id, shop, amount, j.events)
	j.Put(fmt.Sprintf("orders%d.jsonl", j.events), j.names.json(e2e.Lines(event)))
}

// serve starts the pipeline, and waits until it has read its input.
func (j *namedJob) serve() (stop func() (int, string)) {
	j.T.Helper()
	j.Run(0)
	stop = j.Start(e2e.AnyPostgresPort)
	j.conn = j.Session()
	return stop
}

// answers checks the sorted rows of a query, or its SQLSTATE.
func (j *namedJob) answers(query string, want ...string) {
	j.T.Helper()
	result := j.conn.PgConn().ExecParams(j.T.Context(), j.names.sql(query), nil, nil, nil, nil).Read()
	var got []string
	for _, row := range result.Rows {
		got = append(got, strings.Trim(fmt.Sprintf("%s", row), "[]"))
	}
	if e, ok := errors.AsType[*pgconn.PgError](result.Err); ok {
		got = []string{e.Code}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		j.T.Errorf("%s gives %q, want %q: %v", query, got, want, result.Err)
	}
}

// lacksRelation checks that no query finds a view.
func (j *namedJob) lacksRelation(view string) {
	j.T.Helper()
	query := "TABLE <" + view + ">"
	if j.names.of(view).String() == "public._rejected" { // the name then means the engine's table, which is empty
		j.answers(query)
		return
	}
	j.answers(query, "42P01")
}

// applies runs a command that changes the pipeline, and returns its output. want lists what its ledger entry must say
// about the user's relations.
func (j *namedJob) applies(command string, want ...string) string {
	j.T.Helper()
	args := strings.Fields(command)
	for i := range args {
		args[i] = j.names.text(args[i])
	}
	out := j.Succeeds(args...)
	var migrated, got []string
	for _, e := range j.Ledger() {
		if len(e.Migrated) > 0 {
			migrated = e.Migrated
		}
	}
	for _, s := range plandiff.DecodeSteps(migrated) {
		for relation := range namedStatements {
			isSink := relation == "out" // no state has its name, so a companion of a view may have it
			if !isSink && j.names.of(relation).String() == s.Name {
				got = append(got, s.Action+" "+relation)
			}
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		j.T.Errorf("%s has the effects %q, want %q\n%q\n%s", command, got, want, migrated, out)
	}
	return out
}

func (j *namedJob) says(got string, texts ...string) {
	j.T.Helper()
	for _, text := range texts {
		j.Tells(got, j.names.text(text))
	}
}

// sinkHolds checks the rows that the changes in the sink's files leave.
func (j *namedJob) sinkHolds(want ...string) {
	j.T.Helper()
	counts := map[string]int{}
	published, err := filepath.Glob(filepath.Join(j.Dir, "out", "*.jsonl")) // the running sink removes its other files
	if err != nil {
		j.T.Fatal(err)
	}
	for _, name := range published {
		content, err := os.ReadFile(name)
		if err != nil {
			j.T.Fatal(err)
		}
		for line := range strings.Lines(string(content)) {
			var change map[string]any
			if err := json.Unmarshal([]byte(line), &change); err != nil {
				j.T.Fatal(err)
			}
			row := fmt.Sprint(change[j.names.of("shop").Name], " ", change[j.names.of("total").Name])
			if change["op"] == "delete" {
				counts[row]--
			} else {
				counts[row]++
			}
		}
	}
	for _, row := range want {
		counts[row]--
	}
	maps.DeleteFunc(counts, func(_ string, n int) bool { return n == 0 })
	if len(counts) > 0 {
		j.T.Errorf("the sink differs from %q by %v", want, counts)
	}
}

func (j *namedJob) checkReads() {
	const otherRecords = 5
	j.answers("TABLE <revenue>", "a 4", "b 6")
	j.answers("SELECT <shop> FROM <revenue> WHERE <total> = 6", "b")
	j.answers("TABLE <pages>", "x 2", "y 1")
	j.answers("SELECT <city> FROM <orders> o", "42703")
	j.lacksRelation("cities")
	j.Holds(j.names.text("<large>"), "2")

	j.order(1, "a", 0)
	j.AwaitNext(int64(otherRecords + j.events))
	j.answers("TABLE <ratio>", "22012")
	j.answers("TABLE <revenue>", "a 0", "b 6")
	j.order(1, "a", 3)
	j.AwaitNext(int64(otherRecords + j.events))
	j.answers("TABLE <ratio>", "1 4", "2 2")
}

func (j *namedJob) checkReloads() {
	j.declare("cities")
	j.change("large", "> 5", "> 2")
	j.undeclare("revenue")
	j.undeclare("hits")
	j.change("out", "GROUP BY", "WHERE <amount> < 6 GROUP BY")
	j.says(j.applies("reload", "backfill cities", "drop revenue", "keep hits", "rebuild large"),
		"view <cities>: added", "view <large>: changed, and computed from stored rows", "sink <out>: changed",
		"view <revenue>: removed with its rows", "view <hits>: removed; its rows are kept")
	j.answers("TABLE <cities>", "1 Oslo", "2 Rome")
	j.answers("TABLE <large>", "1", "2")
	j.lacksRelation("revenue")
	j.says(j.Succeeds("query", j.names.text("<hits>")), "<hits> is no longer in the pipeline")
}

func (j *namedJob) checkMigrations() {
	j.change("ratio", "12 /", "24 /")
	j.undeclare("large")
	j.says(j.applies("migrate", "drop large", "rebuild ratio"), "view <ratio>", "view <large>")

	j.change("shops", "<city> text", "<size> int, <city> text")
	j.change("orders", "<day> date, ", "")
	j.applies("migrate --accept --drop=<hits>", "alter orders", "alter shops", "drop hits")

	// The second migration finds the recorded input under the old name of its source.
	j.undeclare("clicks")
	j.declare("visits")
	j.change("pages", "<clicks>", "<visits>")
	j.Succeeds("migrate", j.names.text("--rename=source:<clicks>=<visits>"), j.names.text("--rebuild=<pages>"))
	j.change("pages", "GROUP BY", "WHERE <page> <> 'y' GROUP BY")
	j.applies("migrate", "rebuild pages")

	j.undeclare("ratio")
	j.declare("shares")
	j.applies("migrate --rename=state:<ratio>=<shares>", "rename shares")
}

// checkAll takes the pipeline through all its steps.
func (j *namedJob) checkAll() {
	j.T.Logf("the names are %q", j.names)
	j.undeclare("visits")
	j.undeclare("cities")
	j.undeclare("shares")
	stop := j.serve()
	j.checkReads()
	j.checkReloads()
	stop()
	j.Run(0)
	j.checkMigrations()

	j.order(3, "b", 2)
	j.serve()
	j.answers("TABLE <orders>", "1 a 3", "2 b 6", "3 b 2")
	j.answers("SELECT <city> FROM <shops> WHERE <size> IS NULL", "Oslo", "Rome")
	j.answers("TABLE <cities>", "1 Oslo", "2 Rome", "3 Rome")
	j.answers("TABLE <shares>", "1 8", "2 4", "3 12")
	j.lacksRelation("ratio")
	j.answers("TABLE <pages>", "x 2")
	j.lacksRelation("hits")
	j.sinkHolds("a 3", "b 2")
	j.Tells(j.Succeeds("replay", "--verify", "--min-batches", "1"), "equal")
}

// nameCollision matches the refusals of two things with one name.
var nameCollision = regexp.MustCompile(`is also the name of|is already declared`)

// chosenNamings have the names that are most likely to be misread.
var chosenNamings = func() map[string]naming {
	in := func(schema, name string) relname.Name { return relname.Name{Schema: schema, Name: name} }
	return map[string]naming{
		"plain":             {},
		"constant stream":   {"clicks": in("", "constant rows")},
		"constant table":    {"orders": in("", "constant rows")},
		"constant addition": {"stores": in("", "constant rows")},
		"suffixes": {
			"revenue": in("app", "positions"), "ratio": in("app", "log"), "pages": in("app", "history"), "large": in("", "app"),
			"cities": in("app", "groups"), "hits": in("app", "join"), "shops": in("out", "changes"),
			"orders": in("join", "0123456789abcdef"), "by_total": in("", "by_id"),
			"clicks": in("out", "query"), "visits": in("app", "table"), "shares": in("app", "load"),
			"stores": in("app", "moves"),
		},
		"dots": {
			"id": in("", "op.y"), "shop": in("", "a.b"), "total": in("", "a"), "day": in("", "n.day"), "amount": in("", "n"),
			"city": in("", "s.t"), "size": in("", "s"),
		},
		"separators": {
			"clicks": in("", "a=b"), "visits": in("c=d", "source:e"), "hits": in("", `it's "a, b"`), "out": in("", "state a"),
			"shop": in("", "_row"), "city": in("", "a; fields b"), "size": in("", "a int, b"), "day": in("", "a] types b"),
			"ratio": in("", "index by_id"), "shares": in("", "state:a=b"), "stores": in("a: b", "="),
		},
	}
}()

// forNamings runs a subtest for each chosen naming, and for some random ones. build returns the pipeline under a naming
// with its check. That pipeline must declare all names that the check uses, so that validate finds their collisions.
//
// Except in a full run, its two callers each take half of the namings. half is 0 for one of them and 1 for the other.
func forNamings(t *testing.T, half int, build func(*testing.T, naming) (j *e2e.Job, check func())) {
	inShare := testenv.Share(t, 2)
	for i, name := range slices.Sorted(maps.Keys(chosenNamings)) {
		if !inShare(half + i) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, check := build(t, chosenNamings[name])
			check()
		})
	}
	count := max(*namings, 3)
	switch {
	case testenv.Full():
		count = max(count, 100)
	case testing.Short():
		count = max(*namings, 1)
	}
	for seed := range count {
		if *namings == 0 && !inShare(half+len(chosenNamings)+seed) {
			continue
		}
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			r := rand.New(rand.NewPCG(uint64(seed), 0))
			for range 10 {
				j, check := build(t, randomNaming(r))
				if _, _, errs := j.Command("validate"); !nameCollision.MatchString(errs) {
					check()
					return
				}
			}
			t.Error("ten namings in a row were refused")
		})
	}
}

func TestNamesDoNotMatter(t *testing.T) {
	t.Parallel()
	forNamings(t, 0, func(t *testing.T, n naming) (*e2e.Job, func()) {
		j := newNamedJob(t, n)
		return j.Job, j.checkAll
	})
}

// The rows of a removed relation keep their names in the store until they are dropped.
func TestANameThatTheStoreHoldsForAnotherRelationIsRefused(t *testing.T) {
	t.Parallel()
	j := newNamedJob(t, naming{"hits": {Schema: "large", Name: "copies"}})
	j.says(j.ExitsWith(2, "validate"), "large.copies is also the name of a state that large needs")
	j.undeclare("large")
	j.Run(0)
	j.undeclare("hits")
	j.declare("large")
	j.says(j.ExitsWith(2, "migrate"), "large needs the name large.copies", "--drop large.copies")
	j.undeclare("large")
	j.Holds("large.copies", "3")
	j.applies("migrate --drop large.copies", "drop hits")
	j.declare("large")
	j.Succeeds("migrate")
	j.Holds("large", "2")
}

func TestANameOfAPartOfThePlanIsRefused(t *testing.T) {
	t.Parallel()
	for says, n := range map[string]naming{
		"orders.table is also the name of an operator that orders needs": {"large": {Schema: "orders", Name: "table"}},
		"constant rows is also the name of the input of view hits":       {"clicks": {Name: "constant rows"}},
	} {
		j := newNamedJob(t, n)
		j.change("hits", " FROM <clicks>", "")
		j.Tells(j.ExitsWith(2, "validate"), says)
	}
}
