//go:build record

package compat

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
)

// TestRecordCases records a store for each archive in testdata/cases, which has these files:
//
//	p.sql          the pipeline; a file sink writes to out, and a SQLite sink to the table result in out.db
//	before-N.sql   earlier versions, which run in turn before the store is migrated to p.sql; optional
//	sqlite.sql     the statement that creates that table, if there is such a sink
//	in/FILE        the input of the committed batches
//	recorded/FILE  what in/FILE grows by for a batch that stays recorded and uncommitted; optional
//	more/FILE      what in/FILE grows by on resuming
func TestRecordCases(t *testing.T) {
	files, err := filepath.Glob("testdata/cases/*.txtar")
	check(t, err)
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".txtar")
		if isEarlierFault(name) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRecorder(t)
			r.runCase(txtar.Parse(readFile(t, file)))
			r.finish(name, func() {})
		})
	}
}

// isEarlierFault reports whether a case shows a wrong result of an earlier release, which the latest has corrected.
func isEarlierFault(name string) bool {
	return strings.HasPrefix(name, faultPrefix) && slices.ContainsFunc(releases[:len(releases)-1], func(r *release) bool {
		_, err := os.Stat(r.path(name + ".tar.zst"))
		return err == nil
	})
}

func (r *recorder) runCase(archive *txtar.Archive) {
	r.Program, r.Pipeline = "tridentd", "p.sql"
	var recorded []txtar.File
	var earlier [][]byte
	for _, f := range archive.Files {
		input := "in/" + path.Base(f.Name)
		switch {
		case f.Name == "sqlite.sql":
			r.execSQLite(string(f.Data))
			r.also("sqlite result")
		case strings.HasPrefix(f.Name, "before-"):
			earlier = append(earlier, f.Data)
		case path.Dir(f.Name) == "recorded":
			recorded = append(recorded, txtar.File{Name: input, Data: f.Data})
		case path.Dir(f.Name) == moreDir:
			writeFile(r.t, filepath.Join(r.root, f.Name), f.Data)
			r.Rounds = append(r.Rounds, []string{input})
		default:
			writeFile(r.t, r.path(f.Name), f.Data)
		}
	}
	if strings.Contains(string(readFile(r.t, r.path(r.Pipeline))), "dir = 'out'") {
		r.also("files out")
	}
	for i, text := range append(earlier, readFile(r.t, r.path(r.Pipeline))) {
		writeFile(r.t, r.path(r.Pipeline), text)
		if i > 0 {
			r.do("migrate PIPELINE")
		}
		r.do(runLine)
	}
	for _, f := range recorded {
		r.leaveRecorded(f.Name, f.Data, "result")
	}
}
