//go:build realsql && unix

package pgtables_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// sstableBytes returns the size of the SSTables of the store and of its base snapshots. It counts hard links once.
func sstableBytes(j *e2e.Job) (total int64) {
	own, _ := filepath.Glob(filepath.Join(j.Store(), "db", "*.sst"))
	ofBases, _ := filepath.Glob(filepath.Join(j.Store(), "base", "*", "db", "*.sst"))
	var counted []os.FileInfo
	for _, path := range slices.Concat(own, ofBases) {
		info, err := os.Stat(path)
		if err != nil { // it has just been compacted
			continue
		}
		if !slices.ContainsFunc(counted, func(other os.FileInfo) bool { return os.SameFile(info, other) }) {
			counted = append(counted, info)
			total += info.Size()
		}
	}
	return total
}

func TestReclaimFreesARemovedView(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"running", "stopped"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			const table = "t (id int PRIMARY KEY)"
			r := e2e.NewReplicated(t, "CREATE TABLE "+table+"; INSERT INTO t SELECT generate_series(1, 150)")
			declare := func() { r.Declare("", []string{table}, "total", "SELECT sum(id) AS n FROM t") }
			declare()
			stop := r.Start()
			r.Follows()
			r.AddView("pairs", "SELECT md5(a.id || ' ' || b.id) AS h FROM t a JOIN t b ON a.id / 1000 = b.id / 1000")
			r.Does("reload")
			declare()
			r.Does("reload")
			r.SQL("DELETE FROM t WHERE id = 6")
			r.Follows()
			r.Tells(r.Does("status"), "more in 2 base snapshots")
			before := sstableBytes(r.Job)

			if mode == "stopped" {
				stop()
			}
			r.Tells(r.Does("reclaim"), "freed")
			if mode == "stopped" {
				r.Start()
			}
			r.Until("the files are deleted", func() bool { return sstableBytes(r.Job) < before/5 })
			r.SQL("DELETE FROM t WHERE id = 7")
			r.Follows()
			r.Tells(r.Does("replay", "--verify"), "the earliest replay since then", "equal")
		})
	}
}
