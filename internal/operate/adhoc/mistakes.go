package adhoc

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/compile/scalar"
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

// Mistake returns what is wrong at one of the Positions.
func (m *mistakeList) Mistake(i int) string { return m.all[i].Msg }

// mistakes returns the error for the mistakes of a statement, of which there is at least one.
func (c *Catalog) mistakes(file *parse.File, all []*parse.Error) error {
	const maxMistakes = 5
	var causes, hints []string
	all = all[:min(len(all), maxMistakes)]
	for _, m := range all {
		if e, ok := errors.AsType[sqlquery.RelationError](m.Cause); ok {
			if err := c.answers.CheckPending(e.Name); err != nil {
				return err
			}
		}
		c.explain(m)
		line, column := file.Position(m.Offset)
		causes = append(causes, fmt.Sprintf("line %d, column %d: %s", line, column, m.Msg))
		if m.Hint != "" && !slices.Contains(hints, m.Hint) {
			hints = append(hints, m.Hint)
		}
	}
	if len(hints) == 0 && slices.ContainsFunc(all, c.missesFieldOfStream) {
		hints = []string{"a stream that a sink or another stream reads has only its key and the fields that those read"}
	}
	return execute.Invalid(&mistakeList{strings.Join(causes, "; "), file, all}, strings.Join(hints, "; "))
}

// missesFieldOfStream reports whether a mistake is an unknown column in a query that reads a stream.
func (c *Catalog) missesFieldOfStream(m *parse.Error) bool {
	e, ok := errors.AsType[*sqlquery.ColumnError](m.Cause)
	return ok && slices.ContainsFunc(e.InScope, func(name string) bool {
		t := c.byName[name]
		return t != nil && t.Stored != nil && t.Stored.Stream != nil
	})
}

// explain adapts a mistake to what the pipeline declares.
func (c *Catalog) explain(m *parse.Error) {
	if e, ok := errors.AsType[sqlquery.RelationError](m.Cause); ok {
		if r := c.outline.Relation(e.Name); r != nil && r.Unreadable != "" {
			m.Msg, m.Hint = r.Name+" "+r.Unreadable, r.Remedy
			return
		}
	}
	m.Hint = c.hintFor(m)
}

// hintFor replaces the binder's hints that only suit a pipeline file.
func (c *Catalog) hintFor(m *parse.Error) string {
	if errors.Is(m.Cause, sqlquery.ErrNotFilled) {
		return remedy.FillChanged.Spell(c.speller)
	}
	e, unreadable := errors.AsType[sqlquery.UnreadableError](m.Cause)
	private := unreadable && e.Relation.Unreadable == isPrivate
	if !private && !errors.Is(m.Cause, sqlquery.ErrNoRelation) {
		return m.Hint
	}
	var names []string
	for _, t := range c.Tables {
		declared := t.Stored == nil || t.Stored.SQL != nil
		if t.Unreadable != "" || t.IsPart || !declared && strings.ContainsRune(t.Name, '.') {
			continue
		}
		if r := c.outline.Relation(t.Name); r != nil && r.Unreadable != "" {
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

// blameView gives the error of an expression that belongs to a plain view the code of a failing view. The reader cannot
// correct it by changing the query. It returns any other error as it is.
func (c *Catalog) blameView(err error) error {
	e, coded := errors.AsType[*batch.Error](err)
	in, inView := errors.AsType[scalar.ViewError](err)
	if !coded || !inView || c.outline == nil {
		return err
	}
	r := c.outline.Relation(in.View)
	return batch.NewError(batch.Permanent, batch.CodeViewFailed, r.Label(), e.Err,
		fmt.Sprintf("correct or delete the row, or change the view in line %d of %s", r.Line, c.outline.File))
}
