package delivery_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/sink/filesink"
)

const (
	lakeSales = "CREATE TABLE sales (id int, at timestamptz) WITH (connector = 'file', paths = 'sales*.csv', format = 'csv');\n"
	lakeRows  = "id,at\n1,2026-03-01T23:30:00Z\n"
	byDay     = "dir = 'out', by.field = 'at', by.unit = 'day'"
	byHour    = "dir = 'out', by.field = 'at', by.unit = 'hour'"
)

func lakeSink(name, options, column string) string {
	return "CREATE TABLE " + name + " WITH (connector = 'file', " + options + ") AS SELECT at, id AS " + column + " FROM sales;"
}

func lakeJob(t *testing.T, options, column string) *e2e.Job {
	j := e2e.SQLJob(t, lakeSales+lakeSink("lake", options, column))
	j.Put("sales.csv", lakeRows)
	return j
}

func TestNewSinkMustNotHaveAColumnLikeItsDirectory(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ options, column, refused string }{
		{byDay + ", format = 'parquet'", "day", "column day"},
		{byDay + ", format = 'csv'", `"Day"`, "column Day"},
		{byHour + ", format = 'json'", "day", "column day"},
		{byHour, `"HOUR"`, "column HOUR"},
		{"dir = 'out/Region=eu'", "region", "column region"},
		{byDay, "hour", ""},
		{"dir = 'out'", "day", ""},
	} {
		j := lakeJob(t, c.options, c.column)
		if c.refused != "" {
			j.Tells(j.Succeeds("validate"), c.refused)
			for range 2 { // a refused start does not make the sink an existing one
				j.HaltsWith(batch.CodeConfiguration).Says("sink lake", c.refused, "another name")
			}
			if _, err := os.Stat(filepath.Join(j.Dir, "out")); !os.IsNotExist(err) {
				t.Errorf("%s: the refused sink has a directory: %v", c.options, err)
			}
			j.Replace("id AS "+c.column, "id AS other")
		}
		j.Lacks(j.Run(0), "replace the column")
	}
}

func TestShadowedColumnInYAML(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, `pipeline: shop
sources:
  sales: {file: {paths: [sales.csv]}, decode: csv, types: {id: int, at: timestamp}}
streams:
  dated: {from: sales, steps: [{set: {Hour: id}}]}
sinks:
  lake: {from: dated, file: {dir: out, by: {field: at, unit: hour}}}
`)
	j.Put("sales.csv", lakeRows)
	j.HaltsWith(batch.CodeConfiguration).Says("column Hour", "directory hour=")
	j.Replace("from: dated,", "from: dated, fields: [id],")
	j.Run(0)
	j.Replace("[id]", "[id, Hour]")
	j.HaltsWith(batch.CodeConfiguration).Says("column Hour")
}

func TestEditMustNotAddAShadowedColumn(t *testing.T) {
	t.Parallel()
	j := lakeJob(t, "dir = 'out'", "day")
	j.Run(0)
	j.Replace("dir = 'out'", byDay)
	j.HaltsWith(batch.CodeConfiguration).Says("column day")
	j.Replace(byDay, "dir = 'out'")
	j.Add(lakeSink("second", "dir = 'second', by.field = 'at', by.unit = 'day'", "day"))
	j.HaltsWith(batch.CodeConfiguration).Says("sink second", "column day")
	j.FailsWith(batch.CodeConfiguration, "migrate", "--accept").Says("sink second", "column day")
}

func TestUpgradeMustNotAddAShadowedColumn(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ options, column, old, edited string }{
		"a directory":     {"dir = 'out'", "day", "dir = 'out'", byDay},
		"a column":        {byDay, "other", "id AS other", "id AS other, id + 1 AS day"},
		"a column's name": {byDay, "other", "id AS other", "id AS day"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := lakeJob(t, c.options, c.column)
			j.Run(0)
			j.RemoveFromDefinition("shadowed_columns") // as release 250828ac leaves it
			j.Replace(c.old, c.edited)
			j.FailsWith(batch.CodeConfiguration, "migrate", "--accept").Says("column day", "once without the edit")
		})
	}
}

