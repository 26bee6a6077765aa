package file

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/format/csvscan"
)

const (
	// maxColumns bounds the header line of a CSV file.
	maxColumns = 1 << 16
	// maxOpenQuotes limits the unclosed quotes in a file, because the file's position lists them all.
	maxOpenQuotes = 32
)

// take cuts c.have into a block of records. It returns nil if there is no complete record. full is true if c.have
// exceeds the maximum size of a record.
func (c *cutter) take(end ending, full bool) (*block, error) {
	data := c.have
	at := 0
	if c.pos == 0 && c.container == nil && bytes.HasPrefix(data, byteOrderMark) {
		at = len(byteOrderMark)
	}
	c.waits = forNothing
	if c.tail {
		n, ended, err := c.endTail(data)
		if err != nil || !ended {
			return nil, err
		}
		at, c.tail = n, false
	}
	b := &block{base: c.next, before: c.progress, records: c.spans[:0]}
	var err error
	switch {
	case c.container != nil:
		at, c.header = cutContainer(b, data), c.s.fields
	case c.csv:
		at, err = c.cutCSV(b, at, end, full)
	case c.form.byLine():
		at = c.cutLines(b, at, end)
	default:
		at, err = c.cutJSON(b, at, end)
	}
	b.raw = data[:at:at]
	b.fields = c.header
	b.form = c.form
	b.isProjected = c.inBucket && c.container != nil
	if c.unhashed && c.pos >= c.form.head.bytes {
		c.pass(b.raw, c.form.cr)
	} else {
		c.add(b.raw, c.form.cr)
	}
	c.next = b.next()
	rest := data[at:]
	switch {
	case len(b.records) == 0:
		c.have = c.buf[:copy(c.buf, rest)]
		return nil, err
	case c.counts:
		c.have = c.buf[:copy(c.buf, rest)]
	case at < len(c.buf)/2: // a block holds no more memory than twice its bytes
		b.raw = bytes.Clone(b.raw)
		c.have = c.buf[:copy(c.buf, rest)]
	default:
		c.rest = append(c.rest[:0], rest...)
		b.memory = c.memory
		c.memory = nil
		c.buf = nil
		c.have = c.rest
	}
	c.spans = b.records
	if b.memory != nil {
		b.memory.spans = append(b.memory.spans[:0], b.records...)
		b.records = b.memory.spans
	} else if !c.counts {
		b.records = slices.Clone(b.records)
	}
	c.fixed = true
	return b, nil // the next call finds err again
}

func (b *block) addRecord(start, size, next int) {
	b.records = append(b.records, span{uint32(start), uint32(start + size), uint32(next)})
	b.values += int64(size)
}

// addBlank handles a blank line, which has an offset only in a file that was first read with the plain syntax.
func (c *cutter) addBlank(b *block, start, size, next int) {
	switch {
	case c.pos+int64(start) < c.form.upgraded:
		b.addRecord(start, size, next)
	case c.form.upgraded > 0:
		b.addRecord(next, 0, next)
	}
}

// lineAt returns the line, from 1, of a byte that was read and not consumed.
func (c *cutter) lineAt(at int) int64 {
	p := c.progress
	p.add(c.have[:at], c.form.cr)
	return p.lines + 1
}

// endTail returns the size of the line end at the start of data, which follows a record that was read without one.
// ended is false if the line end has not been written yet. It fails if the line has become longer instead.
func (c *cutter) endTail(data []byte) (n int, ended bool, err error) {
	if line, n := csvscan.Line(data, c.form.cr); n > 0 && len(line) == 0 {
		return n, true, nil
	}
	if len(csvscan.Rest(data)) == 0 {
		return 0, false, nil
	}
	return 0, false, &changed{at: c.fingerprint(), tail: true}
}

// cutContainer adds the records of a containerReader to b, and returns the number of bytes consumed.
func cutContainer(b *block, data []byte) (at int) {
	for len(data)-at >= lengthSize {
		size := int(binary.BigEndian.Uint32(data[at:]))
		if size > len(data)-at-lengthSize {
			break
		}
		at += lengthSize + size
		switch {
		case b.before.pos == 0 && at == lengthSize+size: // the header
		case size == 0:
			b.addRecord(at-1, 0, at) // a span that starts at its end would be an offset without a record
		default:
			b.addRecord(at-size, size, at)
		}
	}
	return at
}

