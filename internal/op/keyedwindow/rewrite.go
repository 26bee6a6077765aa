package keyedwindow

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/op/longlist"
	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// Rewriter is an operator that can rewrite the cells in its own state.
type Rewriter interface {
	plan.Operator
	// rewriteOpen rewrites the open windows in the value of a key.
	rewriteOpen(key, val []byte, cells plan.RewriteValue) ([]byte, error)
}

// Rewrite rewrites the cells of the open windows, and their chunks, which have only lists. If no list remains,
// the chunks are deleted.
func Rewrite(o Rewriter, cells, lists plan.RewriteValue) plan.RewriteRow {
	return func(row plan.StoredRow) ([]byte, error) {
		switch {
		case state.IsIndexKey(row.Key) && len(row.Value) == 0: // it lists a closed session
			return row.Value, nil
		case state.IsIndexKey(row.Key):
			return rewriteIndexed(row.Value, cells)
		case opstate.IsNode(row.Value):
			chunk, err := lists(row.Value[len(longlist.NodeMark):])
			if err == nil && len(chunk) == 0 {
				return nil, plan.ErrRowDeleted
			}
			return append([]byte(longlist.NodeMark), chunk...), err
		}
		return o.rewriteOpen(row.Key, row.Value, cells)
	}
}

func (v *content) rewrite(cells plan.RewriteValue) (err error) {
	v.cells, err = cells(v.cells)
	if !aggcell.HasLists(v.cells) {
		v.chunks = nil
	}
	return err
}

func (o *Session) rewriteOpen(key, val []byte, cells plan.RewriteValue) ([]byte, error) {
	o.chunks = chunker{key: key}
	o.Lists = true // the stored cells may have some
	err := o.load(val)
	for i := 0; i < len(o.open) && err == nil; i++ {
		err = o.open[i].rewrite(cells)
	}
	if err != nil {
		return nil, err
	}
	o.indexed.saved, err = opstate.RewriteMap(o.indexed.saved, func(entry []byte) ([]byte, error) {
		return rewriteIndexed(entry, cells)
	})
	return o.store(nil), err
}

// rewriteIndexed rewrites a value in the map of indexedSessions.
func rewriteIndexed(entry []byte, cells plan.RewriteValue) ([]byte, error) {
	start, v := entry[:opstate.TimeSize], content{cells: entry[opstate.TimeSize:]}
	var chunks chunker
	if longlist.IsRef(v.cells) {
		ref, err := longlist.Parse(v.cells)
		if err != nil {
			return nil, err
		}
		chunks.key = ref.Owner
		v = content{chunks: ref.Chunks, cells: ref.Cells}
	}
	err := v.rewrite(cells)
	return slices.Concat(start, chunks.encode(&v)), err
}

func (o *Count) rewriteOpen(key, val []byte, cells plan.RewriteValue) ([]byte, error) {
	o.chunks = chunker{key: key}
	o.Lists = true // the stored cells may have some
	err := o.load(val)
	for i := 0; i < len(o.open) && err == nil; i++ {
		err = o.open[i].rewrite(cells)
	}
	stored := *o
	stored.N = o.wasN // the migration may also change the size
	return stored.store(nil), err
}

// Folds calls visit for each open session of a key, if the row is that key's own. The aggregate must be a fold.
func (o *Session) Folds(row plan.StoredRow, visit func(plan.StoredFold) error) error {
	if state.IsIndexKey(row.Key) || opstate.IsNode(row.Value) {
		return nil
	}
	o.chunks = chunker{key: row.Key}
	if err := o.load(row.Value); err != nil {
		return err
	}
	visitOpen := func() error {
		for i := range o.open {
			s := &o.open[i]
			result, exists, err := row.GetOwner(sessionKey(nil, s.start, s.end, row.Key))
			if err == nil && exists {
				err = visit(plan.StoredFold{Result: result, Deltas: [][]byte{s.cells}})
			}
			if err != nil {
				return err
			}
		}
		o.open = o.open[:0]
		return nil
	}
	if o.indexed.count == 0 {
		return visitOpen()
	}
	x := row.Index()
	o.byEnd.Open(x, openMap, o.indexed.saved)
	for e := range o.byEnd.All() {
		if err := o.loadEntry(e); err != nil {
			return err
		}
		if err := visitOpen(); err != nil {
			return err
		}
	}
	return x.Err()
}
