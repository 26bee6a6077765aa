package adhoc

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/operate/adhoc/execute"
)

// mistakeList describes the first mistakes of a statement, and wraps the very first.
type mistakeList struct {
	text string
	file *parse.File
	all  []*parse.Error
}

func (m *mistakeList) Error() string { return m.text }
func (m *mistakeList) Unwrap() error { return m.all[0] }

// Positions yields the line and the column of each mistake, for the HTTP API.
func (m *mistakeList) Positions() iter.Seq2[int, int] {
	return func(yield func(line, column int) bool) {
		for _, mistake := range m.all {
			if !yield(m.file.Position(mistake.Offset)) {
				return
			}
		}
	}
}

// mistakes returns the error for the mistakes of a statement, of which there is at least one.
func (c *Catalog) mistakes(file *parse.File, all []*parse.Error) error {
	const maxMistakes = 5
	var causes, hints []string
	all = all[:min(len(all), maxMistakes)]
	for _, m := range all {
		line, column := file.Position(m.Offset)
		causes = append(causes, fmt.Sprintf("line %d, column %d: %s", line, column, m.Msg))
		m.Hint = c.hintFor(m)
		if m.Hint != "" && !slices.Contains(hints, m.Hint) {
			hints = append(hints, m.Hint)
		}
	}
	isNoColumn := func(m *parse.Error) bool { return errors.Is(m.Cause, sqlquery.ErrNoColumn) }
	if len(hints) == 0 && slices.ContainsFunc(all, isNoColumn) && c.namesStream(file.Text) {
		hints = []string{"a stream that a sink or another stream reads has only its key and the fields that those read"}
	}
	return execute.Invalid(&mistakeList{strings.Join(causes, "; "), file, all}, strings.Join(hints, "; "))
}

// namesStream reports whether the text of a query contains the name of a stream.
func (c *Catalog) namesStream(text string) bool {
	return slices.ContainsFunc(c.Tables, func(t *Table) bool {
		return t.Stored != nil && t.Stored.Stream != nil && strings.Contains(text, t.Name)
	})
}

// hintFor replaces the binder's hints that only suit a pipeline file.
func (c *Catalog) hintFor(m *parse.Error) string {
	e, unreadable := errors.AsType[sqlquery.UnreadableError](m.Cause)
	private := unreadable && e.Relation.Unreadable == isPrivate
	if !private && !errors.Is(m.Cause, sqlquery.ErrNoRelation) {
		return m.Hint
	}
	var names []string
	for _, t := range c.Tables {
		declared := t.Stored == nil || t.Stored.SQL != nil
		if t.Unreadable != "" || !declared && strings.ContainsRune(t.Name, '.') {
			continue
		}
		if declared {
			names = append(names, sqlquery.Spelling(t.Name))
		} else {
			names = append(names, parse.Identifier(t.Name))
		}
	}
	slices.Sort(names)
	return "a query can read " + strings.Join(names, ", ")
}