// cutLines adds the lines from byte at of c.have to b, and returns the number of bytes consumed.
func (c *cutter) cutLines(b *block, at int, end ending) int {
	data, skipBlank := c.have, c.form.syntax != plain
	if c.form.cr && !skipBlank && c.last == '\r' && bytes.HasPrefix(data[at:], []byte("\n")) {
		at++ // the second half of a CRLF
	}
	if !c.form.cr {
		if next := c.cutWholeLines(b, at); next > at {
			at, c.tail = next, false
		}
	}
	for at < len(data) {
		line, size := csvscan.Line(data[at:], c.form.cr)
		whole := size > 0
		if !whole {
			line, size = csvscan.Rest(data[at:]), len(data)-at
		}
		blank := skipBlank && isBlank(line)
		switch {
		case !whole && blank && c.pos+int64(at) >= c.form.upgraded:
			return at
		case !whole && end != final:
			c.waits = forEnd
			return at
		case blank:
			c.addBlank(b, at, len(line), at+size)
		default:
			b.addRecord(at, len(line), at+size)
		}
		at, c.tail = at+size, !whole
	}
	return at
}

func isBlank(line []byte) bool {
	return len(line) == 0 || line[0] <= ' ' && skipSpace(line, 0) == len(line)
}

// cutWholeLines is the fast path of cutLines for the lines that a line feed ends.
func (c *cutter) cutWholeLines(b *block, at int) int {
	data, skipBlank := c.have, c.form.syntax != plain
	var feeds [256]uint32
	for from := at; from < len(data); {
		n, done := findFeeds(feeds[:], data[from:])
		for _, feed := range feeds[:n] {
			next := from + int(feed) + 1
			if line := csvscan.Rest(data[at : next-1]); skipBlank && isBlank(line) {
				c.addBlank(b, at, len(line), next)
			} else {
				b.addRecord(at, len(line), next)
			}
			at = next
		}
		from += done
	}
	return at
}

// cutCSV adds the CSV records from byte at of c.have to b, and returns the number of bytes consumed.
func (c *cutter) cutCSV(b *block, at int, end ending, full bool) (int, error) {
	data, form := c.have, &c.form
	if c.header == nil {
		for line := c.lineAt(at); line <= int64(form.skip); line++ {
			_, size := csvscan.Line(data[at:], form.cr)
			if size == 0 {
				return at, c.headerMissing(end)
			}
			at += size
		}
		if form.headerless {
			c.header = splitColumns(form.columns)
		}
	}
	scan := csvscan.Cutter{Dialect: form.csv, CR: form.cr}
	skipBlank := form.syntax != plain && !form.blanks
	for at < len(data) {
		pos := c.pos + int64(at)
		scan.Recover, scan.Columns = form.syntax != plain && pos >= form.upgraded, len(c.header)
		rec, size := scan.Cut(data[at:])
		if size == 0 || len(form.quotes) > 0 && slices.Contains(form.quotes, pos) {
			var err error
			if rec, size, err = c.cutOpen(scan, at, end, full && at == 0); err != nil {
				return at, err
			}
		}
		whole := size > 0
		if !whole {
			rec, size = csvscan.Rest(data[at:]), len(data)-at
		}
		blank := len(rec) == 0 || skipBlank && form.csv.Blank(rec)
		mayBeNulls := len(rec) > 0 && form.mayBeNulls(rec, len(c.header))
		switch {
		case mayBeNulls && (whole || end == final):
			return at, unclearRow(c.lineAt(at))
		case !whole && blank && pos >= form.upgraded:
			return at, nil
		case !whole && end != final:
			c.waits = max(c.waits, forEnd)
			return at, nil
		case len(rec) == 0:
		case c.header == nil && (!blank || pos < form.upgraded):
			if err := c.readHeader(rec, at); err != nil {
				return at, err
			}
		case blank:
			c.addBlank(b, at, len(rec), at+size)
		default:
			b.addRecord(at, len(rec), at+size)
		}
		at, c.tail = at+size, !whole && c.next+int64(len(b.records)) > 0
	}
	return at, nil
}

// unclearRow returns the error for a row of only separators, which COPY writes for nulls, and a spreadsheet for an unused row.
func unclearRow(line int64) error {
	advice := phrase.Of("if such rows are rows of nulls, as COPY writes them, %s; if they are the unused rows of a spreadsheet, %s",
		phrase.Set(blankRowsSetting("keep")), phrase.Set(blankRowsSetting("skip")))
	return malformed(line, errors.New("the row has only separators, and it is unclear whether it counts"), advice)
}

