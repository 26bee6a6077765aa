package file

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/format/csvscan"
)

const (
	// sampleSize is the number of bytes from which a dialect is detected, unless the first lines are longer.
	sampleSize = 64 << 10
	// sampleRows is the number of CSV rows that decide the separator and the header line.
	sampleRows = 100
	// maxTitleRows is the largest number of rows that detection allows above the header line.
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
		return misconfigured(fmt.Errorf("the file is %s, not text", what), remedy)
	}
	if err := c.checkEncoding(sample); err != nil {
		return err
	}
	sample = bytes.TrimPrefix(sample, byteOrderMark)
	var d dialect
	if c.csv {
		known := clues{Format: c.format, Content: c.content, columns: c.columns, guess: c.guess}
		t, err := detectCSV(sample, whole, known)
		if err != nil {
			return err
		}
		if t.repeatsNames {
			line := t.rows[1].line + 1
			return malformed(int64(line), errors.New("the setting columns says that there is no header, but this line has the same names"),
				phrase.Of("remove %s, or %s as well", columnsSetting, phrase.Set(headerLineSetting(line))))
		}
		if c.assumedHeader, err = t.checkHeader(known); err != nil {
			return err
		}
		d, c.otherHeader = t.dialect(known), t.otherHeader
		d.refusesNullRows = c.content.NullRows
	} else {
		d = detectJSON(sample, whole)
	}
	d.encoding = c.form.encoding
	d.version = c.form.version
	c.form.dialect, c.known = d.with(c.Source), true
	return nil
}

// foreignFormat names a binary format that is recognized by its first bytes, and what to do about it.
func foreignFormat(head []byte) (what string, remedy phrase.Phrase) {
	for _, f := range []struct {
		magic, what string
		remedy      phrase.Phrase
	}{
		{"PAR1\x15", "Parquet", readAsContainer("parquet")},
		{"Obj\x01", "Avro", readAsContainer("avro")},
		{"PK\x03\x04", "a ZIP archive or an Excel workbook", phrase.Plain("extract the archive, or save the workbook as CSV")},
		{"\xd0\xcf\x11\xe0", "an Excel workbook", phrase.Plain("save it as CSV")},
		{"\xfd7zXZ\x00", "compressed with xz", phrase.Plain("decompress it, or compress it with gzip, zstd, bzip2 or lz4")},
		{"\x1f\x8b\x08", "compressed with gzip", phrase.Plain("remove the setting compression, or decompress the file once")},
	} {
		if bytes.HasPrefix(head, []byte(f.magic)) {
			return f.what, f.remedy
		}
	}
	return "", nil
}

// clues are what is known about a CSV file before it is read.
type clues struct {
	Format
	emitter.Content
	columns []string // see Source.WithColumns
	guess   bool     // see reading.guess
}

// names returns the names of all columns that the pipeline reads.
func (c clues) names() []string { return slices.Concat(c.Columns, c.Used) }

// detectCSV parses the beginning of a CSV file in the way that fits best. whole says that the file ends after sample.
func detectCSV(sample []byte, whole bool, f clues) (*table, error) {
	best, err := bestTable(sample, whole, f.LineEnd == "cr", f)
	if f.LineEnd == "" && bytes.Count(csvscan.Rest(sample), []byte("\r")) > bytes.Count(sample, []byte("\r\n")) {
		// A carriage return without a line feed is data, unless the rows are more regular if it ends them.
		t, crErr := bestTable(sample, whole, true, f)
		if t.agree > best.agree && t.disagree() <= best.disagree() || best.agree <= 1 && len(t.rows) > len(best.rows) {
			best, err = t, crErr
		}
	}
	return best, err
}

// dialect returns the dialect that reads a file as the table does.
func (t *table) dialect(c clues) dialect {
	d := dialect{syntax: csvRows, cr: t.scan.CR, skip: t.above}
	d.csv = d.csv.WithSeparator(t.scan.Sep())
	if t.header < len(t.rows) {
		if t.header > 0 {
			d.skip = t.rows[t.header].line
		}
		d.csv.Trim, d.csv.Decimal = t.padded() && !t.readsAsWritten(c.names()), t.decimalMark(c.Content)
	}
	return d
}

// bestTable parses the sample with each possible separator, and returns the most regular result.
func bestTable(sample []byte, whole, cr bool, f clues) (*table, error) {
	separators, above := []byte(",;\t|"), 0
	first, size := csvscan.Line(sample, cr)
	if sep, ok := separatorLine(first); ok {
		separators, above = []byte{sep}, 1
	}
	if f.Separator != "" {
		separators = []byte{f.csv().Sep()}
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
			scan := csvscan.Cutter{Dialect: f.quoting(csvscan.Dialect{Separator: sep, Trim: true}), CR: cr, Recover: true}
			t := parseTable(sample, whole, scan, above)
			if len(f.columns) > 0 {
				t.nameColumns(f)
			} else {
				t.findHeader(f)
			}
			tables = append(tables, t)
		}
	}
	standard := tables[0]
	slices.SortStableFunc(tables, func(a, b *table) int { return b.compare(a) })
	best := tables[0]
	switch {
	case best == standard:
	case best.named == standard.named && standard.regular() && standard.width() > 1:
		return standard, nil
	case best.named == standard.named && standard.regular() && best.hasNarrowTitle() && (!f.guess || best.unsure):
		standard.otherHeader = best.rows[best.header].line + 1 // a single column whose values contain the separator
		return standard, nil
	case best.compare(tables[1]) == 0:
		return best, malformed(int64(best.rows[best.header].line+1),
			fmt.Errorf("the separator is ambiguous: %q and %q both give %d columns", best.scan.Sep(), tables[1].scan.Sep(), best.width()),
			phrase.Set(separatorSetting))
	}
	if best.unsure {
		line := best.rows[best.header].line + 1
		return best, malformed(int64(line), errors.New("the header is ambiguous: it may be this line or the first one"),
			phrase.Of("%s if the lines above are titles, or else %s",
				phrase.Set(headerLineSetting(line).Where("under file")), headerLineSetting(1)))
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
	return sep, csvscan.IsSeparator(sep) && len(bytes.Trim(line[len(prefix):], string(sep)+`" `)) == 0
}

