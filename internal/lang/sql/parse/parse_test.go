package parse

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sqlc-dev/oliphant/ast"
)

func mistakes(text string) (all []string) {
	f, errs := Parse("test.sql", []byte(text))
	for _, e := range errs {
		line, column := f.Position(e.Offset)
		all = append(all, fmt.Sprintf("%d:%d: %s (%s)", line, column, e.Msg, e.Hint))
	}
	return all
}

func TestLocationsAreOffsetsIntoTheFile(t *testing.T) {
	f, errs := Parse("test.sql", []byte("\ufeff-- é;\r\nSELECT 'a;\r\nb', one;;\r\nSELECT oops oops oops;\r\n/* ü */ SELECT 'é', two + three"))
	if len(errs) != 1 || len(f.Statements) != 2 {
		t.Fatalf("%d statements, and the errors %v", len(f.Statements), errs)
	}
	var got []string
	for _, s := range f.Statements {
		Walk(s.Stmt, func(n *ast.Node) bool {
			if ref := n.GetColumnRef(); ref != nil {
				line, column := f.Position(Location(n))
				got = append(got, fmt.Sprint(Names(ref.Fields), line, column))
			}
			return true
		})
	}
	if want := []string{"[one] 3 5", "[two] 5 21", "[three] 5 27"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if s := f.Statements[0]; f.Text[s.StmtLocation:][:s.StmtLen] != "SELECT 'a;\nb', one" {
		t.Errorf("the first statement is %q", f.Text[s.StmtLocation:][:s.StmtLen])
	}
}

func TestEachStatementReportsItsMistake(t *testing.T) {
	got := mistakes("SELECT 'é' FROM;\nSELECT 1;\nSELECT (SELECT (SELECT a b c));\nSELECT a, FROM t;\nSET savepoints.to = 'x';\nSELECT 'open")
	want := []string{
		"1:16: syntax error at the end of the query ()",
		`3:28: syntax error at "c" ()`,
		`4:11: syntax error at "FROM" (remove the comma before it, or put double quotes around a name that is a keyword)`,
		`5:16: syntax error at "to" (put double quotes around a part of the name that is a keyword, as in savepoints."to")`,
		`6:8: unterminated quoted string at "'open" ()`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func nested(open, inner, end string, depth int) string {
	return "SELECT " + strings.Repeat(open, depth) + inner + strings.Repeat(end, depth)
}

func TestRefusals(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"SELECT * FROM a ASOF JOIN b ON a.t >= b.t", "1:17: there is no ASOF JOIN (write JOIN LATERAL"},
		{"SELECT * FROM a ANTI JOIN b USING (k)", "NOT EXISTS"},
		{"CREATE TABLE t (ts timestamp, WATERMARK FOR ts AS ts)", "event_time"},
		{"SELECT * FROM TABLE(TUMBLE(TABLE t, DESCRIPTOR(ts), INTERVAL '1' MINUTE))", "tumble(at"},
		{"CREATE SOURCE s (a int)", "CREATE TABLE name"},
		{"SELECT a FROM t EMIT CHANGES", "leave out EMIT"},
		{"CREATE TABLE t (a int) WITH ('connector' = 'kafka')", "without quotes"},
		{"SELECT `a` FROM t", "double quotes"},
		{"SELECT a FROM t GROUP BY ALL", "GROUP BY 1, 2"},
		{"SELECT a + INTERVAL 5 MINUTE", "in quotes"},
		{"SELECT 1\nCREATE VIEW v AS SELECT 1", "2:1: syntax error at \"CREATE\" (end the previous"},
		{"SELECT 'Zo\xeb'", "save the file as UTF-8"},
		{"SELECT 1\x00; DROP", "1:9: the SQL text is not valid UTF-8"},
		{`SELECT E'\u12'`, "Unicode escape"},
		{strings.Repeat(" ", MaxSize+1), "longer than 1024 KiB"},
		{"SELECT 1" + strings.Repeat(",1", maxTokens/2), "more than 100000 tokens"},
		{nested("(", "1", ")", maxNesting+1), "more than 100 levels"},
		{nested("CASE WHEN a THEN ", "1", " END", maxNesting+1), "more than 100 levels"},
		{nested("((SELECT ", "1", ")+1)", 16), "nested too deeply"},
		{nested("(SELECT ", "a b c", ")", 40), "nested too deeply"},
		{nested("NOT ", "a", "", 2*maxTreeDepth), "more than 1000 levels"},
		{nested("", "1", "+1", 2*maxTreeDepth), "more than 1000 levels"},
	} {
		if got := mistakes(c.text); len(got) != 1 || !strings.Contains(got[0], c.want) {
			t.Errorf("%.60q: got %q, want %q", c.text, got, c.want)
		}
	}
}

func TestValidTextsNearTheRefusals(t *testing.T) {
	for _, text := range []string{
		"", "-- nothing\n;", "SELECT * FROM anti JOIN b AS asof JOIN c ON c.semi JOIN d ON true ON true", `SELECT U&'d\0061t', U&"a"`,
		nested("(", "1", ")", maxNesting), nested("(SELECT ", "1", ")", 12), nested("", "1", "+1", 900),
	} {
		if got := mistakes(text); got != nil {
			t.Errorf("%.60q: %q", text, got)
		}
	}
}

func TestInvisibleSpacesAreRefusedOutsideQuotes(t *testing.T) {
	if _, errs := Parse("p.sql", []byte("SELECT a AS\u00a0b FROM t")); len(errs) != 1 || errs[0].Offset != 11 || !strings.Contains(errs[0].Msg, "U+00A0") {
		t.Errorf("got %v", errs)
	}
	if _, errs := Parse("p.sql", []byte("SELECT 'a\u00a0b' AS \"c\u200bd\", é -- \u00a0")); len(errs) > 0 {
		t.Errorf("got %v", errs)
	}
}
