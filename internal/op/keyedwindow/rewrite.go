package keyedwindow

import (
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

// Rewrite rewrites the cells of the open windows, and their chunks, which have only lists.
func Rewrite(o Rewriter, cells, lists plan.RewriteValue) plan.RewriteRow {
	return func(row plan.StoredRow) ([]byte, error) {
		switch {
		case state.IsIndexKey(row.Key): // it lists a closed session
			return row.Value, nil
		case opstate.IsNode(row.Value):
			chunk, err := lists(row.Value[len(longlist.NodeMark):])
			return append([]byte(longlist.NodeMark), chunk...), err
		}
		return o.rewriteOpen(row.Key, row.Value, cells)
	}
}

func (o *Session) rewriteOpen(key, val []byte, cells plan.RewriteValue) ([]byte, error) {
	o.chunks = chunker{key: key}
	err := o.load(val)
	for i := 0; i < len(o.open) && err == nil; i++ {
		o.open[i].cells, err = cells(o.open[i].cells)
	}
	return o.store(nil), err
}

func (o *Count) rewriteOpen(key, val []byte, cells plan.RewriteValue) ([]byte, error) {
	o.chunks = chunker{key: key}
	err := o.load(val)
	for i := 0; i < len(o.open) && err == nil; i++ {
		o.open[i].cells, err = cells(o.open[i].cells)
	}
	stored := *o
	stored.N = o.wasN // the migration may also change the size
	return stored.store(nil), err
}
