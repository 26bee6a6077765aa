//go:build realsql && unix

package daemon_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// sstableBytes returns the size of the SSTables of the store and of its base snapshots. It counts hard links once.
func (j *job) sstableBytes() (total int64) {
	own, _ := filepath.Glob(filepath.Join(j.store(), "db", "*.sst"))
	ofBases, _ := filepath.Glob(filepath.Join(j.store(), "base", "*", "db", "*.sst"))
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
			r := newReplicated(t, "CREATE TABLE "+table+"; INSERT INTO t SELECT generate_series(1, 150)")
			declare := func() { r.declare("", []string{table}, "total", "SELECT sum(id) AS n FROM t") }
			declare()
			stop := r.start()
			r.follows()
			r.addView("pairs", "SELECT md5(a.id || ' ' || b.id) AS h FROM t a JOIN t b ON a.id / 1000 = b.id / 1000")
			r.does("reload")
			declare()
			r.does("reload")
			r.sql("DELETE FROM t WHERE id = 6")
			r.follows()
			r.tells(r.does("status"), "more in 2 base snapshots")
			before := r.sstableBytes()

			if mode == "stopped" {
				stop()
			}
			r.tells(r.does("reclaim"), "freed")
			if mode == "stopped" {
				r.start()
			}
			r.until("the files are deleted", func() bool { return r.sstableBytes() < before/5 })
			r.sql("DELETE FROM t WHERE id = 7")
			r.follows()
			r.tells(r.does("replay", "--verify"), "the earliest replay since then", "equal")
		})
	}
}
