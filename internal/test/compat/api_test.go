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
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const (
	rootDir = "../../.."
	apiFile = "api.txt"
)

// output runs a tool in a directory and returns the lines that it prints.
func output(t *testing.T, dir, tool string, args ...string) []string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), tool, args...)
	var stderr strings.Builder
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' })
}

// publicPackages lists the import paths of the packages that another module can import.
func publicPackages(t *testing.T) []string {
	t.Helper()
	paths := output(t, rootDir, "go", "list", "-find", "-f",
		`{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`, "./...")
	return slices.DeleteFunc(paths, func(path string) bool { return !isPublic(path) })
}

// once returns a function that calls f until one call succeeds. Tests that run in parallel then share the result, and
// do not each compile what it needs.
func once[T any](f func(*testing.T) T) func(*testing.T) T {
	var mu sync.Mutex
	var result *T
	return func(t *testing.T) T {
		t.Helper()
		mu.Lock()
		defer mu.Unlock()
		if result == nil {
			result = new(f(t))
		}
		return *result
	}
}

// apidiff returns the path of that tool.
var apidiff = once(func(t *testing.T) string {
	t.Helper()
	return output(t, filepath.Join(rootDir, "tools"), "go", "tool", "-n", "apidiff")[0]
})

// currentAPI returns the stub of this tree's public packages. The caller must not modify it.
var currentAPI = once(renderCurrentAPI)

func renderCurrentAPI(t *testing.T) []byte {
	t.Helper()
	// A package that only registers a driver has no API, and may take minutes to compile.
	paths := slices.DeleteFunc(publicPackages(t), func(path string) bool {
		files := parsePackage(t, filepath.Join(rootDir, strings.TrimPrefix(path, module)))
		return !slices.ContainsFunc(files, ast.FileExports)
	})
	exports := map[string]string{}
	list := append([]string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, paths...)
	for _, line := range output(t, rootDir, "go", list...) {
		path, file, _ := strings.Cut(line, " ")
		exports[path] = file
	}
	compiled := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})
	var packages []*types.Package
	for _, path := range paths {
		p, err := compiled.Import(path)
		check(t, err)
		packages = append(packages, p)
	}
	return renderStub(packages)
}

// incompatible returns the incompatible changes that apidiff finds between two stubs.
func incompatible(t *testing.T, before, after []byte) []string {
	t.Helper()
	return compareStubs(t, before, after, "-incompatible")
}

// compareStubs returns the lines of apidiff's report.
func compareStubs(t *testing.T, before, after []byte, flags ...string) []string {
	t.Helper()
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "go.mod"), []byte("module api\n\ngo 1.26\n"))
	for name, stub := range map[string][]byte{"before": before, "after": after} {
		bodies := regexp.MustCompile(`(?m)^func .*$`).ReplaceAll(stub, []byte("$0 { panic(0) }"))
		writeFile(t, filepath.Join(dir, name, "api.go"), append([]byte("package api\n"), bodies...))
	}
	return output(t, dir, apidiff(t), append(flags, "./before", "./after")...)
}

// growing matches the constants whose values change by design: a release may raise the semantics and the store's format.
var growing = regexp.MustCompile(`^- (?:Txstate_CurrentSemantics|Pebblestate_FormatVersion): value changed from (\d+) to (\d+)$`)

// isGrowth reports whether a change only raises one of them.
func isGrowth(change string) bool {
	m := growing.FindStringSubmatch(change)
	if m == nil {
		return false
	}
	from, _ := strconv.Atoi(m[1])
	to, _ := strconv.Atoi(m[2])
	return to > from
}

func TestAPIOfTheReleases(t *testing.T) {
	t.Parallel()
	current := currentAPI(t)
	breaks := func(r *release, api []byte) []string {
		return slices.DeleteFunc(incompatible(t, readFile(t, r.path(apiFile)), api), isGrowth)
	}
	for _, r := range releases {
		for _, change := range breaks(r, current) {
			t.Errorf("incompatible with %s: %s", r.commit, change)
		}
	}

	t.Run("a removed identifier, a changed error code and a lowered semantics version fail", func(t *testing.T) {
		broken := regexp.MustCompile(`(?m)^func Engine_Run\(.*\n`).ReplaceAll(current, nil)
		broken = regexp.MustCompile(`(?m)^(const Txstate_CurrentSemantics .* =) \d+$`).ReplaceAll(broken, []byte("$1 1"))
		broken = []byte(strings.Replace(string(broken), `"bad_record"`, `"bad_row"`, 1))
		changes := strings.Join(breaks(secondRelease, broken), "\n")
		for _, want := range []string{
			"Engine_Run: removed", "Batch_CodeBadRecord: value changed", "Txstate_CurrentSemantics: value changed",
		} {
			if !strings.Contains(changes, want) {
				t.Errorf("%q is not among the changes:\n%s", want, changes)
			}
		}
	})
}

