// Package parse reads SQL with PostgreSQL's grammar. It is the only package that calls the parser; the rest of the front
// end sees just the syntax tree.
//
// The parser backtracks and recurses, so a statement's size and nesting are checked on its tokens first. Each statement
// is parsed separately, which finds a syntax error in every one.
package parse

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/sqlc-dev/oliphant/ast"
	"github.com/sqlc-dev/oliphant/parser"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/diag"
)

// Error is a mistake at a byte offset of File.Text.
type Error = scalar.Error

// File is a parsed text.
type File struct {
	Name string
	// Text has no byte order mark, and its lines end in LF, except after Verbatim. The locations in Statements are byte
	// offsets into it.
	Text       string
	Statements []*ast.RawStmt
	Commands   int // how many commands of psql Script has skipped
	// Origin is nil, unless Text is put together from other texts. It then implements Position.
	Origin func(offset int) (line, column int)

	lineEnds []int // the offsets of the line feeds
	tokens   int
}

// Size estimates the memory of the text and its syntax tree, in bytes.
func (f *File) Size() int64 { return int64(sizeOf(f.Text, f.tokens, len(f.lineEnds))) }

func sizeOf(text string, tokens, lines int) int {
	const perToken, perLine = 200, 8
	return 2*len(text) + perToken*tokens + perLine*lines
}

// ExpectedSize estimates File.Size without parsing. It takes each word, sign, quoted text and comment for a token.
func ExpectedSize(text string) int {
	tokens := 0
	for rest := strings.TrimSpace(text); rest != ""; rest = strings.TrimSpace(afterToken(rest)) {
		tokens++
	}
	return sizeOf(text, tokens, strings.Count(text, "\n"))
}

// afterToken returns a text without what ExpectedSize takes for its first token.
func afterToken(text string) string {
	for _, ends := range [][2]string{{"'", "'"}, {`"`, `"`}, {"--", "\n"}, {"/*", "*/"}, {"$$", "$$"}} {
		if inside, ok := strings.CutPrefix(text, ends[0]); ok {
			_, rest, _ := strings.Cut(inside, ends[1])
			return rest
		}
	}
	rest := strings.TrimLeftFunc(text, func(r rune) bool { return r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r) })
	if len(rest) == len(text) {
		return text[1:]
	}
	return rest
}

// Parse returns the statements of a text that are valid, and one error for each of the others. The File is never nil.
func Parse(name string, text []byte) (*File, []*Error) { return parse(name, normalized(text), false) }

// Script is Parse for a text that may come from pg_dump. It skips the commands of psql, and the rows after a COPY.
func Script(name string, text []byte) (*File, []*Error) { return parse(name, normalized(text), true) }

// Verbatim is Parse for the query of a client. It keeps CR LF, which may be part of a string that a driver has quoted.
func Verbatim(name, text string) (*File, []*Error) { return parse(name, text, false) }

// normalized returns the decoded text of a file, with lines that end in LF.
func normalized(text []byte) string {
	if len(text) > diag.MaxLargeFileBytes { // parse refuses it
		return string(text[:diag.MaxLargeFileBytes+1])
	}
	return strings.ReplaceAll(safetext.Decode(text), "\r\n", "\n")
}

func parse(name, text string, forPsql bool) (*File, []*Error) {
	limit := MaxSize
	if forPsql {
		limit = diag.MaxLargeFileBytes
	}
	if len(text) > limit {
		return &File{Name: name}, []*Error{{
			Code: pgerror.ProgramLimitExceeded,
			Msg:  fmt.Sprintf("the SQL text is longer than %d KiB", limit>>10), Hint: "shorten it",
		}}
	}
	f := &File{Name: name, Text: text}
	for i := range len(f.Text) {
		if f.Text[i] == '\n' {
			f.lineEnds = append(f.lineEnds, i)
		}
	}
	if err := checkEncoding(f.Text); err != nil {
		return f, []*Error{err}
	}
	sql := f.Text
	if forPsql {
		sql, f.Commands = withoutPsql(sql)
	}
	statements, unfinished := split(sql)
	var errs []*Error
	budget := maxWork
	for _, s := range statements {
		f.tokens += len(s.tokens)
		if tree, err := s.parse(&budget); err != nil {
			errs = append(errs, err)
		} else {
			f.Statements = append(f.Statements, tree...)
		}
	}
	if unfinished != nil {
		errs = append(errs, unfinished)
	}
	return f, errs
}

// Position returns the line and the column of an offset, both from 1. Columns count characters.
func (f *File) Position(offset int) (line, column int) {
	if f.Origin != nil {
		return f.Origin(offset)
	}
	before := f.Text[:min(max(offset, 0), len(f.Text))]
	line, _ = slices.BinarySearch(f.lineEnds, len(before))
	return line + 1, utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:]) + 1
}

