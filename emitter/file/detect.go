package file

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/csvscan"
)

const (
	// sampleSize is the number of bytes from which a dialect is detected, unless the first lines are longer.
	sampleSize = 64 << 10
	// sampleRows is the number of CSV rows that decide the separator and the header line.
	sampleRows = 100
	// maxTitleRows is the most rows above a header line that is detected.
	maxTitleRows = 50
)

// sampled reports whether the first bytes of a file are enough to detect its dialect.
func sampled(data []byte) bool {
	const (
		lines  = 3
		enough = 1 << 20 // a file may have no line ends at all
	)
	return len(data) >= enough ||
		len(data) >= sampleSize && max(bytes.Count(data, []byte("\n")), bytes.Count(data, []byte("\r"))) >= lines
}

// sampleOf returns the part of a file's first bytes that detection uses. It does not depend on the size of a buffer.
func sampleOf(data []byte) []byte {
	for n := sampleSize; n < len(data); n *= 2 {
		if sampled(data[:n]) {
			return data[:n]
		}
	}
	return data
}

// detect sets the dialect from the bytes that were read. whole says that the file ends after them.
func (c *cutter) detect(whole bool) error {
	sample := sampleOf(c.have)
	whole = whole && len(sample) == len(c.have)
	if what, remedy := foreignFormat(sample); what != "" {
		return configuration(fmt.Errorf("the file is %s, not text", what), remedy)
	}
	sample = bytes.TrimPrefix(sample, byteOrderMark)
	var d dialect
	if c.csv {
		var err error
		if d, err = detectCSV(sample, whole, c.format, c.content); err != nil {
			return err
		}
	} else {
		d = detectJSON(sample, whole)
	}
	d.encoding = c.form.encoding
	c.form.dialect, c.known = d.with(c.format), true
	return nil
}

// foreignFormat names a binary format that is recognized by its first bytes, and what to do about it.
func foreignFormat(head []byte) (what, remedy string) {
	for _, f := range []struct{ magic, what, remedy string }{
		{"PAR1\x15", "Parquet", "set decode: parquet"},
		{"Obj\x01", "Avro", "set decode: avro"},
		{"PK\x03\x04", "a ZIP archive or an Excel workbook", "extract the archive, or save the workbook as CSV"},
		{"\xd0\xcf\x11\xe0", "an Excel workbook", "save it as CSV"},
		{"\xfd7zXZ\x00", "compressed with xz", "decompress it, or compress it with gzip, zstd, bzip2 or lz4"},
		{"\x1f\x8b\x08", "compressed with gzip", "remove the setting compression, or decompress the file once"},
	} {
		if bytes.HasPrefix(head, []byte(f.magic)) {
			return f.what, f.remedy
		}
	}
	return "", ""
}

// detectCSV returns the dialect of a CSV file that starts with sample. whole says that the file ends there.
func detectCSV(sample []byte, whole bool, f Format, want emitter.Content) (dialect, error) {
	best, err := bestTable(sample, whole, f.LineEnd == "cr", f, want)
	if f.LineEnd == "" && bytes.Count(csvscan.Rest(sample), []byte("\r")) > bytes.Count(sample, []byte("\r\n")) {
		// A carriage return without a line feed is data, unless the rows are more regular if it ends them.
		t, crErr := bestTable(sample, whole, true, f, want)
		if t.agree > best.agree && t.disagree() <= best.disagree() || best.agree <= 1 && len(t.rows) > len(best.rows) {
			best, err = t, crErr
		}
	}
	d := dialect{syntax: csvRows, cr: best.scan.CR, skip: best.above}
	d.setSeparator(best.scan.Sep())
	if best.header < len(best.rows) {
		if best.header > 0 {
			d.skip = best.rows[best.header].line
		}
		d.csv.Trim, d.csv.Decimal = best.padded(), best.decimalMark(want)
	}
	return d, err
}

