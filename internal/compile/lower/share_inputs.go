package lower

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/plan"
)

// tableSide is a side of a join that could be read from an index.
type tableSide struct {
	rel.TableSide
	plan.JoinSide
	join   *rel.Join
	index  string   // the name of that index, which follows from the table and the key
	fields []string // the digest of each field of the side
	// collapses says that the side stores nothing but the key, so the join itself would keep only a count for each.
	collapses bool
}

// noteTableSides records the sides of a new join that could be read from an index. carried are the join's fields.
func (o *building) noteTableSides(j *rel.Join, carried []label) {
	for side, key := range o.n.Columns {
		rows, ok := o.deriver.TableSide(j, side)
		if !ok {
			continue
		}
		identity := []any{o.digests(key), j.NullsDistinct}
		for _, f := range j.Key {
			identity = append(identity, f.Type.Type.String())
		}
		s := &tableSide{
			TableSide: rows, JoinSide: plan.JoinSide{Join: j.Name, Side: side}, join: j,
			index: "shared." + string(digestOf(identity...)[:nameDigits]), collapses: !rows.Unique,
		}
		for _, i := range j.Carried(side) {
			column := o.c.defs[carried[i]].from[side]
			s.fields = append(s.fields, string(o.of(column).digest))
			s.collapses = s.collapses && slices.Contains(key, column)
		}
		o.tableSides = append(o.tableSides, s)
	}
}

// size ranks the sides of a join by how many rows they are expected to store.
func (s *tableSide) size() (rank int) {
	if s.collapses {
		return 0
	}
	if !s.Filtered {
		rank += 2
	}
	if !s.Unique {
		rank++
	}
	return rank
}

// ShareInputs gives the joins that store the same table by the same key one index instead, and returns the layouts of
// those indexes. It is called after the last query. The joins that are listed in the stored layout keep their rows
// where they are.
//
// A join shares only its larger side. It gets a new index only if another join has such a side too, because an index with
// a single reader is an extra step that saves nothing.
func (l *Lowerer) ShareInputs(stored plan.JoinLayout) (layouts []plan.JoinIndex) {
	known := map[string]plan.JoinIndex{}
	for _, x := range stored.Indexes {
		known[x.State] = x
	}
	groups := l.sidesByIndex(known)
	var indexes []rel.Operator
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		was, exists := known[name]
		sides := groups[name]
		if !exists && !worthSharing(sides) {
			continue
		}
		sides = slices.DeleteFunc(sides, func(s *tableSide) bool { return slices.Contains(stored.Private, s.Join) })
		if len(sides) == 0 {
			continue
		}
		layout := arrange(was, sides)
		layouts = append(layouts, layout)
		indexes = append(indexes, l.joinIndex(layout, sides))
	}
	l.Operators = slices.Concat(indexes, l.Operators)
	return layouts
}

// sidesByIndex chooses one side of each join, and groups those by their index.
func (l *Lowerer) sidesByIndex(known map[string]plan.JoinIndex) map[string][]*tableSide {
	candidates := map[string]int{}
	for _, s := range l.tableSides {
		candidates[s.index]++
	}
	isReader := func(s *tableSide) bool { return slices.Contains(known[s.index].Readers, s.JoinSide) }
	isBetter := func(s, other *tableSide) bool {
		if isReader(s) || isReader(other) {
			return isReader(s)
		}
		return cmp.Or(s.size()-other.size(), candidates[s.index]-candidates[other.index]) > 0
	}
	chosen := map[string]*tableSide{}
	for _, s := range l.tableSides {
		if other := chosen[s.Join]; other == nil || isBetter(s, other) {
			chosen[s.Join] = s
		}
	}
	groups := map[string][]*tableSide{}
	for _, name := range slices.Sorted(maps.Keys(chosen)) {
		s := chosen[name]
		groups[s.index] = append(groups[s.index], s)
	}
	return groups
}

// worthSharing reports whether at least two of the sides would each store a row for a row of the table.
func worthSharing(sides []*tableSide) bool {
	large := 0
	for _, s := range sides {
		if !s.collapses {
			large++
		}
	}
	return large > 1
}

// arrange returns the layout of an index for some sides. The sides that are in the earlier layout keep their positions.
// It leaves out the sides for which no bit is left.
func arrange(was plan.JoinIndex, sides []*tableSide) plan.JoinIndex {
	x := plan.JoinIndex{
		State: sides[0].index, Retired: was.Retired,
		Readers: make([]plan.JoinSide, len(was.Readers)), Fields: make([]string, len(was.Fields)),
	}
	var added []*tableSide
	for _, s := range sides {
		bit := slices.Index(was.Readers, s.JoinSide)
		if bit < 0 {
			added = append(added, s)
			continue
		}
		x.Readers[bit] = s.JoinSide
		for _, f := range s.fields {
			x.Fields[slices.Index(was.Fields, f)] = f
		}
	}
	for bit, r := range was.Readers {
		if x.Readers[bit] != r {
			x.Retired |= 1 << bit
		}
	}
	room := plan.MaxJoinReaders - len(x.Joins())
	for _, s := range added[:min(len(added), room)] {
		x.Retired = 0 // the index is filled again with the new join
		x.Readers = withElement(x.Readers, s.JoinSide)
		for _, f := range s.fields {
			x.Fields = withElement(x.Fields, f)
		}
	}
	return x
}

// withElement adds e to a list unless it is already there. It reuses the first position that holds the zero value, and
// otherwise appends.
func withElement[T comparable](list []T, e T) []T {
	if slices.Contains(list, e) {
		return list
	}
	var unused T
	if i := slices.Index(list, unused); i >= 0 {
		list[i] = e
		return list
	}
	return append(list, e)
}

// joinIndex returns the operator of an index, and makes the joins of its layout read it.
func (l *Lowerer) joinIndex(layout plan.JoinIndex, sides []*tableSide) *rel.JoinIndex {
	first := sides[0].join
	x := &rel.JoinIndex{
		Exchange: rel.Exchange{Name: layout.State, Stream: first.Stream, State: &rel.State{Name: layout.State}},
		Retired:  layout.Retired, NullsDistinct: first.NullsDistinct,
	}
	for i, f := range first.Key { // its names differ from join to join
		f.Name = "key#" + strconv.Itoa(i+1)
		x.Key = append(x.Key, f)
	}
	for _, s := range sides {
		bit := slices.Index(layout.Readers, s.JoinSide)
		if bit < 0 {
			continue
		}
		j := s.join
		j.Shared = &rel.SharedSide{Index: layout.State, Side: s.Side, Bit: bit}
		in := &rel.Input{
			Exit: rel.Exit{Step: s.Input.Step, Path: l.b.NewPath()},
			Key:  s.Input.Key, Fields: make([]rel.ColumnID, len(layout.Fields)),
		}
		for n, i := range j.Carried(s.Side) {
			at := slices.Index(layout.Fields, s.fields[n])
			in.Fields[at] = s.Input.Fields[i]
			j.Shared.Fields = append(j.Shared.Fields, at)
			j.Keeps = append(j.Keeps, j.Fields[i].ID)
		}
		x.Inputs = append(x.Inputs, in)
		x.Bits = append(x.Bits, bit)
	}
	return x
}