func TestRedirectedSinkMustNotHaveAShadowedColumn(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("lake", 1)
	const toKafka = "connector = 'kafka', topic = 'lake', format = 'json'"
	j := e2e.SQLJob(t, "SET connections.kafka.brokers = '"+strings.Join(b.Addrs, ",")+"';\n"+lakeSales+
		"CREATE TABLE lake WITH ("+toKafka+") AS SELECT at, id AS day FROM sales;")
	j.Put("sales.csv", lakeRows)
	j.Run(0)
	j.Replace(toKafka, "connector = 'file', "+byDay)
	j.FailsWith(batch.CodeConfiguration, "migrate", "--accept").Says("sink lake", "column day")
}

func TestExistingSinkWithAShadowedColumnContinuesWithAWarning(t *testing.T) {
	t.Parallel()
	type dated struct{ Day int }
	dir := t.TempDir()
	pipelineTo := func(target engine.Target[dated]) *engine.Pipeline {
		p := engine.New("shop")
		engine.To(engine.From(p, "sales", file.Paths(filepath.Join(dir, "*.jsonl")), codec.StdJSON[dated]()), "lake", target)
		return p
	}
	sell := func(name string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(`{"Day":7}`+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	lake := filesink.JSON[dated](filepath.Join(dir, "out")).By(filesink.Day, func(dated) time.Time { return time.Unix(0, 0) })
	unchecked := struct{ engine.Target[dated] }{lake} // it hides the columns from the check, which release 250828ac lacks
	j := e2e.GoJob(t, pipelineTo(unchecked))
	sell("1.jsonl")
	j.Run(0)
	j.RemoveFromDefinition("shadowed_columns")

	for _, name := range []string{"2.jsonl", "3.jsonl"} {
		sell(name)
		j.Pipelines = []*engine.Pipeline{pipelineTo(lake)}
		j.Tells(j.Run(0), "sink lake writes the column day", "read the existing files without Hive partitioning")
	}
	if files, err := filepath.Glob(filepath.Join(dir, "out", "day=1970-01-01", "*.jsonl")); len(files) != 3 {
		t.Errorf("files %q, %v", files, err)
	}
}

func TestUpgradeMustNotAddAShadowedColumnInYAML(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, `pipeline: shop
sources:
  sales: {file: {paths: [sales.csv]}, decode: csv, types: {id: int, at: timestamp}}
streams:
  dated: {from: sales, steps: [{set: {other: id}}]}
sinks:
  lake: {from: dated, file: {dir: out, by: {field: at, unit: day}}}
`)
	j.Put("sales.csv", lakeRows)
	j.Run(0)
	j.RemoveFromDefinition("shadowed_columns")
	j.Replace("other: id", "day: id")
	j.HaltsWith(batch.CodeConfiguration).Says("column day", "once without the edit")
}

func TestShadowedColumnInGo(t *testing.T) {
	t.Parallel()
	type dated struct{ Day int }
	type embedding struct{ dated }
	type renamed struct {
		N int `json:"HOUR"`
	}
	type hidden struct {
		N   int
		Day int `json:"-"`
	}
	checkGoLake(t, filesink.JSON[embedding], "column day")
	checkGoLake(t, filesink.StdJSON[*dated], "column Day")
	checkGoLake(t, filesink.CSV[dated], "column day")
	checkGoLake(t, filesink.Parquet[hidden], "column day")
	checkGoLake(t, filesink.StdJSON[dated], "column Day")
	checkGoLake(t, filesink.StdJSON[renamed], "column HOUR")
	checkGoLake(t, filesink.JSON[renamed], "")
	checkGoLake(t, filesink.JSON[hidden], "")
}

// checkGoLake runs a sink that is partitioned by the hour. refused is a part of the expected error, or "".
func checkGoLake[T any](t *testing.T, target func(dir string) filesink.Target[T], refused string) {
	t.Helper()
	dir := t.TempDir()
	input := filepath.Join(dir, "in.jsonl")
	if err := os.WriteFile(input, []byte("{}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := engine.New("shop")
	rows := engine.From(p, "sales", file.Paths(input), codec.StdJSON[T]())
	engine.To(rows, "lake", target(filepath.Join(dir, "out")).By(filesink.Hour, func(T) time.Time { return time.Time{} }))
	j := e2e.GoJob(t, p)
	if refused == "" {
		j.Run(0)
	} else {
		j.HaltsWith(batch.CodeConfiguration).Says(refused)
	}
}
