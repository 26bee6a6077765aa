package differential

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// elsewhere lists the functions and methods on streams that no generated pipeline uses, each with the test or example
// in package engine that compares it with expected results.
var elsewhere = map[string]string{
	"engine.Apply": "TestApply", "Apply": "TestApply", "engine.Each": "ExampleEach", "Peek": "ExampleStream_Peek",
	"engine.FutureBound": "TestATimeFarInTheFuture", "engine.IdleAfter": "TestIdleSourceLetsWindowsClose",
	"engine.SkipTombstones": "TestTombstonesAndSchemaIDsInJSON", "engine.LoadFirst": "TestLoadFirst",
	"engine.UpsertTo": "TestUpsertToKeepsATableEqualAcrossRuns", "engine.To": "TestSink",
	"engine.Query": "TestQuery", "engine.WindowQuery": "TestWindowQuery", "engine.Latest": "TestLatestOrder",
	"engine.Retention": "TestWindowsAreDroppedAfterTheirRetention",
	"engine.FlatMap":   "ExampleFlatMap", "engine.Merge": "TestOrderOfMergedSources", "Delete": "TestPartitionPersist",
	"engine.BatchMultiJoin": "TestMultiJoinAgainstModel",
	"engine.MultiJoin":      "TestSideOfAnotherJoin", "engine.At": "TestWindowQuery", "engine.Call": "ExampleCall",
	"Ask": "TestAsk", "AskSnapshot": "TestQuery", "engine.UpdateByKey": "ExampleUpdateByKey",
	"engine.UpdateInTimeOrder": "", // package backlog generates it
	"engine.AllowedLateness":   "", // package backlog has TestLateRowsCorrectWindows
	"engine.EarlyResults":      "", // likewise
	"engine.Panes":             "", // likewise
	"engine.HideOpenWindows":   "", // package backlog generates it
	"engine.AdvanceWhenIdle":   "", // package arrival runs it with a real clock
	"engine.LoadAlongside":     "", // package e2e/kafka has TestLookedUpTablesAreLoadedFirst
	"Maps":                     "", // package updaters has TestMapsAgainstGoMaps
	"Remove":                   "", // package yaml has TestLatestInGoRemovesRows
	"engine.Capture":           "", // package yaml compares it with a simulated database
	"engine.Replicate":         "", // package daemon has TestPostgresInGo
	"Version":                  "", // package deployments starts pipelines with new versions
}

// streamTypes are the types that make a function an operator, or a setting of one, if it takes or returns them.
var streamTypes = []string{
	"Stream", "Grouped", "State", "Table", "Side", "AnySide", "QueryStream", "sourceDef", "TimeOption", "WindowOption",
	"KV", "Windowed", "Updating", "GroupedRows", "Measure", "Order", "Expiry",
}

// parseAll parses the files that match a pattern, and calls visit for each node.
func parseAll(pattern string, visit func(file string, n ast.Node)) {
	for _, name := range must(filepath.Glob(pattern)) {
		for n := range ast.Preorder(must(parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution))) {
			visit(name, n)
		}
	}
}

func isOperator(fn *ast.FuncDecl) bool {
	signature := *fn
	signature.Name, signature.Body = ast.NewIdent("_"), nil
	for n := range ast.Preorder(&signature) {
		if id, ok := n.(*ast.Ident); ok && slices.Contains(streamTypes, id.Name) {
			return fn.Name.IsExported()
		}
	}
	return false
}

// A new operator of the Go API must take part in the generated pipelines, or name the test that covers it.
func TestEveryOperatorIsGeneratedOrTestedElsewhere(t *testing.T) {
	used := map[string]bool{} // functions with the package's name, methods without
	parseAll("*_test.go", func(_ string, n ast.Node) {
		if s, ok := n.(*ast.SelectorExpr); ok {
			if of, ok := s.X.(*ast.Ident); ok && of.Name == "engine" {
				used["engine."+s.Sel.Name] = true
			} else {
				used[s.Sel.Name] = true
			}
		}
	})
	var all, tests []string
	parseAll("../../../engine/*.go", func(file string, n ast.Node) {
		switch fn, ok := n.(*ast.FuncDecl); {
		case ok && strings.HasSuffix(file, "_test.go"):
			tests = append(tests, fn.Name.Name)
		case !ok || !isOperator(fn):
		case fn.Recv == nil:
			all = append(all, "engine."+fn.Name.Name)
		default:
			all = append(all, fn.Name.Name)
		}
	})
	for name, test := range elsewhere {
		if !slices.Contains(all, name) || used[name] || test != "" && !slices.Contains(tests, test) {
			t.Errorf("%s is not an operator, or is generated, or its test %s does not exist", name, test)
		}
	}
	for _, name := range all {
		if _, listed := elsewhere[name]; !listed && !used[name] {
			t.Errorf("no generated pipeline uses %s: add it, or name its test in elsewhere", name)
		}
	}
}
