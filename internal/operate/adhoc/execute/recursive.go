package execute

import (
	"maps"

	"github.com/tridentd/tridentd/internal/base/keytable"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// recursion is the operator of WITH RECURSIVE. It emits the rows of a round before it begins the next, so a LIMIT ends a
// recursion that has no end of its own. The rows of a round can spill. The keys by which UNION drops duplicates cannot.
type recursion struct {
	first, next *side
	distinct    bool
	out         *buffer

	last, current *sorter // the rows of two rounds
	emitted       int64
	row           []byte
	scratch       account // of row

	seen      keytable.Table
	seenBytes int
	memory    account // of seen
}

// changesByRound reports whether a tree reads the working table of an enclosing recursion.
func changesByRound(n *node) bool { return len(n.WorkingTables()) > 0 }

func (c *compiler) recursive(n *node, w want) *rows {
	r := &recursion{
		distinct: n.Distinct, out: c.newBuffer(n, algebra.IDs(n.Into)), last: c.newSorter(), current: c.newSorter(),
		memory: c.account(), scratch: c.account(),
	}
	inner := *c // a join keeps it, to build its right side later
	inner.recursions = map[string]*recursion{}
	maps.Copy(inner.recursions, c.recursions)
	inner.recursions[n.Name] = r
	term := func(i int, w want) *side {
		var key []id
		if n.Distinct {
			key = n.Columns[len(n.In)+i]
		}
		in := inner.build(n.In[i], among(n.In[i], n.Columns[i], key), w)
		return &side{rows: in, keys: in.all(key), carried: in.all(n.Columns[i])}
	}
	r.first = term(0, want{keyOrder: true})
	r.next = term(1, want{})
	return &rows{frame: r.out.frame, run: r.run, sorted: c.sortedByPosition(n.Into[0].ID, w)}
}

func (c *compiler) working(n *node) *rows {
	r, out := c.recursions[n.Name], c.newBuffer(n, algebra.IDs(n.Into))
	return &rows{frame: out.frame, run: func(emit consumer) error { return out.emitAll(r.last, emit) }}
}

func (r *recursion) run(emit consumer) error {
	defer r.clear()
	r.out.reset()
	for term := r.first; ; term = r.next {
		before := r.emitted
		r.current.reset(keepAll)
		err := term.run(func(sel []int32) error { return r.add(term, sel, emit) })
		if err != nil || r.emitted == before {
			return err
		}
		r.last, r.current = r.current, r.last
	}
}

func (r *recursion) clear() {
	r.last.clear()
	r.current.clear()
	r.memory.release()
	r.seen = keytable.Table{}
	r.emitted, r.seenBytes = 0, 0
}

// add emits the new ones among some rows of a term, and keeps them for the next round.
func (r *recursion) add(term *side, sel []int32, emit consumer) error {
	if err := r.scratch.pin(widest(sel, term.keys, term.carried), "a row of a recursive query"); err != nil {
		return err
	}
	for _, i := range sel {
		if r.distinct && !r.isNew(term, i) {
			continue
		}
		if err := r.memory.pin(r.seenBytes, "the distinct rows of a recursive query"); err != nil {
			return err
		}
		r.row = vec.AppendRow(r.row[:0], term.carried, int(i))
		if err := r.current.add(spill.Entry{Value: r.row}); err != nil {
			return err
		}
		r.emitted++
		r.out.data = value.AppendBinaryInt(r.out.data, r.emitted)
		if err := r.out.add(r.row, emit); err != nil {
			return err
		}
	}
	return r.out.flush(emit)
}

// isNew notes the key of a row, and reports whether no earlier row has had it.
func (r *recursion) isNew(term *side, i int32) bool {
	const perKey = 64
	known := r.seen.Len()
	r.row = appendKey(r.row[:0], term.keys, i)
	if int(r.seen.Number(r.row)) < known {
		return false
	}
	r.seenBytes += perKey + 2*len(r.row) // the table grows by copying
	return true
}
