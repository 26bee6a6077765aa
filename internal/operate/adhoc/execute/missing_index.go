package execute

import (
	"slices"
	"sync"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file notices scans that read many rows for a few, and finds the index that would spare them.

const (
	largeScan   = 10_000 // rows
	readPerKept = 100    // from this ratio on, the rows that a scan's conditions keep are few
	maxMissing  = 16     // indexes that are counted for one table
)

// MissingIndex is an index that would have spared some scans.
type MissingIndex struct {
	Columns []plan.IndexColumn
	Scans   int64
	Rows    int64 // that the last one has read
}

// missingIndexes are those of one table.
type missingIndexes struct {
	locale sqlfunc.Locale

	mu  sync.Mutex // guards all; a leaf
	all []MissingIndex
}

// WatchScans makes a stored table collect MissingIndexes. It must precede all queries. locale is the pipeline's.
func (t *Table) WatchScans(locale sqlfunc.Locale) { t.missing = &missingIndexes{locale: locale} }

// MissingIndexes returns the indexes that would have helped the scans since WatchScans was called.
func (t *Table) MissingIndexes() []MissingIndex {
	t.missing.mu.Lock()
	defer t.missing.mu.Unlock()
	return slices.Clone(t.missing.all)
}

// count notes a scan. If the list is full, it forgets the index that has not been missed for the longest time.
func (m *missingIndexes) count(columns []plan.IndexColumn, rows int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	x := MissingIndex{Columns: columns, Scans: 1, Rows: rows}
	if i := slices.IndexFunc(m.all, func(o MissingIndex) bool { return slices.Equal(o.Columns, columns) }); i >= 0 {
		x.Scans += m.all[i].Scans
		m.all = slices.Delete(m.all, i, i+1)
	}
	m.all = slices.Insert(m.all[:min(len(m.all), maxMissing-1)], 0, x)
}

// scanWatch counts the rows of one scan.
type scanWatch struct {
	plan   *Plan
	node   *node
	table  *Table
	want   want
	access *access
	kept   *int64 // by the topmost filter over the scan; nil if there is none
}

// watchScan returns the function that runs a scan.
func (c *compiler) watchScan(n *node, w want, a *access, s *scan) func(consumer) error {
	t := c.query.Tables[n.Name]
	if t.missing == nil || a.isPoint() || a.seeks() {
		return s.read
	}
	w.keys = nil
	watch := &scanWatch{plan: c.Plan, node: n, table: t, want: w, access: a}
	c.lastWatch = watch
	return func(emit consumer) error {
		before := s.rowsRead
		err := s.read(emit)
		watch.judge(s.rowsRead - before)
		return err
	}
}

// watchFilter counts the rows that a filter keeps, if it gets them straight from a watched scan.
func (c *compiler) watchFilter(n *node, filtered *rows) *rows {
	for n.Op == algebra.Filter || n.Op == algebra.Project || n.Op == algebra.View {
		n = n.In[0]
	}
	if c.lastWatch == nil || c.lastWatch.node != n {
		return filtered
	}
	var kept int64
	var next consumer
	c.lastWatch.kept = &kept
	count := func(sel []int32) error {
		kept += int64(len(sel))
		return next(sel)
	}
	counted := *filtered
	counted.run = func(emit consumer) error {
		kept = 0
		next = emit
		return filtered.run(count)
	}
	return &counted
}

// judge records a missing index if the scan has read many rows to return few, and an index would have avoided that.
func (w *scanWatch) judge(read int64) {
	keepsFew := w.kept != nil && *w.kept <= read/readPerKept
	sortsForFew := w.want.limited && len(w.want.order) > 0 && w.access.sorted == 0
	if read < largeScan || !keepsFew && !sortsForFew {
		return
	}
	if columns := w.betterIndex(keepsFew); columns != nil {
		w.table.missing.count(columns, read)
	}
}

// betterIndex returns the columns of an index that the scan would prefer, or nil. It has those that must equal a value.
// If the conditions keep few rows, one with bounds follows, and otherwise the first of the wanted order.
func (w *scanWatch) betterIndex(keepsFew bool) []plan.IndexColumn {
	w.plan.building.Lock()
	defer w.plan.building.Unlock()
	var equal, last []plan.IndexColumn
	for _, c := range w.indexableColumns() {
		descending := plan.IndexColumn{Name: c.Name, Order: c.Order, Descending: true, NullsFirst: true}
		switch a := w.accessBy(c); {
		case len(a.equal) > 0:
			equal = append(equal, c)
		case keepsFew && len(a.bounds) > 0, !keepsFew && a.sorted > 0 && !a.reversed:
			last = []plan.IndexColumn{c}
		case !keepsFew && w.accessBy(descending).sorted > 0:
			last = []plan.IndexColumn{descending}
		}
	}
	columns := slices.Concat(equal, last)
	better, used := w.accessBy(columns...), w.access
	narrows := len(better.equal) > len(used.equal) || len(better.bounds) > 0 && len(used.bounds) == 0
	helps := keepsFew && narrows || !keepsFew && better.sorted > 0
	if !helps || slices.Compare(better.merit(w.want.limited), used.merit(w.want.limited)) <= 0 {
		return nil
	}
	return columns
}

func (w *scanWatch) indexableColumns() (all []plan.IndexColumn) {
	for _, scanned := range w.node.Into {
		c, _, ok := w.table.column(scanned.Name)
		if !ok || c.Type.IsExtension() || sqlfunc.CheckComparable(c.Type) != nil {
			continue
		}
		column := plan.IndexColumn{Name: c.Name}
		if c.Type.IsString() {
			column.Order = w.table.missing.locale.OrderOf(c.Type, c.Collation)
		}
		all = append(all, column)
	}
	return all
}

// accessBy returns how the scan would read an index with some columns.
func (w *scanWatch) accessBy(columns ...plan.IndexColumn) *access {
	return w.plan.accessBy(w.table.indexPath(plan.Index{Columns: columns}), w.node, w.want)
}
