package compat

import (
	"go/build"
	"go/parser"
	"go/token"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// implementationNote is how the comment of an implementation package says so.
const implementationNote = "This package is part of tridentd's implementation"

var packageRow = regexp.MustCompile("(?m)^\\| `(.+)` \\| (supported|implementation) \\|")

func TestThePageClassifiesEveryPublicPackage(t *testing.T) {
	t.Parallel()
	const page = "docs/reference/compatibility.md"
	status := map[string]string{}
	for _, row := range packageRow.FindAllStringSubmatch(string(readFile(t, rootDir, page)), -1) {
		for name := range strings.SplitSeq(row[1], "`, `") {
			if status[name] != "" {
				t.Errorf("%s lists %s twice", page, name)
			}
			status[name] = row[2]
		}
	}
	for _, name := range publicPackages(t) {
		noted := strings.Contains(packageComment(t, filepath.Join(rootDir, name)), implementationNote)
		if status[name] == "" {
			t.Errorf("%s does not list %s", page, name)
		} else if noted != (status[name] == "implementation") {
			t.Errorf("%s is listed as %s: exactly the implementation packages say %q",
				name, status[name], implementationNote)
		}
		delete(status, name)
	}
	for name := range status {
		t.Errorf("%s lists %s, which is not a public package", page, name)
	}
}

const module = "github.com/tridentd/tridentd"

// goList returns the lines that `go list` prints in the root of the module.
func goList(t *testing.T, args ...string) []string {
	t.Helper()
	list := exec.CommandContext(t.Context(), "go", append([]string{"list"}, args...)...)
	list.Dir = rootDir
	list.Stderr = t.Output()
	out, err := list.Output()
	check(t, err)
	return strings.Split(strings.TrimSpace(string(out)), "\n")
}

// publicPackages lists the packages that another module can import, by their paths within this one.
func publicPackages(t *testing.T) (names []string) {
	t.Helper()
	for _, path := range goList(t, "-find", "-f", `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`, "./...") {
		// The root package has only an overview.
		if name, below := strings.CutPrefix(path, module+"/"); below && !strings.Contains(path+"/", "/internal/") {
			names = append(names, name)
		}
	}
	return names
}

func packageComment(t *testing.T, dir string) (comment string) {
	t.Helper()
	p, err := build.ImportDir(dir, 0)
	check(t, err)
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, name), nil,
			parser.PackageClauseOnly|parser.ParseComments)
		check(t, err)
		comment += file.Doc.Text()
	}
	return comment
}
