package file

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/format/csvscan"
)

// findHeader chooses the header among the first rows. The names that the pipeline uses decide. Without them, the first
// row is the header if it is as wide as the rows below, because a title cannot be told from a header with empty cells.
func (t *table) findHeader(c clues) {
	if len(t.rows) == 0 {
		return
	}
	top := t.rows[:min(len(t.rows), maxTitleRows+1)]
	if c.HeaderLine > 0 {
		top = top[:1]
	}
	names, counts := c.names(), make([]int, len(top))
	for i := range top {
		counts[i] = top[i].count(names)
	}
	t.named = slices.Max(counts)
	at := t.headerByShape(top)
	fullWidth := len(top[0].cells) == len(top[at].cells)
	numbersFollow := at+1 < len(t.rows) && !t.rows[at+1].isNames()
	switch {
	case t.named > 0 && (counts[at] < t.named || fullWidth && counts[0] == t.named):
		t.header = slices.Index(counts, t.named)
	case t.named > 0, c.guess && (top[at].gap || numbersFollow):
		t.header = at
	case at == 0:
		t.otherHeader = headerAfterGap(top)
	case fullWidth && (t.scan.Sep() == ',' || !top[at].gap):
		t.otherHeader = top[at].line + 1
	default:
		t.header, t.unsure = at, !top[at].gap && top[at-1].text[0] != '#'
	}
	t.countAgreeing()
}

// nameColumns makes the names of the setting columns the header: in place of the header line, or above the first row.
func (t *table) nameColumns(c clues) {
	names := row{filled: len(c.columns)}
	for _, name := range c.columns {
		names.cells = append(names.cells, []byte(name))
	}
	switch {
	case len(t.rows) == 0:
		return
	case c.HeaderLine > 0:
		t.rows[0] = names
	default:
		t.repeatsNames = len(t.rows[0].cells) == len(c.columns) && t.rows[0].count(c.columns) == len(c.columns)
		t.rows = slices.Insert(t.rows, 0, names)
	}
	t.countAgreeing()
}

// countAgreeing sets t.agree.
func (t *table) countAgreeing() {
	for _, r := range t.rows[t.header:] {
		if r.cells != nil && len(r.cells) == t.width() {
			t.agree++
		}
	}
}

// headerAfterGap returns the line, from 1, of a row of names below the only gap between the rows, or 0.
func headerAfterGap(rows []row) int {
	gap := func(r row) bool { return r.gap }
	at := 1 + slices.IndexFunc(rows[1:], gap)
	if at == 0 || at == len(rows)-1 || slices.ContainsFunc(rows[at+1:], gap) {
		return 0
	}
	if r := &rows[at]; r.filled > 1 && r.filled == len(r.cells) && r.isNames() {
		return r.line + 1
	}
	return 0
}

// headerByShape returns the index of the first row that looks like a header if the rows above it look like titles,
// and otherwise 0.
func (t *table) headerByShape(top []row) int {
	counts, width, most := map[int]int{}, 0, 0
	for _, r := range t.rows {
		n := len(r.cells)
		if counts[n]++; n > 1 && cmp.Or(counts[n]-counts[width], n-width) > 0 || width == 0 && n > 1 {
			width = n
		}
	}
	for _, r := range t.rows {
		if len(r.cells) == width {
			most = max(most, r.filled)
		}
	}
	at := slices.IndexFunc(top, func(r row) bool { return len(r.cells) == width && 2*r.filled > most && r.isNames() })
	if at <= 0 || counts[width] < len(t.rows)-at-counts[width] {
		return 0
	}
	for _, r := range top[:at] {
		if !r.isTitleOf(&top[at]) {
			return 0
		}
	}
	return at
}

// count returns the number of names for which a row has a cell.
func (r *row) count(names []string) (n int) {
	if len(names) == 0 {
		return 0
	}
	folded := make(map[string]bool, len(r.cells))
	for _, cell := range r.cells {
		folded[csvscan.Fold(string(cell))] = true
	}
	for _, name := range names {
		if folded[csvscan.Fold(name)] {
			n++
		}
	}
	return n
}

// isNames reports whether no cell of a row is a number or a date, other than a year.
func (r *row) isNames() bool {
	return !slices.ContainsFunc(r.cells, func(cell []byte) bool {
		year := len(cell) == 4 && (bytes.HasPrefix(cell, []byte("19")) || bytes.HasPrefix(cell, []byte("20")))
		return bytes.ContainsAny(cell, "0123456789") && len(bytes.Trim(cell, "0123456789+-.,:/ TZ")) == 0 && !year
	})
}

// isTitleOf reports whether a row above a header is more likely a title or a note than the real header.
func (r *row) isTitleOf(header *row) bool {
	otherWidth := len(r.cells) != len(header.cells)
	switch {
	case r.cells == nil:
		return header.gap
	case 2*r.filled < header.filled, 2*r.filled == header.filled && len(r.cells[0]) > 0:
		return true
	case otherWidth && (header.gap || r.text[0] == '#'):
		return true
	}
	return !r.isNames() && (r.filled < header.filled || header.gap)
}
