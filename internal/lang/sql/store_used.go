package sql

import (
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file implements store = 'used'. The queries are bound against all that the file declares. What none of them reads
// is then removed, so the rest of the compiler sees a file that has never declared it.

const (
	storeOption = "store"
	storeUsed   = "used"
)

func storesOnlyUsed(settings *setting.Node, table string) bool {
	return postgresOption(settings, table, storeOption).Str() == storeUsed
}

// maintainedTrees returns the trees of the materialized views and the sinks, as they are written and as they are
// planned.
func (s *script) maintainedTrees() (roots []*algebra.Node) {
	for _, q := range s.queries {
		roots = append(roots, q.Bound.Root, q.root)
	}
	for _, v := range s.content.Views {
		if s.onRead[v.Name] != "" {
			roots = append(roots, v.Bound.Root)
		}
		if v.Sorted != nil {
			roots = append(roots, v.Sorted.Bound.Root)
		}
	}
	return roots
}

// leaveOutUnused removes the tables and columns that are not to be stored, and reports whether there are any. The file has
// no mistakes so far.
func (s *script) leaveOutUnused(settings *setting.Node) bool {
	if !slices.ContainsFunc(s.content.Tables, func(t *sqlfile.Table) bool { return storesOnlyUsed(settings, t.Name) }) {
		return false
	}
	read := s.usedColumns()
	s.unstored = map[string][]plan.UnstoredColumn{}
	var kept []*sqlfile.Table
	for _, t := range s.content.Tables {
		switch columns, isRead := read[t.Name]; {
		case !storesOnlyUsed(settings, t.Name):
			kept = append(kept, t)
		case isRead:
			kept = append(kept, s.withOnly(t, slices.Concat(t.Key, columns)))
		default:
			s.unused = append(s.unused, t)
		}
	}
	merged := s.content.Merged
	if kept == nil && merged != nil && merged.Import != nil && !merged.Import.NoSpareTable {
		kept = append(kept, s.withOnly(s.unused[0], s.unused[0].Key))
		s.unused = s.unused[1:]
	}
	if kept == nil && merged == nil {
		s.Add(s.pos(s.unused[0].At), "add a view, or give a table the option store = 'all'",
			"no view or sink reads a table, so with store = 'used' the pipeline would do nothing")
		return false
	}
	s.content.Tables = kept
	return len(s.unused)+len(s.unstored) > 0
}

// usedColumns returns the columns to store, by table. They include a column that a UNION ALL passes on needlessly,
// because existing stores have it. Such a column is left out only if it cannot be computed.
func (s *script) usedColumns() map[string][]string {
	trees := slices.Concat(s.maintainedTrees(), s.content.PlainTrees)
	read := algebra.ReadColumns(trees...)
	needed := sync.OnceValue(func() map[string][]string { return algebra.NeededColumns(trees...) })
	for _, t := range s.content.Tables {
		for _, c := range t.Columns {
			i := slices.Index(read[t.Name], c.Name)
			if c.Uncomputed && i >= 0 && !slices.Contains(needed()[t.Name], c.Name) {
				read[t.Name] = slices.Delete(read[t.Name], i, i+1)
			}
		}
	}
	return read
}

// withOnly returns a copy of a table with some of its columns, and notes the others.
func (s *script) withOnly(t *sqlfile.Table, names []string) *sqlfile.Table {
	isNamed := func(c sqlquery.Column) bool { return slices.Contains(names, c.Name) }
	if !slices.ContainsFunc(t.Columns, isNamed) { // its rows are only counted, but a row needs a column
		names = []string{t.Columns[0].Name}
	}
	narrow := *t
	narrow.Relation = new(*t.Relation)
	narrow.Columns = nil
	for i, c := range t.Columns {
		if isNamed(c) {
			narrow.Columns = append(narrow.Columns, c)
		} else {
			s.unstored[t.Name] = append(s.unstored[t.Name], plan.UnstoredColumn{Name: c.Name, Type: c.Type, Index: i})
		}
	}
	return &narrow
}