// Each case is a public package p and an internal package q, before and after a change.
func TestWhichAPIChangesAreIncompatible(t *testing.T) {
	t.Parallel()
	type sources struct{ p, q string }
	const (
		exposes = "func F() *q.T"
		members = "type T struct{ A int }; func (T) M()"
	)
	cases := map[string]struct {
		before, after sources
		breaks        bool
	}{
		"added":       {sources{p: "func F()"}, sources{p: "func F(); func G()"}, false},
		"removed":     {sources{p: "func F(); func G()"}, sources{p: "func F()"}, true},
		"moved":       {sources{p: members + "; func F(T)"}, sources{"type T = q.T; func F(q.T)", members}, false},
		"movedlosing": {sources{p: members}, sources{"type T = q.T", "type T struct{ A int }"}, true},
		"movedgeneric": {
			sources{p: "type T[V any] []V"},
			sources{"type T[V any] = q.T[V]", "type T[V any] []V"},
			false,
		},

		"exposedrenamed": {sources{exposes, "type T int"}, sources{"func F() *q.U", "type U int"}, false},
		"exposedlosing":  {sources{exposes, members}, sources{exposes, "type T struct{}; func (T) M()"}, true},
		"hidden":         {sources{"func F()", members}, sources{p: "func F()"}, false},

		"embedded": {sources{p: "type T struct{}; func (T) M()"}, sources{"type T struct{ q.T }", members}, false},
		"promoted": {sources{"type S struct{ q.T }", members}, sources{"type S struct{ q.T }", "type T int"}, true},
		"receiver": {sources{p: "type T int; func (T) M()"}, sources{p: "type T int; func (*T) M()"}, true},
		"compared": {sources{p: "type T struct{ a int }"}, sources{p: "type T struct{ a []int }"}, true},
		"widened":  {sources{p: "type I interface{ K() }"}, sources{p: "type I interface{ K(); L() }"}, true},
		"unsealed": {
			sources{p: "type I interface{ m() }; type T int; func (T) m()"},
			sources{p: "type I interface{ m() }; type T int"},
			true,
		},

		"constraint": {sources{p: "func F[T any](T) {}"}, sources{p: "func F[T comparable](T) {}"}, true},
		"typeset":    {sources{p: "type N interface{ int | uint }"}, sources{p: "type N interface{ int }"}, true},
		"foreign":    {sources{p: "func F(x.A)"}, sources{p: "func F(x.B)"}, true},
		"foreignarg": {sources{p: "func F() x.Seq[int]"}, sources{p: "func F() x.Seq[string]"}, true},
	}
	foreign := typeCheck(t, "example.org/foreign/x", "x", "type A struct{}; type B struct{}; type Seq[V any] func(V)")
	build := func(name string, s sources) *types.Package {
		internal := typeCheck(t, module+"/"+name+"/internal/q", "q", s.q)
		return typeCheck(t, module+"/"+name, "p", s.p, internal, foreign)
	}
	var before, after []*types.Package
	for name, c := range cases {
		before, after = append(before, build(name, c.before)), append(after, build(name, c.after))
	}
	changes := strings.Join(incompatible(t, renderStub(before), renderStub(after)), "\n")
	for name, c := range cases {
		if reported := regexp.MustCompile(`(?i)[ *(_]` + name + `_`).MatchString(changes); reported != c.breaks {
			t.Errorf("%s: reported is %t, want %t", name, reported, c.breaks)
		}
	}
	t.Log(changes)
}

type importerFunc func(path string) (*types.Package, error)

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path) }

// typeCheck builds a package from declarations, which may use the imported packages.
func typeCheck(t *testing.T, path, name, decls string, imports ...*types.Package) *types.Package {
	t.Helper()
	source := "package " + name + "\n"
	for _, p := range imports {
		source += fmt.Sprintf("import %q\n", p.Path())
	}
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, path, source+decls, parser.SkipObjectResolution)
	check(t, err)
	config := types.Config{IgnoreFuncBodies: true, Importer: importerFunc(func(path string) (*types.Package, error) {
		return imports[slices.IndexFunc(imports, func(p *types.Package) bool { return p.Path() == path })], nil
	})}
	p, err := config.Check(path, fset, []*ast.File{file}, nil)
	check(t, err)
	return p
}
