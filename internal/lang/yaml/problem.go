package yaml

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/names"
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

func (ps Problems) Error() string {
	var b strings.Builder
	for i := range ps {
		ps[i].write(&b)
	}
	if len(ps) == 1 {
		b.WriteString("1 error, nothing was started")
	} else {
		fmt.Fprintf(&b, "%d errors, nothing was started", len(ps))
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

// pos is a place in the file; the zero value is the file as a whole.
type pos struct{ line, column int }

const (
	// maxProblems is how many problems of one file are reported.
	maxProblems = 100
	// maxQuoted is how many characters of a line are printed.
	maxQuoted = 400
)

// dialect adapts problems to the language of a file. Its functions work on lines, because the file may not parse.
type dialect struct {
	// redact returns line n with its secrets masked, and the parts of those that a message could quote.
	redact func(r *reporter, n int) (line string, secrets []string)
	// reword, if set, translates a message and its hint into the terms of the language.
	reword func(msg, hint string) (string, string)
	// diagnose, if set, is called for a file that has problems, and may report their likely cause.
	diagnose func(r *reporter)
}

// reporter collects the problems of one file.
type reporter struct {
	file    string
	text    string   // in UTF-8, with line feeds
	lines   []string // of text
	dialect dialect
	list    Problems
	added   int // problems, including repeated ones
}

// saying returns the message of an error, and its remedy if it has one.
func saying(err error) (msg, hint string) {
	if e, ok := errors.AsType[*batch.Error](err); ok && e.Err != nil {
		return e.Err.Error(), e.Remedy
	}
	return err.Error(), ""
}

// line returns line n as it is in the file; "" if there is no such line.
func (r *reporter) line(n int) string {
	if n < 1 || n > len(r.lines) {
		return ""
	}
	return r.lines[n-1]
}

// restOfLine returns the text from a position to the end of its line.
func (r *reporter) restOfLine(at pos) string {
	rs := []rune(r.line(at.line))
	if at.column-1 >= len(rs) {
		return ""
	}
	return string(rs[at.column-1:])
}

// problem returns a problem that shows no secret.
func (r *reporter) problem(at pos, hint, msg string) Problem {
	source, secrets := r.dialect.redact(r, at.line)
	if r.dialect.reword != nil {
		msg, hint = r.dialect.reword(msg, hint)
	}
	msg, hint = secret.MaskPasswords(secret.Remove(msg, secrets)), secret.Remove(hint, secrets)
	return Problem{File: r.file, Line: at.line, Column: at.column, Msg: msg, Hint: hint, Source: source}
}

// add records a problem. The same message at the same position, as of a step that two streams share, counts once.
func (r *reporter) add(at pos, hint, format string, args ...any) {
	if r.added++; len(r.list) >= maxProblems || len(r.list) > 0 && r.added > 10*maxProblems {
		return
	}
	if p := r.problem(at, hint, fmt.Sprintf(format, args...)); !slices.Contains(r.list, p) {
		r.list = append(r.list, p)
	}
}

// failed reports whether the file has a problem so far.
func (r *reporter) failed() bool { return len(r.list) > 0 }

// err returns the file's Problems in the order of their positions, or nil if it has none.
func (r *reporter) err() error {
	if !r.failed() {
		return nil
	}
	if r.dialect.diagnose != nil {
		r.dialect.diagnose(r)
	}
	sorting.Stable(r.list, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
	return r.list
}

// nearest returns a hint that suggests the candidate which name may be a misspelling of; "" if there is none.
func nearest(name string, candidates []string) string {
	if near, ok := names.Nearest(name, candidates); ok {
		return "did you mean " + near + "?"
	}
	return ""
}
