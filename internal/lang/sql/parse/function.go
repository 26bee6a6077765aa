package parse

import (
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// This file reads the bodies of functions. The locations in the results are offsets in the file. They are slightly early
// after an escape or a doubled quote in the body's string.

// SQLBody parses the body of a function in SQL. as is the offset of the AS before it.
func (f *File) SQLBody(body string, as int) (all []*ast.Node, _ *Error) {
	return parseAt(body, f.bodyStart(as))
}

// PLpgSQLBody parses a body that consists of BEGIN, RETURN and END. It returns the result as a SELECT.
func (f *File) PLpgSQLBody(body string, as int) ([]*ast.Node, *Error) {
	base := f.bodyStart(as)
	tokens, err := scan(body)
	if err != nil {
		e := convert(err, body, 0)
		e.Offset += base
		return nil, e
	}
	if len(tokens) > 0 && tokens[0].word == "declare" { // with no variables after it, if BEGIN follows
		tokens = tokens[1:]
	}
	s := statement{body, tokens}
	end := slices.IndexFunc(tokens, func(t token) bool { return t.word == ";" })
	isLast := end > 2 && s.hasAt(end, []string{";", "end"}) && len(tokens) <= end+3
	if !s.hasAt(0, []string{"begin", "return"}) || !isLast {
		return nil, &Error{
			Code: pgerror.FeatureNotSupported, Offset: base,
			Msg:  "PL/pgSQL is supported only as BEGIN RETURN expression; END",
			Hint: "write the body as one expression or query, with CASE for IF, or register a Go function of this name",
		}
	}
	if tokens[2].word == "query" && (beginsQuery(tokens[3].word) || tokens[3].word == "(") {
		return parseAt(body[tokens[2].end:tokens[end].start], base+tokens[2].end)
	}
	return parseAt("SELECT"+body[tokens[1].end:tokens[end].start], base+tokens[1].start) // it is as long as RETURN
}

// bodyStart returns the offset after the first opening quote from an offset on.
func (f *File) bodyStart(from int) int {
	start := from + strings.IndexAny(f.Text[from:], "'$") + 1
	if f.Text[start-1] == '$' {
		start += strings.IndexByte(f.Text[start:], '$') + 1
	}
	return start
}

// parseAt parses a text that begins at an offset of its file.
func parseAt(text string, base int) (all []*ast.Node, _ *Error) {
	parsed, errs := parse("", text, false)
	if len(errs) > 0 {
		errs[0].Offset += base
		return nil, errs[0]
	}
	for _, raw := range parsed.Statements {
		relocate(raw, base, 0) // parse has checked the depth
		all = append(all, raw.Stmt)
	}
	return all, nil
}
