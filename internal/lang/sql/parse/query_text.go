package parse

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"github.com/sqlc-dev/oliphant/ast"
)

// QueryAfter returns the text of the query that defines the view or the sink whose name is at an offset. It leaves out
// the options of a CREATE statement. An INSERT has none, and is returned whole.
func (f *File) QueryAfter(name int) string {
	i := slices.IndexFunc(f.Statements, func(s *ast.RawStmt) bool { return name < int(s.StmtLocation+s.StmtLen) })
	if i < 0 {
		return ""
	}
	s := f.Statements[i]
	start, end := int(s.StmtLocation), int(s.StmtLocation+s.StmtLen)
	if s.Stmt.GetInsertStmt() != nil {
		return f.Text[start:end]
	}
	text := f.Text[name:end]
	tokens, err := scan(text)
	if err != nil { // the statement has a command of psql within it
		return ""
	}
	query := afterWord(tokens, "as")
	if next := afterWord(query, "create"); next != nil { // CREATE SCHEMA can hold several statements
		query = query[:len(query)-len(next)-1]
	}
	if len(query) == 0 {
		return ""
	}
	return statement{text, withoutFinalClause(query)}.source()
}

// finalClauses can follow the query of a view.
var finalClauses = [][]string{
	{"with", "data"},
	{"with", "no", "data"},
	{"with", "check", "option"},
	{"with", "local", "check", "option"},
	{"with", "cascaded", "check", "option"},
}

func withoutFinalClause(query []token) []token {
	for _, words := range finalClauses {
		end := len(query) - len(words)
		if end > 0 && slices.EqualFunc(query[end:], words, func(t token, word string) bool { return t.word == word }) {
			return query[:end]
		}
	}
	return query
}

// afterWord returns the tokens that follow the first occurrence of a word outside parentheses, or nil.
func afterWord(tokens []token, word string) []token {
	for i := 0; i < len(tokens); i++ {
		switch tokens[i].word {
		case word:
			return tokens[i+1:]
		case "(":
			i = statement{tokens: tokens}.closing(i)
		}
	}
	return nil
}

// WithoutComments returns a valid query without its comments. A token that begins a line keeps its indentation.
func WithoutComments(query string) string {
	tokens, err := scan(query)
	if err != nil {
		return query
	}
	var out strings.Builder
	end := 0
	for _, t := range tokens {
		gap := query[end:t.start]
		if strings.TrimSpace(gap) != "" {
			gap = cmp.Or(gap[len(strings.TrimRightFunc(gap, unicode.IsSpace)):], " ")
		}
		out.WriteString(gap)
		out.WriteString(query[t.start:t.end])
		end = t.end
	}
	return out.String()
}
