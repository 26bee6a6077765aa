package parse

import (
	"reflect"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"
)

// redactor writes parts of a statement without what may hold secrets: its comments, and the strings that are not used.
type redactor struct {
	statement
	raw  *ast.RawStmt
	used []extent
}

// extent has the offsets of the first and the last token of a node, in its statement.
type extent struct{ first, last int }

func extentOf(n *ast.Node, raw *ast.RawStmt) extent {
	if n == raw.Stmt {
		return extent{0, int(raw.StmtLen)}
	}
	last := -1
	eachStruct(reflect.ValueOf(n), 0, func(v reflect.Value, _ int) bool {
		if located, ok := reflect.TypeAssert[interface{ GetLocation() int32 }](v); ok {
			last = max(last, int(located.GetLocation()))
		}
		return true
	})
	return extent{Location(n) - int(raw.StmtLocation), last - int(raw.StmtLocation)}
}

func (t token) isString() bool {
	return strings.HasSuffix(t.word, "'") || strings.HasPrefix(t.word, "$") && strings.HasSuffix(t.word, "$")
}

// between returns the text from one offset to another.
func (r *redactor) between(from, to int) string {
	var out strings.Builder
	for i, t := range r.tokens {
		if t.isString() && from <= t.start && t.start < to {
			out.WriteString(r.text[from:t.start])
			out.WriteString(r.stringAt(i))
			from = t.end
		}
	}
	out.WriteString(r.text[from:to])
	return WithoutComments(out.String())
}

// stringAt returns what replaces the string that is the token with an index.
func (r *redactor) stringAt(i int) string {
	t := r.tokens[i]
	written := r.text[t.start:t.end]
	if slices.ContainsFunc(r.used, func(e extent) bool { return e.first <= t.start && t.start <= e.last }) {
		return written
	}
	for _, n := range r.raw.Stmt.GetCreateFunctionStmt().GetOptions() {
		switch option := n.GetDefElem(); {
		case option.Defname != r.tokens[i-1].word:
		case option.Defname == "language":
			return written
		case option.Defname == "as":
			body := WithoutComments(option.Arg.GetList().Items[0].GetString_().GetSval())
			return "'" + strings.ReplaceAll(body, "'", "''") + "'"
		}
	}
	return "''"
}
