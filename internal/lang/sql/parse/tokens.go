package parse

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"
	"github.com/sqlc-dev/oliphant/parser"
	"google.golang.org/protobuf/proto"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/relname"
)

const (
	// MaxSize is the length of the longest text that Parse takes, in bytes.
	MaxSize = 1 << 20

	maxTokens    = 100_000 // the most tokens in a statement
	maxNesting   = 100     // the deepest nesting of parentheses, brackets and CASE
	maxTreeDepth = 1000    // the greatest depth of the syntax tree, in which a chain of operators nests too
	maxWork      = 1 << 21 // how many tokens the parser may have to read for a text, counting those that it reads again
)

type token struct {
	start, end int
	word       string // the text in lower case, with its quotes if it has any
}

// statement is the tokens between two semicolons, without comments. There is at least one.
type statement struct {
	text   string // the text of the whole file
	tokens []token
}

func (s statement) start() int     { return s.tokens[0].start }
func (s statement) source() string { return s.text[s.start():s.tokens[len(s.tokens)-1].end] }

// split cuts a text into statements. If a token is invalid, it returns the statements that end before it.
func split(text string) (all []statement, invalid *Error) {
	tokens, err := scan(text)
	for err != nil {
		// The error can be inside a token, such as a bad escape in a string. Then the text before it fails again.
		e := convert(err, text, 0)
		if invalid == nil {
			invalid = e
		}
		text = text[:min(e.Offset, len(text)-1)]
		tokens, err = scan(text)
	}
	for len(tokens) > 0 {
		n := statementEnd(tokens)
		if n < 0 && invalid != nil {
			break
		}
		if n < 0 {
			n = len(tokens)
		}
		if n > 0 {
			all = append(all, statement{text, tokens[:n]})
		}
		tokens = tokens[min(n+1, len(tokens)):]
	}
	return all, invalid
}

func scan(text string) (all []token, err error) {
	encoded, err := parser.ScanToProtobuf(text)
	if err != nil {
		return nil, err
	}
	var result ast.ScanResult
	if err := proto.Unmarshal(encoded, &result); err != nil {
		return nil, err
	}
	all = slices.Grow(all, len(result.Tokens))
	for _, t := range result.Tokens {
		if t.Token != ast.Token_SQL_COMMENT && t.Token != ast.Token_C_COMMENT {
			start, end := int(t.Start), int(max(t.End, t.Start))
			all = append(all, token{start, end, strings.ToLower(text[start:end])})
		}
	}
	return all, nil
}

func beginsQuery(word string) bool {
	return word == "select" || word == "with" || word == "values" || word == "table"
}

// closing returns the index of the parenthesis that closes the one at index open, or the number of tokens.
func (s statement) closing(open int) int {
	depth := 0
	for i := open; i < len(s.tokens); i++ {
		switch s.tokens[i].word {
		case "(":
			depth++
		case ")":
			depth--
			if depth == 0 {
				return i
			}
		}
	}
	return len(s.tokens)
}

// checkLimits refuses a statement that would take the parser too long, and subtracts its work from the budget.
//
// At each parenthesis in a run that leads to a query, the parser first tries a query and then an expression. What is
// inside a run of n may therefore be read n+1 times.
func (s statement) checkLimits(budget *int) *Error {
	if len(s.tokens) > maxTokens {
		return &Error{
			Code: pgerror.ProgramLimitExceeded, Offset: s.start(),
			Msg:  fmt.Sprintf("the statement has more than %d tokens", maxTokens),
			Hint: "split it into views, or read long lists of values from a table",
		}
	}
	const hint = "move inner queries into WITH or CREATE VIEW"
	readings := []int{1} // how often a token is read, for each open level
	work := 0
	run := 0
	for _, t := range s.tokens {
		top := len(readings) - 1
		switch {
		case t.word == "(" || t.word == "[" || t.word == "case":
			readings = append(readings, readings[top])
			if top == maxNesting {
				return &Error{
					Code: pgerror.StatementTooComplex, Offset: t.start,
					Msg: fmt.Sprintf("the statement is nested more than %d levels deep", maxNesting), Hint: hint,
				}
			}
		case (t.word == ")" || t.word == "]" || t.word == "end") && top > 0:
			readings = readings[:top]
		case beginsQuery(t.word):
			for i := 1; i <= run; i++ {
				readings[top-run+i] *= i + 1
			}
		}
		run++
		if t.word != "(" {
			run = 0
		}
		work += readings[len(readings)-1]
		if work > *budget {
			return &Error{
				Code: pgerror.StatementTooComplex, Offset: t.start,
				Msg: "the subqueries are nested too deeply", Hint: hint,
			}
		}
	}
	*budget -= work
	return nil
}

// IsReserved reports whether a word is a keyword that needs quotes in some of the places where a name can stand.
func IsReserved(word string) bool {
	return Keywords()[strings.ToLower(word)] > ast.KeywordKind_UNRESERVED_KEYWORD
}

var plainName = regexp.MustCompile(`^[a-z_][a-z0-9_]*$`)

// Identifier returns a name as a statement must have it, which is in quotes unless it is a plain word in lower case.
func Identifier(name string) string {
	if plainName.MatchString(name) && !IsReserved(name) {
		return name
	}
	return relname.Quote(name)
}
