package plan

import "slices"

// JoinIndex is the layout of an index that holds a table's rows by a key, for all joins that read them by that key.
//
// A reader keeps its position, and so do its fields, for as long as it exists. Removing a reader therefore changes no
// stored row, and a fill can read the existing joins from the rows that it is about to replace.
type JoinIndex struct {
	// State names the index's own state.
	State string `json:"state"`
	// Readers has a join for each bit of a row's mask. An unused position is zero.
	Readers []JoinSide `json:"readers"`
	// Fields identifies each value of a row. An unused position is empty.
	Fields []string `json:"fields,omitempty"`
	// Retired has the bits of removed readers, which stored rows may still have.
	Retired uint64 `json:"retired,omitempty"`
}

// MaxJoinReaders is the number of bits in the mask of a JoinIndex's row.
const MaxJoinReaders = 64

// JoinSide is one input of a join.
type JoinSide struct {
	Join string `json:"join,omitempty"` // the name of its state
	Side int    `json:"side,omitempty"`
}

// Joins names the joins that read the index.
func (x JoinIndex) Joins() (names []string) {
	for _, r := range x.Readers {
		if r.Join != "" {
			names = append(names, r.Join)
		}
	}
	return names
}

func (x JoinIndex) equal(o JoinIndex) bool {
	return x.State == o.State && x.Retired == o.Retired && slices.Equal(x.Readers, o.Readers) && slices.Equal(x.Fields, o.Fields)
}

// JoinLayout says where the existing joins of a pipeline in SQL keep their rows. The compiler decides that for any other
// join.
type JoinLayout struct {
	Indexes []JoinIndex
	// Private names the operators that store all their input themselves, even if one of the indexes lists them.
	Private []string
}

// IsZero reports whether the layout leaves all decisions to the compiler.
func (l JoinLayout) IsZero() bool { return len(l.Indexes)+len(l.Private) == 0 }

func (l JoinLayout) equal(o JoinLayout) bool {
	return slices.EqualFunc(l.Indexes, o.Indexes, JoinIndex.equal) && slices.Equal(l.Private, o.Private)
}

// hasLayout reports whether the plan's joins keep their rows as a layout demands.
func (p *Plan) hasLayout(l JoinLayout) bool {
	if l.IsZero() || p.Definition == nil {
		return true
	}
	shares := func(join string) bool { return p.Definition.IndexOfJoin(join) != nil }
	return slices.EqualFunc(p.Definition.JoinIndexes, l.Indexes, JoinIndex.equal) && !slices.ContainsFunc(l.Private, shares)
}

// IndexOfJoin returns the index that the join with the named state reads, or nil.
func (d *Definition) IndexOfJoin(name string) *JoinIndex {
	for i, x := range d.JoinIndexes {
		if slices.ContainsFunc(x.Readers, func(r JoinSide) bool { return r.Join == name }) {
			return &d.JoinIndexes[i]
		}
	}
	return nil
}
