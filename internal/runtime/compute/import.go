package compute

import (
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// An import is a reset that may also load rows into states. No record produces those rows, so the store keeps a copy of
// them as a static table, from which a replay reads them.

// ImportedState holds the rows that an import loads into an empty state.
type ImportedState struct {
	Schema state.Schema
	Rows   []ImportedRow // each key once, in any order
}

// ImportedRow is an imported row in the state's encoding.
type ImportedRow struct{ Key, Value []byte }

// ImportTable is the static table that keeps what was imported into a state. No table of a pipeline has a space in its name.
func ImportTable(stateName string) string { return "state " + stateName }

// ReorderImport reorders the aggregates of the rows in an import's table, as aggcell.Reorder does.
func ReorderImport(t *pebblestate.StaticTable, order []int) (err error) {
	for _, part := range t.Parts {
		for i := range part.Records {
			if part.Records[i].Value, err = aggcell.Reorder(nil, part.Records[i].Value, order); err != nil {
				return err
			}
		}
	}
	return nil
}

// AddImport adds imported rows to a commit, and their digests to its entry.
func AddImport(c *pebblestate.Commit, e *txstate.Entry, s ImportedState, shards int) {
	w := NewRowWriter(shards)
	for _, r := range s.Rows {
		w.Set(r.Key, r.Value)
	}
	set := w.writeSet(s.Schema.Name)
	c.Schemas = append(c.Schemas, s.Schema)
	if set == nil {
		return
	}
	part := pebblestate.StaticPart{Records: make([]batch.Record, 0, set.Writes)}
	for _, writes := range set.Shards {
		for _, wr := range writes {
			part.Records = append(part.Records, batch.Record{Offset: int64(len(part.Records)), Key: wr.Key, Value: wr.Value})
		}
	}
	t := pebblestate.StaticTable{Name: ImportTable(s.Schema.Name), Version: 1, Digest: set.Digest, Parts: []pebblestate.StaticPart{part}}
	c.Sets = append(c.Sets, set)
	c.Statics = append(c.Statics, t)
	e.States = append(e.States, txstate.StateDigest{State: s.Schema.Name, Writes: set.Writes, Digest: set.Digest})
	e.Statics = append(e.Statics, txstate.StaticVersion{Name: t.Name, Rows: set.Writes, Digest: set.Digest})
}
