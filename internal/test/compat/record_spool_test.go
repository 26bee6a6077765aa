//go:build record

package compat

import (
	"context"
	"fmt"
	"os"

	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// spool leaves the positions of deleted files in the store's archive. On resuming, one of these files returns with a
// further line. Only that line may be counted.
func (r *recorder) spool() {
	const (
		deleted = 140 // a source archives from 129 on
		lasting = "in/lasting.jsonl"
	)
	nameOf := func(file int) string { return fmt.Sprintf("in/%03d.jsonl", file) }
	linesOf := func(file, count int) (lines []byte) {
		for line := range count {
			lines = fmt.Appendf(lines, `{"file":%d,"line":%d}`+"\n", file, line)
		}
		return lines
	}

	r.start("tridentd", "spool.sql")
	spooled := input{}
	for file := range deleted {
		spooled[nameOf(file)] = linesOf(file, 2)
	}
	r.runOn(spooled)
	for file := range spooled {
		check(r.t, os.Remove(r.path(file)))
	}
	for range 3 { // until the ledger begins after the deleted files
		r.runOn(input{lasting: linesOf(deleted, 100)})
	}
	r.resumeOn(input{nameOf(70): linesOf(70, 3)})
	r.allChange = true

	r.inspect(func(db *pebblestate.DB, _ *pebblestate.Snapshot, _ []state.Schema) {
		archived, err := db.Store().(interface {
			AllArchived(context.Context) ([]txstate.SavedPosition, error)
		}).AllArchived(r.t.Context())
		check(r.t, err)
		if len(archived) < deleted-3 { // three positions of a source stay current
			r.t.Errorf("%d of %d deleted files are archived", len(archived), deleted)
		}
	})
}
