package algebra

import "slices"

// Hints describes the rows that tables are expected to have, by the name of the table. Nothing checks a hint, so it may
// decide the order of joins, but no result and no key.
type Hints map[string]TableHints

// TableHints are the Hints of one table.
type TableHints struct {
	// Unique has sets of columns on which no two rows should agree, besides the primary key.
	Unique [][]string `json:",omitempty"`
	// Rows is the number of rows, or 0 if that is unknown.
	Rows int64 `json:",omitempty"`
	// Distinct has the number of different values in some columns.
	Distinct map[string]int64 `json:",omitempty"`
}

// IsEmpty reports whether the planner learns nothing from the hints.
func (t TableHints) IsEmpty() bool { return t.Rows == 0 && len(t.Unique) == 0 }

// For returns the hints about the tables and columns that a tree reads.
func (h Hints) For(root *Node) Hints {
	if len(h) == 0 {
		return nil
	}
	relevant := Hints{}
	for table, read := range ReadColumns(root) { // order: a map is made
		if own := h[table].about(read); !own.IsEmpty() {
			relevant[table] = own
		}
	}
	return relevant
}

func (t TableHints) about(columns []string) TableHints {
	some := TableHints{Rows: t.Rows, Distinct: map[string]int64{}}
	for _, key := range t.Unique {
		if !slices.ContainsFunc(key, func(name string) bool { return !slices.Contains(columns, name) }) {
			some.Unique = append(some.Unique, key)
		}
	}
	for _, name := range columns {
		if n := t.Distinct[name]; n > 0 {
			some.Distinct[name] = n
		}
	}
	return some
}