// table is the sample of a CSV file, parsed with one separator.
type table struct {
	scan  csvscan.Cutter
	above int   // the number of lines before the sample
	rows  []row // the first rows that are not blank
	rest  []byte

	header int  // the index of the header in rows
	named  int  // how many of the pipeline's column names occur in the header
	agree  int  // how many rows have the header's number of cells, the header included
	unsure bool // only their shape suggests that the rows above the header are titles

	repeatsNames bool // the first row of a file without a header has the names of the columns

	otherHeader int // see Sample.OtherHeaderLine
}

type row struct {
	text   []byte   // nil for a header that was built from Source.WithColumns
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
			text, size = csvscan.Line(sample, scan.CR)
			if size == 0 {
				if !whole && len(t.rows) > 0 {
					break
				}
				text, size = csvscan.Rest(sample), len(sample)
			}
		}
		r := row{text: text, line: int(lines.lines), gap: gap}
		lines.add(sample[:size], scan.CR)
		sample = sample[size:]
		gap = scan.Blank(text)
		if gap {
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

// regular reports whether the first row is the header, and all rows have the same number of cells.
func (t *table) regular() bool { return t.header == 0 && t.agree == len(t.rows) }

// hasNarrowTitle reports whether the first row has no separator and is not the header.
func (t *table) hasNarrowTitle() bool { return t.header > 0 && len(t.rows[0].cells) == 1 }

// compare orders tables by how likely their separator is the right one.
func (t *table) compare(u *table) int {
	rank := func(t *table) []int { return []int{t.named, min(t.width(), 2), t.agree, t.width()} }
	return slices.Compare(rank(t), rank(u))
}

// padded reports whether all rows, including the header, have a space after each separator or a space at their end.
// Below the header, a quoted field may lack the space, because some writers pad only unquoted values.
func (t *table) padded() bool {
	afterSeparator := t.width() > 1
	atEnd := true
	hasSpace := false
	for i, r := range t.rows[t.header:] {
		if r.text == nil {
			continue
		}
		atEnd = atEnd && bytes.HasSuffix(r.text, []byte(" "))
		spaced := bytes.Count(r.text, []byte{t.scan.Sep(), ' '})
		hasSpace = hasSpace || spaced > 0
		if i > 0 {
			spaced += bytes.Count(r.text, []byte{t.scan.Sep(), '"'})
		}
		afterSeparator = afterSeparator && spaced >= r.filled-1 && (spaced > 0 || r.filled <= 1)
	}
	afterSeparator = afterSeparator && hasSpace && t.rows[t.header].filled > 1
	return t.scan.Sep() != ' ' && len(t.rows) > t.header+1 && (afterSeparator || atEnd)
}

// readsAsWritten reports whether the table is valid RFC 4180 whose header spells the names exactly as the pipeline
// does. Its spaces are then data.
func (t *table) readsAsWritten(names []string) bool {
	if t.scan.Sep() != ',' || t.header > 0 || t.above > 0 || t.named == 0 {
		return false
	}
	var header [][]byte
	asWritten := t.scan.Dialect
	asWritten.Trim = false
	for _, r := range slices.Backward(t.rows) {
		var err error
		if header, _, err = asWritten.Split(r.text, nil, nil); err != nil && r.cells != nil {
			return false
		}
	}
	exact := 0
	for _, name := range names {
		if slices.ContainsFunc(header, func(cell []byte) bool { return string(cell) == name }) {
			exact++
		}
	}
	return exact == t.named
}

// decimalMark returns the decimal mark that the numbers of the sample use, or 0 if they disagree. It also returns 0 for
// a decimal point in a comma-separated file, unless some number contains a comma and could be misread.
func (t *table) decimalMark(want emitter.Content) byte {
	columns := t.numberColumns(want)
	var point, comma, doubt, mayBePoint bool
	vote := func(cells [][]byte) {
		if len(cells) != t.width() {
			return
		}
		for _, i := range columns {
			mark, ambiguous := csvscan.DecimalMark(cells[i])
			point, comma = point || mark == '.', comma || mark == ','
			mayBePoint = mayBePoint || ambiguous && bytes.IndexByte(cells[i], '.') >= 0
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
	case comma && mayBePoint && t.scan.Sep() == ',': // one stray "3,5" must not turn 1.250 into 1250
	case comma && !point:
		return ','
	case point && !comma && (doubt || t.scan.Sep() != ','):
		return '.'
	}
	return 0
}

// numberColumns returns the columns that the pipeline declares as numbers, or all if it declares no column.
func (t *table) numberColumns(want emitter.Content) (columns []int) {
	numbers := csvscan.NewHeader(want.Numbers)
	for i, name := range t.rows[t.header].cells {
		if len(want.Columns) == 0 || numbers.Find(csvscan.Name(string(name), i)) != csvscan.Missing {
			columns = append(columns, i)
		}
	}
	return columns
}