func (c *cutter) headerMissing(end ending) error {
	if end != final || c.pos == 0 && len(c.have) == 0 {
		return nil
	}
	return malformed(0, fmt.Errorf("the file ends before line %d, its header line", c.form.skip+1), phrase.Plain("correct the setting header_line"))
}

// cutOpen handles the record at byte at of c.have, which is incomplete or is already listed in form.quotes. If a quote
// in its first line is never closed, that line alone becomes the record, and the decoder rejects it. A writer may still
// close the quote later, so the decision is stored in form.quotes. A size of 0 means that no record was cut.
func (c *cutter) cutOpen(scan csvscan.Cutter, at int, end ending, full bool) (line []byte, size int, err error) {
	data, pos := c.have[at:], c.pos+int64(at)
	line, size = csvscan.Line(data, scan.CR)
	if size == 0 || slices.Contains(c.form.quotes, pos) {
		return line, size, nil
	}
	if !scan.Recover {
		return nil, 0, nil
	}
	if end == final {
		rec := csvscan.Rest(data)
		if _, _, err := scan.Split(rec, nil, nil); err == nil && !scan.Swallows(rec) {
			return nil, 0, nil // the last record, which only lacks its line end
		}
	}
	if end != final && !full && (end != overdue || !scan.RowsFollow(data[size:])) {
		c.waits = forQuote
		return nil, 0, nil
	}
	if len(c.form.quotes) >= maxOpenQuotes {
		return nil, 0, malformed(c.lineAt(at), fmt.Errorf("more than %d quotes in this file are never closed", maxOpenQuotes),
			phrase.Plain("close the quote, and correct the program that writes the file"))
	}
	c.form.quotes = append(slices.Clip(c.form.quotes), pos)
	slices.Sort(c.form.quotes)
	return line, size, nil
}

// readHeader takes the column names from the record at byte at of c.have.
func (c *cutter) readHeader(rec []byte, at int) error {
	d := c.form.csv
	if n := bytes.Count(rec, []byte{d.Sep()}); n >= maxColumns {
		return malformed(c.lineAt(at), fmt.Errorf("the header line has more than %d columns", maxColumns),
			phrase.Plain("check the file's line ends, and the settings separator and line_end"))
	}
	fields, _, err := d.Split(rec, nil, nil)
	if err != nil && c.form.syntax != plain {
		d.Trim = true // spaces around quoted names
		fields, _, err = d.Split(rec, nil, nil)
	}
	if err != nil {
		return malformed(c.lineAt(at), fmt.Errorf("header line: %w", err), phrase.Plain("correct the line, or set header_line, separator, quotes or escape"))
	}
	if names := splitColumns(c.form.columns); names != nil {
		if len(names) != len(fields) {
			return malformed(c.lineAt(at), fmt.Errorf("the header line has %d columns, and the setting columns has %d", len(fields), len(names)),
				phrase.Plain("list one name for each column"))
		}
		c.header = names
		return nil
	}
	c.header = make([]string, len(fields))
	for i, f := range fields {
		c.header[i] = string(f)
	}
	return nil
}

// cutJSON adds the values or array elements from byte at of c.have to b, and returns the number of bytes consumed. It
// consumes nothing after the last record, so that a writer may replace an array's closing bracket to add elements.
func (c *cutter) cutJSON(b *block, at int, end ending) (int, error) {
	data := c.have
	for {
		start, open := skipSpace(data, at), false
		if c.form.syntax == jsonArray {
			var ok bool
			if start, open, ok = skipArrayPunctuation(data, at, b.next() > 0); !ok {
				return at, malformed(c.lineAt(start), fmt.Errorf("unexpected %q in or after the JSON array", data[start:start+1]),
					phrase.Of("correct the file, or %s", phrase.Set(otherLayout)))
			}
		}
		size := 0
		if start < len(data) {
			size = valueSize(data[start:], indentation(data, start))
			if size == 0 && end == final && !open {
				size = len(data) - start
			}
		}
		if size > 0 {
			at = start + size
			b.addRecord(start, size, at)
			continue
		}
		if open && end == final {
			return at, &damage{fmt.Sprintf("the file ends at line %d before its JSON array is closed", c.lineAt(len(data)))}
		}
		if open || start < len(data) {
			c.waits = forEnd
		}
		return at, nil
	}
}
