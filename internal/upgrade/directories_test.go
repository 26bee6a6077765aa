package upgrade_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/upgrade"
)

func TestANewStoreAddsNoOtherTypesToADirectory(t *testing.T) {
	t.Parallel()
	const earlierTypes = ", time_unit = 'ns', sql_types = false"
	file := func(sink, options string) string {
		return `CREATE TABLE t (n int, at timestamptz) WITH (connector = 'file', paths = 'f', format = 'json');
			CREATE TABLE ` + sink + ` WITH (connector = 'file', dir = 'lake', format = 'parquet', "by.field" = 'at', "by.unit" = 'day'` +
			options + `) AS TABLE t`
	}
	const advice = "set time_unit = 'ns' and sql_types = false"
	for _, c := range []struct{ name, existing, sink, refusal string }{
		{"earlier types of another sink", earlierTypes, "second", advice},
		{"earlier types of the same sink", earlierTypes, "first", advice},
		{"the same types", "", "second", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			p := newProject(t, "p.sql", file("first", c.existing))
			p.put("f", `{"n":1,"at":"2026-03-01T00:00:00Z"}`)
			p.run(nil)
			p.must(os.RemoveAll(filepath.Join(p.dir, "p")))
			if c.refusal != "" {
				p.text = file(c.sink, "")
				options := engine.Options{DataDir: p.dir, UntilCaughtUp: true, Fresh: true, Logger: hclog.NewNullLogger()}
				err := engine.Run(t.Context(), engine.Wrap(p.compile()), options)
				if err == nil || !strings.Contains(err.Error(), c.refusal) {
					t.Fatalf("got %v, want the advice to %s", err, c.refusal)
				}
			}
			p.text = file(c.sink, c.existing)
			p.run(nil)
			files, err := filepath.Glob(filepath.Join(p.dir, "lake", "*", "*.parquet"))
			p.must(err)
			if len(files) != 2 {
				t.Errorf("the directory has %v, want one file of each store", files)
			}
		})
	}
}

func TestWhichFilesANewSinkComparesItsTypesWith(t *testing.T) {
	t.Parallel()
	const earlierTypes = ", time_unit = 'ns', sql_types = false"
	const byN = ", partition_by = 'n'"
	file := func(columnType, dir, options string) string {
		return `CREATE TABLE t (n ` + columnType + `, k text, at timestamptz) WITH (connector = 'file', paths = 'f', format = 'json');
			CREATE TABLE s WITH (connector = 'file', dir = '` + dir + `', format = 'parquet'` + options + `) AS TABLE t`
	}
	for _, c := range []struct{ name, was, is, refusal string }{
		{"another sink's subdirectory", file("int", "lake/other", earlierTypes), file("int", "lake", ""), ""},
		{"a type that no option restores", file("int", "lake", ""), file("bigint", "lake", ""), ""},
		{"partitions with the same types", file("int", "lake", byN), file("int", "lake", byN), ""},
		{"partitions with earlier types", file("int", "lake", byN+earlierTypes), file("int", "lake", byN), "column at as"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			p := newProject(t, "p.sql", c.was)
			p.put("f", `{"n":1,"k":"a","at":"2026-03-01T00:00:00Z"}`)
			p.run(nil)
			p.text = strings.Replace(c.is, "TABLE s ", "TABLE second ", 1)
			err := upgrade.CheckDirectories(t.Context(), p.compile())
			if (err != nil) != (c.refusal != "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("got %v, want the refusal %q", err, c.refusal)
			}
		})
	}
}
