package sqlsink

import (
	"slices"

	"github.com/tridentd/tridentd/sink"
)

// A joint transaction writes parent rows before their children, and deletes parent rows after their children. A child
// that moves to another parent then violates no foreign key, and is not deleted by a cascade from its old parent. In a
// table that several sinks write, all deletions come first, unless they cascade to another sink's table. If that order
// fails, the transaction starts over with another one.

// order says when the tables that others refer to delete their rows.
type order uint8

const (
	deletesLast   order = iota
	deletesFirst        // before any row is written, which frees their unique values
	childrenFirst       // before their own rows are written, but after their children's; it needs deferred foreign keys
)

// step is a part of a member's output: its deletions, its other records, or both.
type step struct {
	*member
	deletes, writes bool
	resets          []string // selects the moved rows that reset exactly these columns; see member.taken
}

func (st step) selects(r *sink.Record) bool {
	if len(st.moved)+len(st.taken) > 0 {
		key := st.keyText(r)
		resets, taken := st.taken[key]
		given := st.moved[key] && (r.Value == nil || !st.hasEachKeyOnce())
		if given || st.delivered && !taken || !slices.Equal(resets, st.resets) {
			return false
		}
	}
	if r.Value == nil {
		return st.deletes
	}
	return st.writes
}

// steps returns the order in which the batch is written.
func (j *joint) steps() []step {
	allEarly := j.order != deletesLast || j.has(func(m *member) bool {
		return j.sharesTable(m) && j.isParent(m) && m.removes && len(m.cascades) == 0
	})
	var before, writes, after []step
	for _, table := range byTable(j.parentsFirst()) {
		var first, moves, rest []step
		for _, m := range table {
			early := j.sharesTable(m) && !j.isParent(m) || allEarly && (j.isParent(m) || j.isChild(m))
			splits := (early || j.isParent(m)) && m.hasEachKeyOnce() && m.removes
			moves = append(moves, m.moveSteps()...)
			rest = append(rest, step{member: m, writes: true, deletes: !splits})
			switch {
			case splits && early:
				first = append(first, step{member: m, deletes: true})
			case splits:
				after = append(after, step{member: m, deletes: true})
			}
		}
		for _, m := range j.delivered {
			if m.hasTableOf(table[0]) {
				moves = append(moves, m.moveSteps()...)
			}
		}
		rows := slices.Concat(moves, rest)
		if j.movesLast {
			rows = slices.Concat(rest, moves)
		}
		if j.order == childrenFirst {
			writes = slices.Concat(first, rows, writes)
		} else {
			before = append(before, first...)
			writes = append(writes, rows...)
		}
	}
	slices.Reverse(before)
	slices.Reverse(after)
	return slices.Concat(before, writes, after)
}

// byTable groups the members that write to the same table. A group takes the position of its first member.
func byTable(members []*member) (tables [][]*member) {
	for _, m := range members {
		if i := slices.IndexFunc(tables, func(t []*member) bool { return m.hasTableOf(t[0]) }); i >= 0 {
			tables[i] = append(tables[i], m)
		} else {
			tables = append(tables, []*member{m})
		}
	}
	return tables
}

func (m *member) hasTableOf(other *member) bool { return m.shape.identity == other.shape.identity }

// parentsFirst sorts the members by their foreign keys, and otherwise keeps their order.
func (j *joint) parentsFirst() (sorted []*member) {
	seen := map[*member]bool{}
	var visit func(m *member)
	visit = func(m *member) {
		if seen[m] {
			return
		}
		seen[m] = true
		for _, parent := range j.members {
			if m.refersTo(parent.Sink) {
				visit(parent)
			}
		}
		sorted = append(sorted, m)
	}
	for _, m := range j.members {
		visit(m)
	}
	return sorted
}

// mayNeedDeletes reports whether the rows that were just refused might be accepted after the remaining deletions in
// their table, for example because those free a unique value.
func (j *joint) mayNeedDeletes() bool {
	m := j.current
	conflicts := m.shape.competing || m.shape.interdependent || m.cfg.holdsState()
	frees := func(st step) bool { return st.hasTableOf(m) && !st.writes }
	return j.order == deletesLast && conflicts && slices.ContainsFunc(j.remaining, frees)
}

// mayNeedOtherRows reports whether the rows that were just refused have moved, and may depend on their sink's other rows.
func (j *joint) mayNeedOtherRows() bool {
	m := j.current
	return !j.movesLast && (m.shape.competing || m.shape.interdependent) && (m.delivered || j.awaits(m.Sink, true))
}

// awaits reports whether a remaining step of a sink could satisfy a foreign key that the current step has violated.
// isParent is true if the sink's table is the one that the key refers to.
func (j *joint) awaits(other *Sink, isParent bool) bool {
	return slices.ContainsFunc(j.remaining, func(st step) bool { return st.Sink == other && (st.writes || !isParent) })
}

func (j *joint) has(f func(*member) bool) bool { return slices.ContainsFunc(j.members, f) }

func (j *joint) isParent(m *member) bool {
	return m.cascadesToItself() || j.has(func(o *member) bool { return o.refersTo(m.Sink) })
}

func (j *joint) isChild(m *member) bool {
	return j.has(func(o *member) bool { return m.refersTo(o.Sink) })
}

func (j *joint) sharesTable(m *member) bool {
	return j.has(func(o *member) bool { return o != m && o.hasTableOf(m) })
}

// refersTo reports whether the sink's table has a foreign key to that of another sink.
func (s *Sink) refersTo(other *Sink) bool {
	return slices.Contains(s.shape.parents, other.shape.identity)
}

// cascadesToItself reports whether the sink must delete its rows last, because that changes other rows of its table.
func (s *Sink) cascadesToItself() bool { return s.shape.selfCascading && s.hasEachKeyOnce() }

// hasEachKeyOnce reports whether a batch has at most one record for each key, so that its records can be reordered.
func (s *Sink) hasEachKeyOnce() bool { return s.cfg.Upsert || s.cfg.holdsState() }

func hasDeletions(out *sink.Output) bool {
	for _, r := range out.All() {
		if r.Value == nil {
			return true
		}
	}
	return false
}
