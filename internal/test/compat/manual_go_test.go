//go:build !record

package compat

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

// manualImports are the packages that blocks of Go use without importing them. A block that imports is a whole file.
var manualImports = []string{
	"admin", "agg", "batch", "cli", "codec", "connect/kafka", "connect/schema", "connect/zookeeper", "connector", "daemon",
	"decimal", "emitter/file", "emitter/file/container", "emitter/gen", "emitter/polled", "engine", "engine/enginetest",
	"replay/replaytest", "sink", "sink/filesink", "sink/httpsink", "sink/kafkasink", "sink/sinktest", "sink/sqlsink",
	"sink/storesink", "sink/storesink/storetest", "spec", "spec/spectest", "state/redisstate", "state/sqlstate",
	"txstate/pgjournal", "window",
}

var (
	// A function ends on its first line, or with the next brace at the start of a line.
	function = regexp.MustCompile(`(?m)^func (.*\{\n(.*\n)*?\}|.*)\n`)
	// typeDeclaration ends likewise.
	typeDeclaration = regexp.MustCompile(`(?m)^type (.*\{\n(.*\n)*?\}|.*)\n`)
	// omission matches what a block leaves out.
	omission = regexp.MustCompile(`…|\.\.\. \}`)
	// incomplete matches the errors that any part of a program causes. "undefined: engine.From" is not among them.
	incomplete = regexp.MustCompile(`^undefined: \w+$|not used|missing return|missing function body|too many return values`)
)

// asFile turns a block into a file: it adds the imports, and moves the statements into a function.
func asFile(block string) string {
	if strings.Contains(block, "\nimport (") {
		return block
	}
	block = omission.ReplaceAllStringFunc(block, func(text string) string {
		return "omitted" + strings.TrimLeft(text, ".…")
	})
	if strings.HasPrefix(block, "Convert:") {
		block = "_ = engine.Migration{\n" + block + "}\n"
	}
	var file strings.Builder
	file.WriteString("package manual\nimport (\"context\"; \"testing\"; \"time\")\n")
	for _, name := range manualImports {
		fmt.Fprintf(&file, "import %q\n", module+"/"+name)
	}
	for _, declaration := range []*regexp.Regexp{function, typeDeclaration} {
		file.WriteString(strings.Join(declaration.FindAllString(block, -1), ""))
		block = declaration.ReplaceAllString(block, "")
	}
	return file.String() + "func _() {\n" + block + "}\n"
}

// goChecker returns a function that type-checks a block of Go against this tree, and returns its errors.
func goChecker(t *testing.T) func(block string) []error {
	args := []string{"-export", "-f", "{{.ImportPath}}={{.Export}}", "context", "testing", "time"}
	for _, name := range manualImports {
		args = append(args, path.Join(module, name))
	}
	exports := map[string]string{}
	for _, line := range goList(t, args...) {
		name, file, _ := strings.Cut(line, "=")
		exports[name] = file
	}
	fset := token.NewFileSet()
	compiled := importer.ForCompiler(fset, "gc", func(name string) (io.ReadCloser, error) { return os.Open(exports[name]) })

	return func(block string) (errs []error) {
		file, err := parser.ParseFile(fset, "", asFile(block), parser.SkipObjectResolution)
		if err != nil {
			return []error{err}
		}
		config := types.Config{Importer: compiled, Error: func(err error) {
			if !incomplete.MatchString(err.(types.Error).Msg) {
				errs = append(errs, err)
			}
		}}
		_, _ = config.Check("manual", fset, []*ast.File{file}, nil) // it has passed each error to config.Error
		return errs
	}
}

// Most blocks of Go are parts of a program, so they are type-checked as far as they go. The whole programs are also
// examples, which TestExamplesOfTheReleases runs.
func TestGoOfTheManuals(t *testing.T) {
	t.Parallel()
	errorsOf := goChecker(t)
	for _, block := range manuals(t, ".go") {
		for _, err := range errorsOf(string(block.Data)) {
			t.Errorf("%s: %v", block.Name, err)
		}
	}
	for _, broken := range []string{
		"engine.Missing(p)\n",
		"engine.New(\"p\").Missing()\n",
		"engine.New(1)\n",
		"p := engine.New(\"p\", engine.WithLedger(engine.Ledger{Missing: journal}))\n",
		"engine.To(orders, \"out\", filesink.Missing[Order](dir))\n",
	} {
		if len(errorsOf(broken)) == 0 {
			t.Errorf("no error in %s", broken)
		}
	}
}