func checkEncoding(text string) *Error {
	for i, r := range text {
		if r == 0 || r == utf8.RuneError && !strings.HasPrefix(text[i:], "\ufffd") {
			return &Error{
				Code: pgerror.CharacterNotInRepertoire, Offset: i,
				Msg: "the SQL text is not valid UTF-8, or has a zero byte", Hint: "save the file as UTF-8",
			}
		}
	}
	return nil
}

// invisible refuses the characters that look like a space or like nothing, as in text that was copied from a web page.
// PostgreSQL takes them for letters of a name.
func (s statement) invisible() *Error {
	for _, t := range s.tokens {
		for i, r := range s.text[t.start:t.end] {
			if r == '\'' || r == '"' || r == '$' { // the rest is quoted
				break
			}
			if r >= utf8.RuneSelf && unicode.In(r, unicode.White_Space, unicode.Cf) {
				return &Error{
					Code: pgerror.SyntaxError, Offset: t.start + i,
					Msg:  fmt.Sprintf("SQL reads a non-breaking or invisible space (%U) as part of a name", r),
					Hint: "replace each with an ordinary space",
				}
			}
		}
	}
	return nil
}

func (s statement) parse(budget *int) ([]*ast.RawStmt, *Error) {
	if err := s.checkLimits(budget); err != nil {
		return nil, err
	}
	if err := cmp.Or(s.invisible(), s.foreignJoin()); err != nil {
		return nil, err
	}
	length := len(s.source())
	s, clauses, invalid := s.withoutSystemTimes()
	if invalid != nil {
		return nil, invalid
	}
	tree, err := parser.ParseToTree(s.respelled())
	if err != nil {
		return nil, s.explain(s.locate(err))
	}
	for _, raw := range tree.Stmts {
		if !relocate(raw, s.start(), len(s.tokens)/2) {
			return nil, &Error{
				Code: pgerror.StatementTooComplex, Offset: s.start(),
				Msg:  fmt.Sprintf("the statement is nested more than %d levels deep", maxTreeDepth),
				Hint: "split it into views, or use IN in place of a long chain of operators",
			}
		}
		if err := s.attachSystemTimes(raw.Stmt, clauses); err != nil {
			return nil, err
		}
		raw.StmtLocation, raw.StmtLen = int32(s.start()), int32(length)
	}
	return tree.Stmts, nil
}

// respelled returns the source with the synonym float for each double precision that may be a parameter without a name.
// The parser would take double for the name. All offsets stay the same.
func (s statement) respelled() string {
	if beginsQuery(s.tokens[0].word) {
		return s.source()
	}
	beforeParameter := []string{"(", ",", "in", "out", "inout", "variadic"}
	source := []byte(s.source())
	for i := 1; i+1 < len(s.tokens); i++ {
		first, second := s.tokens[i], s.tokens[i+1]
		if first.word == "double" && second.word == "precision" && slices.Contains(beforeParameter, s.tokens[i-1].word) {
			copy(source[first.start-s.start():], "float ")
			copy(source[second.start-s.start():], strings.Repeat(" ", len(second.word)))
		}
	}
	return string(source)
}

// locate converts the parser's error. The parser reports a mistake inside a subquery at the subquery's first word, so
// that subquery is parsed again by itself.
func (s statement) locate(err error) *Error {
	e := convert(err, s.source(), s.start())
	for i := 1; i < len(s.tokens); i++ {
		if s.tokens[i].start == e.Offset && s.tokens[i-1].word == "(" && beginsQuery(s.tokens[i].word) {
			inner := statement{s.text, s.tokens[i:s.closing(i-1)]}
			if _, err := parser.ParseToTree(inner.source()); err != nil {
				return inner.locate(err)
			}
		}
	}
	return e
}

// convert returns the Error for an error of the parser about source, which begins at offset base.
func convert(err error, source string, base int) *Error {
	e := &Error{
		Code: pgerror.SyntaxError, Offset: base,
		Msg: strings.Replace(err.Error(), "at end of input", "at the end of the query", 1),
	}
	if before, near, found := strings.Cut(e.Msg, ` at or near "`); found {
		near, _, _ = strings.Cut(strings.TrimSuffix(near, `"`), "\n")
		e.Msg = before + ` at "` + scalar.Cut(near) + `"`
	}
	if p, ok := errors.AsType[*parser.Error](err); ok {
		if strings.HasPrefix(p.Message, "frame ") { // the parser drops the codes of PostgreSQL's grammar
			e.Code = pgerror.WindowingError
		}
		for range p.Cursorpos - 1 { // which counts characters from 1
			_, size := utf8.DecodeRuneInString(source[e.Offset-base:])
			e.Offset += size
		}
	}
	return e
}
