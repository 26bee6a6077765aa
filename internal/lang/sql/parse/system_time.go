package parse

import (
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"
	"github.com/sqlc-dev/oliphant/parser"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// PostgreSQL's grammar lacks FOR SYSTEM_TIME AS OF. The clause is replaced by spaces, so all offsets stay the same. After
// parsing, it returns to the tree as a TABLESAMPLE without a method, which no text can produce.

// SystemTime is a table with the clause FOR SYSTEM_TIME AS OF.
type SystemTime struct {
	Table *ast.Node // an ast.RangeVar
	Time  *ast.Node // an ast.ColumnRef; nil for proctime()
	At    int       // the offset of FOR
}

// AsSystemTime returns the clause of an item in FROM, or nil if it has none.
func AsSystemTime(n *ast.Node) *SystemTime {
	sample := n.GetRangeTableSample()
	if sample == nil || sample.Method != nil {
		return nil
	}
	return &SystemTime{Table: sample.Relation, Time: sample.Repeatable, At: int(sample.Location)}
}

// SystemTimeHint shows where the clause belongs.
const SystemTimeHint = "write FROM orders o JOIN customers FOR SYSTEM_TIME AS OF proctime() c ON …, or AS OF o.at"

var systemTimeWords = []string{"for", "system_time", "as", "of"}

// withoutSystemTimes removes the clauses from a statement. They do not have their Table yet.
func (s statement) withoutSystemTimes() (_ statement, clauses []SystemTime, _ *Error) {
	var text []byte
	for i := 1; i < len(s.tokens); i++ {
		if !s.hasAt(i, systemTimeWords) {
			continue
		}
		clause, end, err := s.systemTime(i)
		if err != nil {
			return s, nil, err
		}
		if text == nil {
			text = []byte(s.text)
			s.tokens = slices.Clone(s.tokens)
		}
		copy(text[clause.At:], strings.Repeat(" ", s.tokens[end-1].end-clause.At))
		s.tokens = slices.Delete(s.tokens, i, end)
		clauses = append(clauses, clause)
	}
	if text != nil {
		s.text = string(text)
	}
	return s, clauses, nil
}

// systemTime reads the clause that begins at token i. end is the index of the token after it.
func (s statement) systemTime(i int) (clause SystemTime, end int, _ *Error) {
	clause.At = s.tokens[i].start
	first := i + len(systemTimeWords)
	end = first + 3
	isValid := s.hasAt(first, []string{"proctime", "(", ")"})
	if !isValid {
		end = s.afterName(first)
		clause.Time = s.columnRef(first, end)
		isValid = clause.Time != nil
	}
	continues := end < len(s.tokens) && strings.ContainsAny(s.tokens[end].word[:1], "(+-:['")
	if !isValid || continues {
		return clause, 0, &Error{
			Code: pgerror.SyntaxError, Offset: s.tokens[min(first, len(s.tokens)-1)].start,
			Msg: "FOR SYSTEM_TIME AS OF takes proctime() or a column", Hint: SystemTimeHint,
		}
	}
	return clause, end, nil
}

// afterName returns the index of the token after the qualified name that begins at token i.
func (s statement) afterName(i int) int {
	for s.hasAt(i+1, []string{"."}) {
		i += 2
	}
	return min(i+1, len(s.tokens))
}

// columnRef parses a range of tokens. It returns nil unless they name a column.
func (s statement) columnRef(first, end int) *ast.Node {
	if first >= end {
		return nil
	}
	name := statement{s.text, s.tokens[first:end]}
	tree, err := parser.ParseToTree("SELECT WHERE " + name.source())
	if err != nil {
		return nil
	}
	n := tree.Stmts[0].Stmt.GetSelectStmt().GetWhereClause()
	if n.GetColumnRef() == nil {
		return nil
	}
	n.GetColumnRef().Location = int32(name.start())
	return n
}

// attachSystemTimes adds each clause to the table that precedes it in the tree of the statement.
func (s statement) attachSystemTimes(tree *ast.Node, clauses []SystemTime) *Error {
	if clauses == nil {
		return nil
	}
	tables := map[int]*ast.Node{} // by the index of the token after the name, and of that after the alias
	Walk(tree, func(n *ast.Node) bool {
		if table := n.GetRangeVar(); table != nil {
			next := s.afterName(s.tokenFrom(int(table.Location)))
			tables[next] = n
			if s.hasAt(next, []string{"as"}) {
				next++
			}
			if table.Alias != nil {
				tables[next+1] = n
			}
		}
		return true
	})
	for _, clause := range clauses {
		n := tables[s.tokenFrom(clause.At)]
		if n.GetRangeVar() == nil {
			return &Error{
				Code: pgerror.SyntaxError, Offset: clause.At,
				Msg: "FOR SYSTEM_TIME must follow the name of a table or a view", Hint: SystemTimeHint,
			}
		}
		n.Node = &ast.Node_RangeTableSample{RangeTableSample: &ast.RangeTableSample{
			Relation: &ast.Node{Node: n.Node}, Repeatable: clause.Time, Location: int32(clause.At),
		}}
	}
	return nil
}

// tokenFrom returns the index of the first token that starts at or after an offset.
func (s statement) tokenFrom(offset int) int {
	i, _ := slices.BinarySearchFunc(s.tokens, offset, func(t token, offset int) int { return t.start - offset })
	return i
}
