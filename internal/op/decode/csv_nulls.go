package decode

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/csvscan"
	"github.com/tridentd/tridentd/internal/plan"
)

// csvNulls decides which cells of CSV records are null.
type csvNulls struct {
	rule     catalog.NullRule
	texts    []string // the texts that stand for null
	unquoted bool     // the texts stand for null only without quotes

	record  []byte
	dialect csvscan.Dialect
	quoted  []bool // for each cell of the record; empty until it is needed

	// Whether the file has had an empty text without quotes, and one with them. Only a warning depends on these.
	file                  batch.Partition
	seenBare, seenInQuote bool
}

func newCSVNulls(f *catalog.Format) csvNulls {
	n := csvNulls{rule: f.NullRule, texts: f.Nulls}
	n.unquoted = n.rule == catalog.NullsUnquoted || n.rule == catalog.NullsByColumn
	if n.unquoted && len(n.texts) == 0 {
		n.texts = []string{""}
	}
	return n
}

// begin announces a record that has been split.
func (n *csvNulls) begin(record []byte, dialect csvscan.Dialect) {
	n.record = record
	n.dialect = dialect
	n.quoted = n.quoted[:0]
}

// isNull reports whether a cell of the record, which has the given text, is null.
func (n *csvNulls) isNull(cell int, text []byte) bool {
	return len(n.texts) > 0 && slices.Contains(n.texts, vec.Text(text)) && (!n.unquoted || !n.isQuoted(cell))
}

// keepsEmptyText reports whether an empty cell is the empty text in a field, because the field cannot be null.
func (n *csvNulls) keepsEmptyText(f *catalog.Target) bool {
	return n.rule == catalog.NullsByColumn && f.SQL != nil && f.SQL.NotNull
}

func (n *csvNulls) isQuoted(cell int) bool {
	if len(n.quoted) == 0 {
		if bytes.IndexByte(n.record, '"') < 0 {
			return false
		}
		n.quoted = n.dialect.Quoted(n.record, n.quoted)
	}
	return n.quoted[cell]
}

// noteEmpty is called for a cell that is read as the empty text. It warns of a file that writes such cells both with and
// without quotes, unless the pipeline says which cells are null.
func (n *csvNulls) noteEmpty(cell int, tc *plan.TaskContext) {
	if n.rule != catalog.NullsUnstated {
		return
	}
	if n.file != tc.Partition {
		n.file = tc.Partition
		n.seenBare = false
		n.seenInQuote = false
	}
	if n.isQuoted(cell) {
		n.seenInQuote = true
	} else {
		n.seenBare = true
	}
	if n.seenBare && n.seenInQuote {
		n.seenBare, n.seenInQuote = false, false
		tc.Warn(n.warning(tc.Speller))
	}
}

func (n *csvNulls) warning(s phrase.Speller) plan.Warning {
	return plan.Warning{
		Subject: "source " + n.file.Source + ", empty cells",
		Text:    n.file.Topic + ` has both empty cells and "", as PostgreSQL writes null and the empty text; both are read as the empty text`,
		Remedy: s.Sprintf(
			"%s to read only the empty cells as null, or %s to read both as null, or %s to keep both as the empty text",
			phrase.Set(phrase.Option("decode.csv.nulls", "unquoted").InSQL("nulls")),
			phrase.Option("null_values", "").List().Where("there"),
			phrase.Option("nulls", "listed")),
	}
}