// bestTable parses the sample with each possible separator, and returns the most regular result.
func bestTable(sample []byte, whole, cr bool, f Format, want emitter.Content) (*table, error) {
	separators, above := []byte(",;\t|"), 0
	first, size := csvscan.Line(sample, cr)
	if sep, ok := separatorLine(first); ok {
		separators, above = []byte{sep}, 1
	}
	if f.Separator != "" {
		separators = []byte{f.separator()}
	}
	if f.HeaderLine > 0 {
		above = f.HeaderLine - 1
	}
	for i := 0; i < above && size > 0; i++ {
		sample = sample[size:]
		_, size = csvscan.Line(sample, cr)
	}
	var tables []*table
	for i, sep := range separators {
		if i == 0 || bytes.IndexByte(sample, sep) >= 0 {
			t := parseTable(sample, whole, csvscan.Cutter{Dialect: csvscan.Dialect{Separator: sep, Trim: true}, CR: cr, Recover: true}, above)
			t.findHeader(want.Columns, f.HeaderLine > 0)
			tables = append(tables, t)
		}
	}
	standard := tables[0]
	slices.SortStableFunc(tables, func(a, b *table) int { return b.compare(a) })
	best := tables[0]
	switch {
	case best == standard:
	case !best.named && best.header > 0 && standard.isList():
		return standard, nil
	case best.compare(tables[1]) == 0:
		return best, malformed(int64(best.rows[best.header].line+1),
			fmt.Errorf("the separator is ambiguous: %q and %q both give %d columns", best.scan.Sep(), tables[1].scan.Sep(), best.width()),
			"set separator under file")
	}
	return best, nil
}

// separatorLine recognizes the line "sep=;", by which a file tells a spreadsheet its separator.
func separatorLine(line []byte) (sep byte, ok bool) {
	const prefix = "sep="
	line = bytes.TrimPrefix(line, []byte(`"`))
	if len(line) <= len(prefix) || !strings.EqualFold(string(line[:len(prefix)]), prefix) {
		return 0, false
	}
	sep = line[len(prefix)]
	return sep, validSeparator(sep) && len(bytes.Trim(line[len(prefix):], string(sep)+`" `)) == 0
}

// table is the sample of a CSV file, parsed with one separator.
type table struct {
	scan  csvscan.Cutter
	above int   // the number of lines before the sample
	rows  []row // the first rows that are not blank
	rest  []byte

	header int  // the index of the header in rows
	named  bool // the header has all the columns that the pipeline declares
	agree  int  // the number of rows from the header on that have as many cells as it has
}

type row struct {
	text   []byte
	cells  [][]byte // nil if the row is malformed
	filled int      // the number of cells that are not empty
	line   int      // from 0
	gap    bool     // a blank row precedes it
}

func parseTable(sample []byte, whole bool, scan csvscan.Cutter, above int) *table {
	t := &table{scan: scan, above: above}
	lines, gap := progress{lines: int64(above)}, false
	lines.sum.Reset()
	for len(sample) > 0 && len(t.rows) < sampleRows {
		text, size := scan.Cut(sample)
		if size == 0 {
			if text, size = csvscan.Line(sample, scan.CR); size == 0 {
				if !whole && len(t.rows) > 0 {
					break
				}
				text, size = csvscan.Rest(sample), len(sample)
			}
		}
		r := row{text: text, line: int(lines.lines), gap: gap}
		lines.add(sample[:size], scan.CR)
		sample = sample[size:]
		if gap = scan.Blank(text); gap {
			continue
		}
		if n := bytes.Count(text, []byte{scan.Sep()}); n < maxColumns {
			if cells, _, err := scan.Split(text, make([][]byte, 0, n+1), nil); err == nil {
				r.cells = cells
			}
		}
		for _, cell := range r.cells {
			r.filled += min(len(cell), 1)
		}
		t.rows = append(t.rows, r)
	}
	t.rest = sample
	return t
}

func (t *table) width() int {
	if len(t.rows) == 0 {
		return 0
	}
	return len(t.rows[t.header].cells)
}

func (t *table) disagree() int { return len(t.rows) - t.header - t.agree }

// compare orders tables by how likely their separator is the right one.
func (t *table) compare(u *table) int {
	rank := func(t *table) []int {
		r := []int{0, min(t.width(), 2), t.agree, t.width()}
		if t.named {
			r[0] = 1
		}
		return r
	}
	return slices.Compare(rank(t), rank(u))
}

