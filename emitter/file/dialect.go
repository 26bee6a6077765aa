package file

import (
	"bytes"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/format/csvscan"
)

// syntax is the rule by which a file is cut into records. Its values are stored in identities.
type syntax string

const (
	// plain detects nothing: every line is a record, or for emitter.CSV every RFC 4180 record that is not an empty
	// line. It is the only syntax of the first release.
	plain      syntax = ""
	csvRows    syntax = "csv"
	jsonLines  syntax = "lines"
	jsonArray  syntax = "array"
	jsonValues syntax = "values"
)

// dialect holds all settings that determine how a file's bytes become records. The file's first batch fixes it.
type dialect struct {
	syntax   syntax
	encoding string // "" for UTF-8
	cr       bool   // a carriage return ends a line
	csv      csvscan.Dialect
	skip     int  // the number of lines above the header
	blanks   bool // blank CSV rows are records
	// refusesNullRows says that a CSV row with only the separators between its columns stops the run. Other blank rows
	// are skipped.
	refusesNullRows bool
	// upgraded is the number of bytes that were read with the plain syntax before the file switched to this one, or 0.
	// Such a file keeps its numbering: later blank lines still use up offsets, although they produce no records.
	upgraded int64

	columns    string // the names of the CSV columns, as joinColumns writes them; "" for those of the header line
	headerless bool   // the CSV file has no header line
	revision   int    // of the Container

	version string // of an object in a bucket; see bucket.Object
}

// joinColumns writes names in a form that is comparable and can be part of an identity.
func joinColumns(names []string) string {
	var b strings.Builder
	for _, name := range names {
		b.WriteString(url.QueryEscape(name) + ",")
	}
	return b.String()
}

// splitColumns is the inverse of joinColumns.
func splitColumns(text string) (names []string) {
	for part := range strings.SplitAfterSeq(text, ",") {
		if escaped, ok := strings.CutSuffix(part, ","); ok {
			name, _ := url.QueryUnescape(escaped) // parseIdentity rejects a text that joinColumns does not write
			names = append(names, name)
		}
	}
	return names
}

// with returns the dialect, overridden by the explicit settings of a source. For the encoding, see encodingOf.
func (d dialect) with(s Source) dialect {
	f := s.format
	if f.LineEnd != "" {
		d.cr = f.LineEnd == "cr"
	}
	switch d.syntax {
	case plain:
	case csvRows:
		d.csv = d.csv.With(f.csv())
		if f.HeaderLine > 0 {
			d.skip = f.HeaderLine - 1
		}
		if f.BlankRows != "" || s.content.Nulls {
			d.blanks = f.BlankRows != "skip"
			d.refusesNullRows = false
		}
		if len(s.columns) > 0 {
			d.columns, d.headerless = joinColumns(s.columns), f.HeaderLine == 0
		}
	default:
		if f.Layout != "" {
			d.syntax = syntax(f.Layout)
		}
	}
	return d
}

// mayBeNulls reports whether a blank CSV row could be a record of nulls, in a file with the given number of columns.
func (d dialect) mayBeNulls(row []byte, columns int) bool {
	return d.refusesNullRows && len(row) == columns-1 && bytes.Count(row, []byte{d.csv.Sep()}) == len(row)
}

// byLine reports whether records end with a line end.
func (d dialect) byLine() bool { return d.syntax != jsonArray && d.syntax != jsonValues }

// fingerprint identifies the beginning of a file: the xxHash64 of its first bytes, decompressed and in UTF-8.
type fingerprint struct {
	bytes int64
	sum   uint64
}

func (f fingerprint) String() string { return fmt.Sprintf("%d:%016x", f.bytes, f.sum) }

func parseFingerprint(s string) (f fingerprint, ok bool) {
	n, sum, _ := strings.Cut(s, ":")
	f.bytes, _ = strconv.ParseInt(n, 10, 64)
	f.sum, _ = strconv.ParseUint(sum, 16, 64)
	return f, f.bytes > 0 && f.String() == s
}

