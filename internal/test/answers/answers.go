// Package answers compares results with those that a real PostgreSQL has given. The answers are kept in files beside the
// code that they test, so a test needs no server.
//
// A file testdata/NAME.answers holds questions, each followed by its answer:
//
//	# A comment.
//	7 / 2
//		int4: 3
//	SELECT k, count(*) FROM t
//	  GROUP BY k
//		k text | count int8
//		a | 2
//
// A question is an expression, or a query that begins with SELECT or WITH. Its further lines begin with a space, and
// the lines of its answer with a tab. Queries can read the tables that testdata/tables.sql creates.
//
// To add a question, write it without an answer, and have PostgreSQL 15 answer all questions of the package again:
//
//	go test -tags realsql ./internal/format/pgtext -run TestRecordedAnswers -record
//
// Without -record, that test checks that the files hold the server's answers. Never write an answer by hand.
package answers

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// TablesFile creates and fills the tables of a package's queries.
const TablesFile = "testdata/tables.sql"

// errorPrefix begins the answer to a question that fails.
func errorPrefix(err error) string { return "ERROR " + string(pgerror.CodeOf(err)) + ": " }

// Result is the result of a question. That of an expression has one column and one row.
type Result struct {
	Names []string
	Types []string    // as in pg_type, such as int4, or _int4 for an array; text also stands for varchar
	Rows  [][]*string // each value as a cast to text gives it, or nil for null
}

// Value returns the result of an expression.
func Value(typeName string, text *string) Result {
	return Result{Types: []string{typeName}, Rows: [][]*string{{text}}}
}

// Check compares what compute returns with each answer in the files that match a pattern. The order of rows does not
// count. Where PostgreSQL has failed, compute must return an error with the same SQLSTATE, in any wording.
func Check(t *testing.T, pattern string, compute func(question string) (Result, error)) {
	t.Helper()
	for _, path := range glob(t, pattern) {
		for _, e := range read(t, path) {
			if len(e.answer) == 0 {
				t.Errorf("%s:%d: the question has no recorded answer", path, e.line)
				continue
			}
			result, err := compute(e.question)
			if err != nil && strings.HasPrefix(e.answer[0], errorPrefix(err)) {
				continue
			}
			if got := e.format(result, err); !slices.Equal(got, e.answer) {
				t.Errorf("%s:%d: %s\ngot:\n%sPostgreSQL:\n%s", path, e.line, e.question, indent(got), indent(e.answer))
			}
		}
	}
}

// Questions returns the questions in the files that match a pattern.
func Questions(t *testing.T, pattern string) (all []string) {
	t.Helper()
	for _, path := range glob(t, pattern) {
		for _, e := range read(t, path) {
			all = append(all, e.question)
		}
	}
	return all
}

// entry is a question in a file.
type entry struct {
	comments string // the comments and blank lines before it
	line     int
	question string
	answer   []string
}

func (e *entry) isQuery() bool {
	return strings.HasPrefix(e.question, "SELECT") || strings.HasPrefix(e.question, "WITH")
}

// format returns the lines of an answer.
func (e *entry) format(r Result, err error) []string {
	if err != nil {
		return []string{errorPrefix(err) + strings.ReplaceAll(err.Error(), "\n", " ")}
	}
	if !e.isQuery() {
		return []string{r.Types[0] + ": " + cell(r.Rows[0][0])}
	}
	var header, rows []string
	for i, name := range r.Names {
		header = append(header, name+" "+r.Types[i])
	}
	for _, row := range r.Rows {
		var cells []string
		for _, text := range row {
			cells = append(cells, cell(text))
		}
		rows = append(rows, strings.Join(cells, " | "))
	}
	slices.Sort(rows)
	return slices.Insert(rows, 0, strings.Join(header, " | "))
}

// cell writes a value, in Go's quotes if it could otherwise be mistaken for another. The quotes follow a Q, because
// values may have quotes of their own.
func cell(text *string) string {
	if text == nil {
		return "NULL"
	}
	s := *text
	looksSpecial := s == "" || s == "NULL" || strings.HasPrefix(s, `Q"`) || strings.Contains(s, " | ")
	hidesCharacters := s != strings.TrimSpace(s) || strings.ContainsFunc(s, func(r rune) bool { return !strconv.IsPrint(r) })
	if looksSpecial || hidesCharacters {
		return "Q" + strconv.Quote(s)
	}
	return s
}

func indent(lines []string) string { return "\t" + strings.Join(lines, "\n\t") + "\n" }

func glob(t *testing.T, pattern string) []string {
	t.Helper()
	paths, err := filepath.Glob(pattern)
	if len(paths) == 0 {
		t.Fatalf("no file matches %s (%v)", pattern, err)
	}
	return paths
}

func read(t *testing.T, path string) (all []entry) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	comments := ""
	for i, line := range strings.Split(strings.TrimSuffix(string(text), "\n"), "\n") {
		switch {
		case line == "" || line[0] == '#':
			comments += line + "\n"
		case line[0] != '\t' && line[0] != ' ':
			all = append(all, entry{comments: comments, line: i + 1, question: line})
			comments = ""
		case len(all) == 0:
			t.Fatalf("%s:%d: the line belongs to no question", path, i+1)
		case line[0] == ' ':
			all[len(all)-1].question += "\n" + line
		default:
			all[len(all)-1].answer = append(all[len(all)-1].answer, line[1:])
		}
	}
	if len(all) == 0 {
		t.Fatalf("%s has no questions", path)
	}
	return all
}
