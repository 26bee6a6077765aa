package diag

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/base/secret"
	"github.com/tridentd/tridentd/internal/base/sorting"
)

// Problem is one error in a pipeline file.
type Problem struct {
	File         string
	Line, Column int // from 1; columns count characters; both are 0 for the whole file
	Msg          string
	Hint         string // a suggested fix; may be empty
	Source       string // the source line without its line ending, with secrets masked
}

func (p Problem) Error() string {
	var b strings.Builder
	p.write(&b)
	return strings.TrimSuffix(b.String(), "\n")
}

func (p *Problem) write(b *strings.Builder) {
	if p.Line == 0 {
		fmt.Fprintf(b, "%s: %s\n", p.File, p.Msg)
		if p.Hint != "" {
			fmt.Fprintf(b, "      %s\n", p.Hint)
		}
		return
	}
	source, column := excerpt(p.Source, p.Column)
	fmt.Fprintf(b, "%s:%d:%d: %s\n", p.File, p.Line, p.Column, safetext.Escape(p.Msg))
	fmt.Fprintf(b, "%5d | %s\n", p.Line, safetext.Escape(source))
	fmt.Fprintf(b, "      | %s^", indentTo(source, column))
	if p.Hint != "" {
		b.WriteString(" " + p.Hint)
	}
	b.WriteByte('\n')
}

// excerpt shortens a long line to the part around a column, and returns that column's position in it.
func excerpt(line string, column int) (string, int) {
	rs := []rune(line)
	if len(rs) <= maxQuoted {
		return line, column
	}
	from := min(max(column-maxQuoted/2, 0), len(rs)-maxQuoted)
	return "…" + string(rs[from:from+maxQuoted]) + "…", column - from + 1
}

// indentTo returns blanks as wide as the text before column, keeping its tabs so that the caret lines up.
func indentTo(line string, column int) string {
	var b strings.Builder
	for i := 1; i < column; i++ {
		r, n := utf8.DecodeRuneInString(line)
		line = line[n:]
		if r == '\t' {
			b.WriteByte('\t')
		} else {
			b.WriteByte(' ')
		}
	}
	return b.String()
}

// Problems lists all errors in one file, ordered by position.
type Problems []Problem

func (ps Problems) Error() string { return Report(ps, "nothing was started") }

// Report formats the problems, followed by a summary with their number and the given outcome.
func Report(ps Problems, outcome string) string {
	var b strings.Builder
	for i := range ps {
		ps[i].write(&b)
	}
	if len(ps) == 1 {
		b.WriteString("1 error, " + outcome)
	} else {
		fmt.Fprintf(&b, "%d errors, %s", len(ps), outcome)
	}
	return b.String()
}

// Unwrap lets errors.As find single problems.
func (ps Problems) Unwrap() []error {
	errs := make([]error, len(ps))
	for i := range ps {
		errs[i] = ps[i]
	}
	return errs
}

// Pos is a place in the file; the zero value is the file as a whole.
type Pos struct{ Line, Column int }

const (
	// maxProblems is how many problems of one file are reported.
	maxProblems = 100
	// maxQuoted is how many characters of a line are printed.
	maxQuoted = 400
)

// Dialect adapts problems to the language of a file. Its functions work on lines, because the file may not parse.
type Dialect struct {
	// Redact returns line n with its secrets masked, and the parts of those that a message could quote.
	Redact func(r *Reporter, n int) (line string, secrets []string)
	// Language selects the spelling of phrases.
	Language phrase.Language
	// Diagnose, if set, is called for a file that has problems, and may report their likely cause.
	Diagnose func(r *Reporter)
	// Large is for a language in which a file may hold the whole schema of a database.
	Large bool
}

// Reporter collects the problems of one file.
type Reporter struct {
	File     string
	Text     string         // in UTF-8, with line feeds
	Lines    []string       // Text, split into lines
	Speller  phrase.Speller // for the language of the file
	dialect  Dialect
	problems Problems
	added    int // the number of problems added, including repeated ones
}

// MessageAndHint returns the message of an error, and its remedy if it has one.
func MessageAndHint(err error) (msg, hint string) {
	if e, ok := errors.AsType[*batch.Error](err); ok && e.Err != nil {
		return e.Err.Error(), e.Remedy
	}
	return err.Error(), ""
}

// Line returns line n as it is in the file; "" if there is no such line.
func (r *Reporter) Line(n int) string {
	if n < 1 || n > len(r.Lines) {
		return ""
	}
	return r.Lines[n-1]
}

// RestOfLine returns the text from a position to the end of its line.
func (r *Reporter) RestOfLine(at Pos) string {
	rs := []rune(r.Line(at.Line))
	if at.Column-1 >= len(rs) {
		return ""
	}
	return string(rs[at.Column-1:])
}

// Problem returns a problem that shows no secret.
func (r *Reporter) Problem(at Pos, hint, msg string) Problem {
	source, secrets := r.dialect.Redact(r, at.Line)
	msg, hint = secret.MaskPasswords(secret.Remove(msg, secrets)), secret.Remove(hint, secrets)
	return Problem{File: r.File, Line: at.Line, Column: at.Column, Msg: msg, Hint: hint, Source: source}
}

// Add records a problem. The same message at the same position, as of a step that two streams share, counts once.
// The arguments may be phrases.
func (r *Reporter) Add(at Pos, hint, format string, args ...any) {
	r.added++
	if len(r.problems) >= maxProblems || len(r.problems) > 0 && r.added > 10*maxProblems {
		return
	}
	if p := r.Problem(at, hint, r.Speller.Sprintf(format, args...)); !slices.Contains(r.problems, p) {
		r.problems = append(r.problems, p)
	}
}

// Advise is like Add, with a hint that is a phrase.
func (r *Reporter) Advise(at Pos, hint phrase.Phrase, format string, args ...any) {
	r.Add(at, hint.Spell(r.Speller), format, args...)
}

// Failed reports whether the file has a problem so far.
func (r *Reporter) Failed() bool { return len(r.problems) > 0 }

// Err returns the file's Problems in the order of their positions, or nil if it has none.
func (r *Reporter) Err() error {
	if !r.Failed() {
		return nil
	}
	if r.dialect.Diagnose != nil {
		r.dialect.Diagnose(r)
	}
	sorting.Stable(r.problems, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
	return r.problems
}

// Nearest returns a hint that suggests the candidate which name may be a misspelling of; "" if there is none.
func Nearest(name string, candidates []string) string {
	if near, ok := names.Nearest(name, candidates); ok {
		return "did you mean " + near + "?"
	}
	return ""
}
