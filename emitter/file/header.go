package file

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/format/csvscan"
)

// findHeader chooses the header among the first rows. It prefers the row with the most column names that the pipeline
// uses. Without such names, the first row is the header if it is as wide as the rows below, because a title looks the
// same as a header with empty cells.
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

// checkHeader looks for signs that the supposed header is a row of data, which would be lost. The check is skipped if
// the pipeline names a column or a setting identifies the header. It fails if a cell of the header is a number or a
// date like the cells below it, and nothing suggests a real header. assumed is true if the evidence is missing or
// contradictory.
func (t *table) checkHeader(c clues) (assumed bool, _ error) {
	if len(t.rows) == 0 || len(c.names()) > 0 || len(c.columns) > 0 || c.HeaderLine > 0 {
		return false, nil
	}
	header := &t.rows[t.header]
	if t.header == len(t.rows)-1 { // the rows may still come
		return !header.isNames(), nil
	}
	var asHeader, asData bool
	for i, cell := range header.cells {
		own := cellKindOf(cell)
		alike := 0
		unlike := 0
		for _, r := range t.rows[t.header+1:] {
			switch {
			case i >= len(r.cells) || len(r.cells[i]) == 0:
			case cellKindOf(r.cells[i]) == own:
				alike++
			default:
				unlike++
			}
		}
		asHeader = asHeader || len(cell) > 0 && unlike > 0 && alike == 0
		asData = asData || own != otherText && alike > 0 && unlike == 0
	}
	if asHeader || !asData || header.isNames() || header.countsUp() {
		return asData || !asHeader, nil
	}
	return false, malformed(int64(header.line+1), errors.New("this line has numbers or dates like a row of data, so it may not be a header"),
		headerRemedy)
}

// countsUp reports whether a row has several numbers, and they are consecutive integers, as in a header of months.
func (r *row) countsUp() bool {
	count, last := 0, 0
	for _, cell := range r.cells {
		if cellKindOf(cell) == otherText {
			continue
		}
		n, err := strconv.Atoi(string(cell))
		if err != nil || count > 0 && n != last+1 {
			return false
		}
		count, last = count+1, n
	}
	return count > 1
}

// cellKind classifies a cell as a number, a time or other text.
type cellKind uint8

const (
	otherText cellKind = iota
	aNumber
	aTime
)

func cellKindOf(cell []byte) cellKind {
	switch _, err := strconv.ParseFloat(string(cell), 64); {
	case !bytes.ContainsAny(cell, "0123456789"):
	case err == nil || len(bytes.Trim(bytes.TrimLeft(cell, "+-"), "0123456789., ")) == 0:
		return aNumber
	case len(bytes.Trim(cell, "0123456789+-.,:/ TZ")) == 0:
		return aTime
	}
	return otherText
}

// nameColumns builds the header from the names given to Source.WithColumns. It replaces the file's header line if there
// is one, and is otherwise inserted above the first row.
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

// headerAfterGap finds a possible header below a block of titles. If blank lines separate the rows in exactly one
// place, and the next row consists of names, it returns that row's line, from 1. Otherwise it returns 0.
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
	counts := map[int]int{}
	width := 0
	most := 0
	for _, r := range t.rows {
		n := len(r.cells)
		counts[n]++
		if n > 1 && cmp.Or(counts[n]-counts[width], n-width) > 0 || width == 0 && n > 1 {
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

// count returns how many of the names occur as cells of the row.
func (r *row) count(names []string) (n int) {
	if len(names) == 0 {
		return 0
	}
	cells := make([]string, len(r.cells))
	for i, cell := range r.cells {
		cells[i] = string(cell)
	}
	header := csvscan.NewHeader(cells)
	for _, name := range names {
		at := header.Find(name)
		if at == csvscan.Twice || at >= 0 && strings.TrimSpace(cells[at]) != "" {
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
