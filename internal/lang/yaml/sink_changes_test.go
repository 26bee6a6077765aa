package yaml

import (
	"database/sql"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
)

// usersTo is a pipeline that sends a table of users to a sink with the given settings.
func usersTo(dir, sink string) (*engine.Pipeline, []string, error) {
	p, err := Parse("p.yaml", fmt.Appendf(nil, `
pipeline: p
batch: {max_records: 7}
connections: {kafka: {brokers: ["b:9092"]}}
sources:
  s: {file: {paths: [in.jsonl]}, decode: json, types: {id: int, name: string, n: int}}
states:
  users: {latest: {from: s, key: id, remove: name == nil}}
sinks:
  out: {from: users, %s}
`, sink), pipeline.Options{Dir: dir})
	if err != nil {
		return nil, nil, err
	}
	pl, err := p.Plan()
	if err != nil {
		return nil, nil, err
	}
	return engine.Wrap(pl), p.Binder.Report.Warnings, nil
}

func TestSinksTakeChanges(t *testing.T) {
	user := func(id int, name string) string { return fmt.Sprintf(`{"id":%d,"name":%q,"n":%d}`, id, name, id) }
	batches := []enginetest.Input{
		{"s": {user(1, "ann")}},
		{"s": {user(1, "ANN")}},
		{"s": {user(2, "ANN")}}, // two users have one name until the next batch
		{"s": {user(1, "bob")}},
		{"s": {`{"id":2}`}},
	}
	for sink, want := range map[string][]string{
		"changes: upsert, fields: [id], kafka: {topic: t, key: lower(name)}": {
			`ann={"id":1}`, ``, `ann={"id":2}`, `bob={"id":1}`, `ann=`,
		},
		"changes: upsert, kafka: {topic: t, key: id, topic_by: name, delete_if: n == 2}": {
			`ann/1={"id":1,"n":1,"name":"ann"}`, `ANN/1={"id":1,"n":1,"name":"ANN"} ann/1=`, `ANN/2=`,
			`ANN/1= bob/1={"id":1,"n":1,"name":"bob"}`, `ANN/2=`,
		},
		"changes: upsert, sqlite: {path: x.db, table: t, columns: [name, id], key: name}": {
			`={"name":"ann","id":1}`, `={"name":"ANN","id":1} {"name":"ann"}=`, `={"name":"ANN","id":2}`,
			`={"name":"bob","id":1}`, `{"name":"ANN"}=`,
		},
		"fields: [name], kafka: {topic: t, key: id}": {
			`1={"name":"ann"}`, `1={"name":"ANN"}`, `2={"name":"ANN"}`, `1={"name":"bob"}`, `2=`,
		},
		"changes: new_values, fields: [name], kafka: {topic: t, key: id}": {
			`1={"name":"ann"}`, `1={"name":"ANN"}`, `2={"name":"ANN"}`, `1={"name":"bob"}`, ``,
		},
		"changes: {op: op}, fields: [op, name], file: {dir: out}": {
			`={"op":"insert","name":"ann"}`, `={"op":"delete","name":"ann"} ={"op":"insert","name":"ANN"}`,
			`={"op":"insert","name":"ANN"}`, `={"op":"delete","name":"ANN"} ={"op":"insert","name":"bob"}`,
			`={"op":"delete","name":"ANN"}`,
		},
		"changes: {op: o, key: [id]}, fields: [o, id], http: {url: 'http://127.0.0.1/'}": {
			`={"o":"upsert","id":1}`, ``, `={"o":"upsert","id":2}`, ``, `={"o":"delete","id":2}`,
		},
	} {
		p, warnings, err := usersTo("", sink)
		if err != nil || len(warnings) > 0 {
			t.Fatalf("%s: %v, warnings %q", sink, err, warnings)
		}
		res := enginetest.Run(t, p, batches...)
		var got []string
		for txid := range res.Txid() {
			var records []string
			for _, r := range res.Output("out", txid+1) {
				records = append(records, strings.TrimPrefix(fmt.Sprintf("%s/%s=%s", r.Topic, r.Key, r.Value), "/"))
			}
			if strings.Contains(sink, "upsert") { // keys come in no particular order
				slices.Sort(records)
			}
			got = append(got, strings.Join(records, " "))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s:\n%s\nwant:\n%s", sink, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
}

// lastOutput returns the value of the last record that the sink out has received.
func lastOutput(res *enginetest.Result) (last string) {
	for txid := range res.Txid() {
		for _, r := range res.Output("out", txid+1) {
			last = string(r.Value)
		}
	}
	return last
}

func upsertsFrom(t *testing.T, stream string) *engine.Pipeline {
	t.Helper()
	p, err := Parse("p.yaml", fmt.Appendf(nil, `
pipeline: p
on_bad_record: skip
sources:
  s:
    file: {paths: [in]}
    decode: json
    types: {id: int, k: string, n: int, at: timestamp}
    time: {field: at, lateness: 9h}
states:
  table: {latest: {from: s, key: id}}
streams:
  rows: %s
sinks:
  out: {from: rows, changes: upsert, sqlite: {path: x.db, table: t, columns: [k, n], key: k}}
`, stream), pipeline.Options{})
	if err != nil {
		t.Fatal(err)
	}
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	unbounded := fmt.Sprint(pl.Explain(1).Unbounded)
	if strings.Contains(unbounded, "out.changes.events grows") != strings.Contains(stream, "window") {
		t.Errorf("%s: unbounded states: %s", stream, unbounded)
	}
	return engine.Wrap(pl)
}

func TestUpsertOfASharedKeyDoesNotDependOnBatches(t *testing.T) {
	var records []string
	for _, id := range []int{3, 7, 1, 5, 0, 6, 2, 4} {
		records = append(records, fmt.Sprintf(`{"id":%d,"k":"a","n":%d,"at":"2020-01-01T0%[1]d:00:00Z"}`, id, id*5%8))
	}
	const sum = "{group_by: [k]}, {aggregate: {n: sum(n)}, emit: updates}]}"
	for _, stream := range []string{
		"{from: table, steps: [{keep: [k, n]}]}",
		"{from: s, steps: [{window: {tumbling: 1h}}, " + sum,
		"{from: s, steps: [{window: {session: 1m}}, " + sum,
	} {
		for _, size := range []int{1, 3, 8} {
			var batches []enginetest.Input
			for chunk := range slices.Chunk(records, size) {
				batches = append(batches, enginetest.Input{"s": chunk})
			}
			if got := lastOutput(enginetest.Run(t, upsertsFrom(t, stream), batches...)); got != `{"k":"a","n":3}` {
				t.Errorf("%s in batches of %d: the last row is %s, want that of id 7", stream, size, got)
			}
		}
	}
}

func TestNullSinkKeyIsRejectedOnceWithItsRow(t *testing.T) {
	res := enginetest.Run(t, upsertsFrom(t, "{from: table, steps: [{keep: [k, n]}]}"),
		enginetest.Input{"s": {`{"id":41,"n":5,"at":"2020-01-01T00:00:00Z"}`}},
		enginetest.Input{"s": {`{"id":41,"k":"a","n":6,"at":"2020-01-01T00:00:00Z"}`}})
	got := res.Rejected()
	if len(got) != 1 || !strings.Contains(got[0].Key, "41") || !strings.Contains(got[0].Value, `"n":5`) {
		t.Errorf("rejected: %+v", got)
	}
	if out := res.Output("out", 2); len(out) != 1 || string(out[0].Value) != `{"k":"a","n":6}` {
		t.Errorf("the second batch writes %+v", out)
	}
}

// writeUsers writes random changes to in.jsonl and returns the users by name. Names are unique only at the end.
func writeUsers(t *testing.T, dir string) map[string]string {
	t.Helper()
	rnd := rand.New(rand.NewPCG(1, 2))
	var in []byte
	for range 100 {
		in = fmt.Appendf(in, `{"id":%d,"name":"n%d"}`+"\n", rnd.IntN(8), rnd.IntN(8))
	}
	ids := map[string]string{}
	for id, name := range rnd.Perm(8) {
		if id%3 == 0 {
			in = fmt.Appendf(in, `{"id":%d}`+"\n", id)
		} else {
			in = fmt.Appendf(in, `{"id":%d,"name":"n%d"}`+"\n", id, name)
			ids[fmt.Sprint("n", name)] = fmt.Sprint(id)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "in.jsonl"), in, 0o600); err != nil {
		t.Fatal(err)
	}
	return ids
}

func runUsers(t *testing.T, dir, sink string) {
	t.Helper()
	p, _, err := usersTo(dir, sink)
	if err != nil {
		t.Fatal(err)
	}
	options := engine.Options{DataDir: filepath.Join(dir, "data"), UntilCaughtUp: true}
	if err := engine.Run(t.Context(), p, options); err != nil {
		t.Fatal(err)
	}
}

func TestUpsertsSurviveSharedKeys(t *testing.T) {
	dir := t.TempDir()
	want := writeUsers(t, dir)
	db, err := sql.Open("sqlite", filepath.Join(dir, "x.db"))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.ExecContext(t.Context(), "CREATE TABLE t (name text NOT NULL PRIMARY KEY, id integer)"); err != nil {
		t.Fatal(err)
	}
	runUsers(t, dir, "changes: upsert, sqlite: {path: x.db, table: t, columns: [name, id], key: name}")
	var got string
	query := "SELECT 'map[' || group_concat(name || ':' || id, ' ' ORDER BY name) || ']' FROM t"
	if err := db.QueryRowContext(t.Context(), query).Scan(&got); err != nil || got != fmt.Sprint(want) {
		t.Errorf("the table holds %s (%v), want %v", got, err, want)
	}
}

func TestChangesMistakes(t *testing.T) {
	for sink, want := range map[string]string{
		"file: {dir: out}":                                                         "changes: {op: op}",
		"kafka: {topic: t}":                                                        "add key:",
		"changes: upsert, file: {dir: out}":                                        "cannot delete by key",
		"changes: upsert, kafka: {topic: t}":                                       "needs a key",
		"changes: upsert, kafka: {topic: t, key: nope}":                            "nope",
		"changes: upsert, kafka: {topic: t, key: id, delete_if: n}":                "needs a condition",
		"changes: upsert, sqlite: {path: x, table: t, columns: [id]}":              "needs a key",
		"changes: {op: op}, fields: [id], file: {dir: out}":                        "op is not one",
		"changes: {op: name}, file: {dir: out}":                                    "already have a field name",
		"changes: {op: op, key: [nope]}, file: {dir: out}":                         "no field nope",
		"changes: upsert, redis: {url: 'redis://r', hash: h, columns: n, key: id}": "id is not a column",
	} {
		if _, _, err := usersTo("", sink); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", sink, err, want)
		}
	}
}

func TestAKeyImpliesUpsertsIfTheStreamCanDeleteRows(t *testing.T) {
	const counts = "{group_by: [k]}, {aggregate: {n: count()}}"
	const join = "{join: {with: s, on: {k: k}, as: o, unbounded: true, kind: %s}}"
	for _, c := range []struct {
		from, steps string
		deletes     bool
	}{
		{"s", "{keep: [k, n]}", false},
		{"s", counts, false},
		{"s", "{group_by: [k]}, {aggregate: {n: count()}, ttl: 1h}", false},
		{"s", "{window: {tumbling: 1h}}, {group_by: [k]}, {aggregate: {n: count()}, emit: updates}", false},
		{"s", "{window: {session: 1h}}, {group_by: [k]}, {aggregate: {n: count()}, emit: updates}", true},
		{"s", "{top_n: {rows: 2, by: [n]}}", true},
		{"s", fmt.Sprintf(join, "inner"), false},
		{"s", fmt.Sprintf(join, "left"), true},
		{"counts", "{set: {n: n + 1}}", false},
		{"counts", "{filter: k != 'a'}", false},
		{"counts", "{filter: n < 3}", true},
		{"counts", "{filter: n < 3}, {repartition: global}", true},
		{"counts", "{filter: n < 3}, {to_events: new_values}", false},
		{"counts", "{set: {k: string(n)}}", false},
		{"table", "{keep: [k, n]}", true},
		{"table", "{set: {k: string(id)}}", false},
		{"table", "{set: {k: string(id + n)}}", true},
		{"table", "{set: {k: \"'all'\"}}", true},
		{"by_k", "{keep: [k, n]}", false},
		{"by_k", "{repartition: global}", false},
		{"table", "{repartition: global}", true},
		{"by_k", "{lookup: {state: table, key: n, as: t}}", false},
		{"by_k", "{lookup: {state: table, key: n, as: t}}, {set: {k: t.k}}", true},
		{"by_k", "{lookup: {state: table, key: n, as: t, kind: inner}}", true},
		{"by_both", "{keep: [k, n]}", true},
		{"s", "{dedup: {by: [k], keep: last}}", false},
		{"s", "{dedup: {by: [id], keep: last}}", true},
		{"s", "{dedup: {by: [id]}}", false},
		{"table", counts, true},
		{"table", "{aggregate: {n: count(), k: max(k)}}", true},
		{"removing", "{keep: [k, n]}", true},
		{"by_record_key", "{keep: [k, n]}", true},
		{"[s, removing]", "{keep: [k, n]}", true},
	} {
		text := func(settings string) string {
			p, err := Parse("p.yaml", fmt.Appendf(nil, `pipeline: p
sources:
  s: {file: {paths: [in]}, decode: json, types: {id: int, k: string, n: int, at: timestamp}, time: {field: at, lateness: 1h}}
states:
  table: {latest: {from: s, key: id}}
  by_k: {latest: {from: s, key: k}}
  by_both: {latest: {from: s, key: [k, id]}}
  removing: {latest: {from: s, key: id, remove: n == 0}}
  by_record_key: {latest: {from: s, key: string(_key)}}
streams:
  counts: {from: s, steps: [%s]}
  rows: {from: %s, steps: [%s]}
sinks:
  out: {from: rows, %s sqlite: {path: x.db, table: t, columns: [k, n], key: k}}
`, counts, c.from, c.steps, settings), pipeline.Options{})
			if err != nil {
				t.Fatal(err)
			}
			pl, err := p.Plan()
			if err != nil {
				t.Fatal(err)
			}
			return pl.Text
		}
		stated := "changes: new_values,"
		if c.deletes {
			stated = "changes: upsert,"
		}
		if text("") != text(stated) {
			t.Errorf("from %s, %s: the default is not %s", c.from, c.steps, stated)
		}
	}
}

func TestARowThatGetsAnotherKeyLeavesTheOldOne(t *testing.T) {
	for sink, want := range map[string][]string{
		"sqlite: {path: x.db, table: t, columns: [name, id], key: name}": {
			`={"name":"bob","id":1}`, `={"name":"cy","id":1} {"name":"bob"}=`,
		},
		"fields: [id], kafka: {topic: t, key: name}":               {`bob={"id":1}`, `bob= cy={"id":1}`},
		"fields: [id], kafka: {topic: t, key: id, topic_by: name}": {`1={"id":1}`, `1= 1={"id":1}`},
	} {
		p, err := Parse("p.yaml", fmt.Appendf(nil, `pipeline: p
connections: {kafka: {brokers: ["b:9092"]}}
sources:
  s: {file: {paths: [in.jsonl]}, decode: json, types: {id: int, name: string}}
states:
  users: {latest: {from: s, key: id}}
sinks:
  out: {from: users, %s}
`, sink), pipeline.Options{})
		if err != nil {
			t.Fatal(err)
		}
		pl, err := p.Plan()
		if err != nil {
			t.Fatal(err)
		}
		r := enginetest.Run(t, engine.Wrap(pl),
			enginetest.Input{"s": {`{"id":1,"name":"bob"}`}}, enginetest.Input{"s": {`{"id":1,"name":"cy"}`}})
		for i := range want {
			var got []string
			for _, record := range r.Output("out", batch.Txid(i+1)) {
				got = append(got, string(record.Key)+"="+string(record.Value))
			}
			slices.Sort(got)
			if strings.Join(got, " ") != want[i] {
				t.Errorf("%s, batch %d: got %q, want %q", sink, i+1, got, want[i])
			}
		}
	}
}
