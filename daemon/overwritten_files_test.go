package daemon_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestStatusWarnsOfAnOverwrittenDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	j := &e2e.Job{T: t, Name: "p", Dir: dir, File: filepath.Join(dir, "p.sql"), Data: filepath.Join(dir, "data")}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	overwrite := func(name, row string) {
		lake := filepath.Join(dir, "lake")
		check(os.RemoveAll(lake))
		check(os.Mkdir(lake, 0o700))
		check(os.WriteFile(filepath.Join(lake, name), []byte(row+"\n"), 0o600))
	}
	check(os.WriteFile(j.File, []byte(`CREATE TABLE t (n int) WITH (connector = 'file', paths = 'lake', format = 'json');
		CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM t;`), 0o600))
	overwrite("part-0-a.json", `{"n":1}`)
	j.Run(0)
	overwrite("part-0-b.json", `{"n":2}`)
	j.Start()
	j.AwaitWarning("overwritten directory")
	j.AwaitWarning("--start-over")
}
