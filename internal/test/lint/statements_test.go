package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"
)

// The statement before the condition of an if must be part of the question. Anything else gets a line of its own.
func TestNoStatementHidesInACondition(t *testing.T) {
	texts(t, func(name string, content []byte) {
		isRecorded := strings.Contains(name, "/testdata/") // programs of earlier releases stay as they were written
		if !strings.HasSuffix(name, ".go") || isRecorded {
			return
		}
		for _, f := range hiddenStatements(t, name, content) {
			t.Error(f)
		}
	})
}

func TestNoAssignmentIsCrowded(t *testing.T) {
	texts(t, func(name string, content []byte) {
		if isProductCode(name) {
			for _, f := range crowdedAssignments(t, name, content) {
				t.Error(f)
			}
		}
	})
}

func TestWhichAssignmentsAreCrowded(t *testing.T) {
	for statement, want := range map[string]int{
		"a = append(a, x)":           0,
		"a, err = f(append(a, x))":   0,
		"a, b, c = f()":              0,
		"a, b, c = 1, 2, 3":          1,
		"a, b = b, a":                0,
		"a, n = append(a, x), n+1":   1,
		"n, a := 0, f(append(b, x))": 1,
	} {
		source := "package p\nfunc _() {\n" + statement + "\n}"
		if got := crowdedAssignments(t, "p.go", []byte(source)); len(got) != want {
			t.Errorf("%s: got %d findings, want %d", statement, len(got), want)
		}
	}
}

// crowdedAssignments finds the assignments of three or more values, and those of two in which one calls append.
func crowdedAssignments(t *testing.T, name string, source []byte) (found []finding) {
	t.Helper()
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for n := range ast.Preorder(file) {
		if assign, ok := n.(*ast.AssignStmt); ok && (len(assign.Rhs) > 2 || len(assign.Rhs) == 2 && mentions(assign, "append")) {
			found = append(found, finding{fset.Position(n.Pos()), "give each assignment a line of its own"})
		}
	}
	return found
}

func TestWhichStatementsAreHidden(t *testing.T) {
	for statement, want := range map[string]int{
		"if err := f(); err != nil {}":             0,
		"if v, ok := m[k]; ok {}":                  0,
		"if n, err = f(); err != nil {}":           0,
		"if r.readErr = f(); r.readErr != e {}":    0,
		"if v, ok = m[k]; !ok {}":                  0,
		"switch n := len(s); {}":                   0,
		"if lead(); migrates {}":                   1,
		"if n++; n > 3 {}":                         1,
		"if n += 2; n > 3 {}":                      1,
		"if all = append(all, x); len(all) > 3 {}": 1,
		"if err = f(); done {}":                    1,
		"if n, err = 0, f(); err != nil {}":        1,
		"if cerr := f(); err == nil {}":            1,
		"if a {} else if f(); b {}":                1,
		"switch f(); x {}":                         1,
		"switch x = f(); v := x.(type) {}":         1,
	} {
		source := "package p\nfunc _() {\n" + statement + "\n}"
		if got := hiddenStatements(t, "p.go", []byte(source)); len(got) != want {
			t.Errorf("%s: got %d findings, want %d", statement, len(got), want)
		}
	}
}

// hiddenStatements finds the if and switch statements that begin with a step that is not part of their question.
func hiddenStatements(t *testing.T, name string, source []byte) []finding {
	t.Helper()
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	var found []finding
	for n := range ast.Preorder(file) {
		hidden := false
		switch n := n.(type) {
		case *ast.IfStmt:
			hidden = n.Init != nil && !declaresOperand(n.Init, n.Cond) && !assignsOutcome(n.Init, n.Cond)
		case *ast.SwitchStmt:
			hidden = n.Init != nil && !isDeclaration(n.Init) && !assignsOutcome(n.Init, n.Body)
		case *ast.TypeSwitchStmt:
			hidden = n.Init != nil && !isDeclaration(n.Init)
		}
		if hidden {
			found = append(found, finding{fset.Position(n.Pos()), "give the statement before the condition a line of its own"})
		}
	}
	return found
}

func isDeclaration(s ast.Stmt) bool {
	assign, ok := s.(*ast.AssignStmt)
	return ok && assign.Tok == token.DEFINE
}

// declaresOperand reports whether s declares a variable that the condition tests.
func declaresOperand(s ast.Stmt, condition ast.Node) bool {
	if !isDeclaration(s) {
		return false
	}
	return slices.ContainsFunc(s.(*ast.AssignStmt).Lhs, func(variable ast.Expr) bool {
		return mentions(condition, lastName(variable))
	})
}

// assignsOutcome reports whether s assigns the error or the "ok" of one operation, and the condition tests it.
func assignsOutcome(s ast.Stmt, condition ast.Node) bool {
	assign, ok := s.(*ast.AssignStmt)
	if !ok || assign.Tok != token.ASSIGN || len(assign.Rhs) != 1 {
		return false
	}
	name := lastName(assign.Lhs[len(assign.Lhs)-1])
	isOutcome := name == "ok" || strings.HasSuffix(strings.ToLower(name), "err")
	return isOutcome && mentions(condition, name)
}

// lastName returns x for the expressions x and a.x, and "" for any other.
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

func mentions(n ast.Node, name string) bool {
	for n := range ast.Preorder(n) {
		if id, ok := n.(*ast.Ident); ok && id.Name == name {
			return true
		}
	}
	return false
}
