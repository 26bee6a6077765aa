package compat

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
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
	for _, path := range publicPackages(t) {
		name := strings.TrimPrefix(path, module+"/")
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

func packageComment(t *testing.T, dir string) (comment string) {
	t.Helper()
	for _, file := range parsePackage(t, dir) {
		comment += file.Doc.Text()
	}
	return comment
}

func parsePackage(t *testing.T, dir string) (files []*ast.File) {
	t.Helper()
	p, err := build.ImportDir(dir, 0)
	check(t, err)
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, name), nil,
			parser.SkipObjectResolution|parser.ParseComments)
		check(t, err)
		files = append(files, file)
	}
	return files
}