// identity is the parsed form of batch.Position.Identity. It identifies the bytes before a position, and records how
// they were read. README.md describes its text.
type identity struct {
	at fingerprint // zero for a position that is known by its offset alone
	dialect
	quotes []int64     // ascending starts of the CSV records with an unclosed quote; see cutOpen
	head   fingerprint // of the first records of a rotated log; zero for other files
	job    jobFacts
	more   bool // at least a part of a record was known to follow the position
	isEnd  bool // no record of an object follows the position
}

func (id identity) String() string {
	var b strings.Builder
	if id.at.bytes > 0 {
		b.WriteString(id.at.String())
	}
	add := func(set bool, format string, args ...any) {
		if set {
			b.WriteByte(';')
			fmt.Fprintf(&b, format, args...)
		}
	}
	add(id.syntax != plain, "%s", id.syntax)
	add(id.encoding != "", "encoding=%s", id.encoding)
	add(id.cr, "cr")
	add(id.csv.Separator != 0, "separator=%d", id.csv.Separator)
	add(id.csv.Decimal != 0, "decimal=%d", id.csv.Decimal)
	add(id.csv.Trim, "trim")
	add(id.skip > 0, "skip=%d", id.skip)
	add(id.blanks, "blanks")
	add(id.refusesNullRows, "nullrows")
	add(id.csv.Quotes != csvscan.StrictQuotes, "quotes=%s", id.csv.Quotes)
	add(id.csv.Backslash, "backslash")
	add(id.columns != "", "columns=%s", id.columns)
	add(id.headerless && id.columns != "", "headerless")
	add(id.revision > 0, "revision=%d", id.revision)
	add(id.version != "", "version=%s", url.QueryEscape(id.version))
	add(id.upgraded > 0, "upgraded=%d", id.upgraded)
	for _, at := range id.quotes {
		add(true, "quote=%d", at)
	}
	add(id.head.bytes > 0, "head=%s", id.head)
	add(id.job.isMarked, "job")
	add(id.job.replaces, "replaces")
	add(id.more, "more")
	add(id.isEnd, "end")
	return b.String()
}

// parseIdentity accepts exactly the texts that String returns.
func parseIdentity(s string) (identity, error) {
	var id identity
	items := strings.Split(s, ";")
	id.at, _ = parseFingerprint(items[0])
	for _, item := range items[1:] {
		key, value, _ := strings.Cut(item, "=")
		n, _ := strconv.ParseInt(value, 10, 64)
		switch key {
		case string(csvRows), string(jsonLines), string(jsonArray), string(jsonValues):
			id.syntax = syntax(key)
		case "encoding":
			id.encoding = value
		case "cr":
			id.cr = true
		case "separator":
			id.csv.Separator = byte(n)
		case "decimal":
			id.csv.Decimal = byte(n)
		case "trim":
			id.csv.Trim = true
		case "skip":
			id.skip = int(n)
		case "blanks":
			id.blanks = true
		case "nullrows":
			id.refusesNullRows = true
		case "quotes":
			id.csv.Quotes, _ = csvscan.QuotesNamed(value)
		case "backslash":
			id.csv.Backslash = true
		case "columns":
			id.columns = joinColumns(splitColumns(value))
		case "headerless":
			id.headerless = true
		case "revision":
			id.revision = int(n)
		case "version":
			id.version, _ = url.QueryUnescape(value) // the comparison below finds an error
		case "upgraded":
			id.upgraded = n
		case "quote":
			id.quotes = append(id.quotes, n)
		case "head":
			id.head, _ = parseFingerprint(value)
		case "job":
			id.job.isMarked = true
		case "replaces":
			id.job.replaces = true
		case "more":
			id.more = true
		case "end":
			id.isEnd = true
		}
	}
	if _, known := encodingNamed(id.encoding); !known || id.String() != s {
		return identity{}, fmt.Errorf("%q is not the identity of a file", s)
	}
	return id, nil
}