// isList reports whether the table is a single column under a one-word name.
func (t *table) isList() bool {
	return t.width() == 1 && t.agree == len(t.rows) && !bytes.ContainsAny(t.rows[0].text, " \t;|") &&
		(len(t.rows) == 1 || !t.rows[1].gap)
}

// findHeader chooses the header: the first row that has the declared columns, or else the first row that looks like a
// header, if the rows above it look like titles. first says that it is the first row in any case.
func (t *table) findHeader(declared []string, first bool) {
	if len(t.rows) == 0 {
		return
	}
	top := t.rows[:min(len(t.rows), maxTitleRows+1)]
	if first {
		top = top[:1]
	}
	t.header = t.headerByShape(top)
	if t.named = top[t.header].has(declared); !t.named {
		if i := slices.IndexFunc(top, func(r row) bool { return r.has(declared) }); i >= 0 {
			t.header, t.named = i, true
		}
	} else if r := &top[0]; len(r.cells) == t.width() && r.has(declared) {
		t.header = 0
	}
	for _, r := range t.rows[t.header:] {
		if r.cells != nil && len(r.cells) == t.width() {
			t.agree++
		}
	}
}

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

// has reports whether a row has a cell for each of the names, of which there is at least one.
func (r *row) has(names []string) bool {
	if len(names) == 0 || len(names) > len(r.cells) {
		return false
	}
	folded := make(map[string]bool, len(r.cells))
	for _, cell := range r.cells {
		folded[csvscan.Fold(string(cell))] = true
	}
	return !slices.ContainsFunc(names, func(name string) bool { return !folded[csvscan.Fold(name)] })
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

// padded reports whether the header and all rows have a space after each separator, or at their end.
func (t *table) padded() bool {
	afterSeparator, atEnd := t.width() > 1, true
	for _, r := range t.rows[t.header:] {
		atEnd = atEnd && bytes.HasSuffix(r.text, []byte(" "))
		spaced := bytes.Count(r.text, []byte{t.scan.Sep(), ' '})
		afterSeparator = afterSeparator && spaced >= r.filled-1 && (spaced > 0 || r.filled <= 1)
	}
	return t.scan.Sep() != ' ' && len(t.rows) > t.header+1 && (afterSeparator && t.rows[t.header].filled > 1 || atEnd)
}

// decimalMark returns the decimal mark that the numbers of the sample agree on. It returns 0 if they do not, and for
// the decimal point where no number needs it stated.
func (t *table) decimalMark(want emitter.Content) byte {
	columns := t.numberColumns(want)
	var point, comma, doubt bool
	vote := func(cells [][]byte) {
		if len(cells) != t.width() {
			return
		}
		for _, i := range columns {
			mark, ambiguous := csvscan.DecimalMark(cells[i])
			point, comma = point || mark == '.', comma || mark == ','
			doubt = doubt || (ambiguous || mark == '.') && bytes.IndexByte(cells[i], ',') >= 0
		}
	}
	for _, r := range t.rows[t.header+1:] {
		vote(r.cells)
	}
	var cells [][]byte
	for rest := t.rest; len(columns) > 0; {
		text, size := t.scan.Cut(rest)
		if size == 0 {
			break
		}
		cells, _, _ = t.scan.Split(text, cells[:0], nil) // a malformed row has too few cells to vote
		vote(cells)
		rest = rest[size:]
	}
	switch {
	case comma && !point:
		return ','
	case point && !comma && (doubt || t.scan.Sep() != ','):
		return '.'
	}
	return 0
}

// numberColumns returns the columns that the pipeline declares as numbers, or all if it declares no column.
func (t *table) numberColumns(want emitter.Content) (columns []int) {
	numbers := map[string]bool{}
	for _, name := range want.Numbers {
		numbers[csvscan.Fold(name)] = true
	}
	for i, name := range t.rows[t.header].cells {
		if len(want.Columns) == 0 || numbers[csvscan.Fold(string(name))] {
			columns = append(columns, i)
		}
	}
	return columns
}
