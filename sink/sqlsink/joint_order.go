package sqlsink

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// A joint transaction writes parents before their children, and deletes them afterwards. A child that changes its parent
// then violates no foreign key, and no cascade takes it. In a table that several sinks write, all deletions come first,
// and a row that moves from one sink to another is only updated.

// step is a part of a member's output: its deletions, its other records, or both.
type step struct {
	*member
	deletes, writes bool
}

func (st step) selects(r *sink.Record) bool {
	if r.Value == nil && !st.deletes || r.Value != nil && !st.writes {
		return false
	}
	return len(st.moved) == 0 || !st.moved[st.keyText(r)]
}

// steps returns the order in which the batch is written.
func (j *joint) steps() []step {
	deletesFirst := j.deletesFirst || j.has(func(m *member) bool {
		return j.sharesTable(m) && j.isParent(m) && hasDeletions(m.output)
	})
	var before, writes, after []step
	for _, m := range j.parentsFirst() {
		early := j.sharesTable(m) || deletesFirst && (j.isParent(m) || j.isChild(m))
		splits := (early || j.isParent(m)) && m.hasEachKeyOnce() && hasDeletions(m.output)
		writes = append(writes, step{member: m, writes: true, deletes: !splits})
		switch {
		case splits && early:
			before = append(before, step{member: m, deletes: true})
		case splits:
			after = append(after, step{member: m, deletes: true})
		}
	}
	slices.Reverse(before)
	slices.Reverse(after)
	return slices.Concat(before, writes, after)
}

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

// mayNeedDeletes reports whether the rows that were just refused may need a value that a remaining deletion frees.
func (j *joint) mayNeedDeletes() bool {
	m := j.current
	conflicts := m.shape.competing || m.shape.interdependent || m.cfg.holdsState()
	return conflicts && slices.ContainsFunc(j.remaining, func(st step) bool { return st.member == m && st.deletes })
}

// awaits reports whether a remaining step of a sink could satisfy a foreign key that the current step has violated.
// isParent says on which side of that key the sink is.
func (j *joint) awaits(other *Sink, isParent bool) bool {
	return slices.ContainsFunc(j.remaining, func(st step) bool { return st.Sink == other && (st.writes || !isParent) })
}

func (j *joint) has(f func(*member) bool) bool { return slices.ContainsFunc(j.members, f) }

func (j *joint) isParent(m *member) bool {
	return j.has(func(o *member) bool { return o.refersTo(m.Sink) })
}

func (j *joint) isChild(m *member) bool {
	return j.has(func(o *member) bool { return m.refersTo(o.Sink) })
}

func (j *joint) sharesTable(m *member) bool {
	return j.has(func(o *member) bool { return o != m && o.shape.identity == m.shape.identity })
}

// refersTo reports whether the sink's table has a foreign key to that of another sink.
func (s *Sink) refersTo(other *Sink) bool {
	return slices.Contains(s.shape.parents, other.shape.identity)
}

// hasEachKeyOnce reports whether the order of a batch's records has no meaning.
func (s *Sink) hasEachKeyOnce() bool { return s.cfg.Upsert || s.cfg.holdsState() }

func hasDeletions(out *sink.Output) bool {
	for _, r := range out.All() {
		if r.Value == nil {
			return true
		}
	}
	return false
}

// findMoves sets member.moved.
func (j *joint) findMoves(m *member) error {
	takers := slices.DeleteFunc(slices.Concat(j.members, j.held), func(o *member) bool { return !j.takesRows(o, m) })
	if len(takers) == 0 {
		return nil
	}
	deleted, err := m.deletedKeys()
	if err != nil || len(deleted) == 0 {
		return err
	}
	m.moved = map[string]bool{}
	for _, taker := range takers {
		written := map[string]bool{} // by the last record of each key
		for _, r := range taker.output.All() {
			if key := taker.keyText(r); deleted[key] {
				written[key] = r.Value != nil
			}
		}
		if err := taker.output.Err(); err != nil {
			return err
		}
		for key, stays := range written {
			m.moved[key] = m.moved[key] || stays
		}
	}
	return nil
}

// takesRows reports whether a row that one member writes must be left alone by another, which deletes it.
func (j *joint) takesRows(taker, giver *member) bool {
	sameKey := containsAll(taker.cfg.Key, giver.cfg.Key) && containsAll(giver.cfg.Key, taker.cfg.Key)
	if taker == giver || taker.shape.relation != giver.shape.relation || !sameKey {
		return false
	}
	// Where the deletion can come first, it clears the columns that the taker does not write.
	canDeleteFirst := giver.hasEachKeyOnce() && !slices.Contains(j.held, taker)
	return !canDeleteFirst || containsAll(taker.cfg.Columns, giver.cfg.Columns)
}

func containsAll(all, some []string) bool {
	return !slices.ContainsFunc(some, func(name string) bool { return !slices.Contains(all, name) })
}

// keyOverhead is about how many bytes the maps of findMoves take for a key, besides its text.
const keyOverhead = 128

// deletedKeys returns the keys whose last record is a deletion. It may leave out those that do not fit in memory. If
// their rows move, they are deleted and inserted again.
func (m *member) deletedKeys() (map[string]bool, error) {
	deleted, stream := map[string]bool{}, m.output.Stream
	var size int64
	for _, r := range m.output.All() {
		if r.Value != nil {
			if !m.hasEachKeyOnce() && len(deleted) > 0 {
				delete(deleted, m.keyText(r))
			}
			continue
		}
		if key := m.keyText(r); key != "" && !deleted[key] {
			deleted[key] = true
			size += int64(len(key)) + keyOverhead
		}
		switch {
		case stream == nil || stream.Room == 0 || size <= stream.Room:
		case m.hasEachKeyOnce():
			return deleted, nil
		default:
			return nil, batch.NewError(batch.Permanent, batch.CodeBatchTooLarge, "write",
				fmt.Errorf("several sinks write to table %s, and the keys that the batch deletes do not fit in memory", m.cfg.Table),
				"raise memory_limit, or lower batch.max_records")
		}
	}
	return deleted, m.output.Err()
}

// keyText returns the key of a record in the same form for all sinks of a table. It is empty for an invalid record.
func (s *Sink) keyText(r *sink.Record) string {
	if _, err := s.object(r); err != nil {
		return ""
	}
	return spellingOf(string(s.foundKey()))
}

// hasOtherWriters reports whether another sink of the connection writes to the same table.
func (s *Sink) hasOtherWriters() bool {
	writes := func(o *Sink) bool { return o.shape.identity == s.shape.identity && o.cfg.address() == s.cfg.address() }
	return slices.ContainsFunc(s.earlier, writes) || slices.ContainsFunc(s.later, writes)
}
