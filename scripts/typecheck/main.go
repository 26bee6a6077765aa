// Command typecheck type-checks the module in the working directory and all its dependencies, with CGO_ENABLED=0, in
// each configuration that its arguments name:
//
//	GOOS/GOARCH             the packages, without their tests
//	GOOS/GOARCH:TAG,TAG...  the packages and their tests, with these build tags (the list may be empty)
//
// It reads source files and generates no code, so it takes seconds where go vet would first cross-compile every
// dependency. It does not find errors that only the linker reports.
package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: typecheck GOOS/GOARCH[:TAGS]...")
		os.Exit(2)
	}
	c, code := newChecker("."), 0
	for _, config := range os.Args[1:] {
		if err := c.check(config); err != nil {
			fmt.Printf("FAIL  %s\n%v\n", config, err)
			code = 1
		} else {
			fmt.Printf("ok    %s\n", config)
		}
	}
	os.Exit(code)
}

// listed is a package as go list describes it.
type listed struct {
	ImportPath string
	Dir        string
	GoFiles    []string
	Imports    []string
	ImportMap  map[string]string
	Module     struct{ GoVersion string }
}

// checker checks one configuration after another.
type checker struct {
	dir  string
	fset *token.FileSet
	// valid holds the packages that have passed, by platform, files and imports. Configurations that differ only in
	// their tags share most of them.
	valid map[string]*types.Package
}

func newChecker(dir string) *checker {
	return &checker{dir: dir, fset: token.NewFileSet(), valid: map[string]*types.Package{}}
}

func (c *checker) check(config string) error {
	platform, tags, withTests := strings.Cut(config, ":")
	goos, goarch, _ := strings.Cut(platform, "/")
	cmd := exec.Command("go", "list", "-deps", fmt.Sprint("-test=", withTests), "-tags="+tags,
		"-json=ImportPath,Dir,GoFiles,Imports,ImportMap,Module", "./...")
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = c.dir, &stderr
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0", "GOOS="+goos, "GOARCH="+goarch)
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("go list: %w\n%s", err, &stderr)
	}

	var errs []error
	checked := map[string]*types.Package{"unsafe": types.Unsafe}
	for dec := json.NewDecoder(bytes.NewReader(out)); dec.More(); { // a package follows its dependencies
		var p listed
		if err := dec.Decode(&p); err != nil {
			return fmt.Errorf("go list: %w", err)
		}
		if p.ImportPath == "unsafe" || strings.HasSuffix(p.ImportPath, ".test") { // the latter is generated
			continue
		}
		id := fmt.Append(nil, platform, p.ImportPath, p.GoFiles)
		for _, path := range p.Imports {
			id = fmt.Appendf(id, " %p", checked[path])
		}
		key := string(id)
		pkg := c.valid[key]
		if pkg == nil {
			if pkg, err = c.checkPackage(&p, goarch, checked); err == nil {
				c.valid[key] = pkg
			}
			errs = append(errs, err)
		}
		checked[p.ImportPath] = pkg
	}
	return errors.Join(errs...)
}

// checkPackage returns a package even if it has errors, so that its importers can be checked.
func (c *checker) checkPackage(p *listed, goarch string, checked map[string]*types.Package) (*types.Package, error) {
	var errs []error
	var files []*ast.File
	for _, name := range p.GoFiles {
		f, err := parser.ParseFile(c.fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		files = append(files, f)
	}
	conf := types.Config{
		Importer: importer{p.ImportMap, checked},
		Sizes:    types.SizesFor("gc", goarch),
		Error:    func(err error) { errs = append(errs, err) },
	}
	if v := p.Module.GoVersion; v != "" {
		conf.GoVersion = "go" + v
	}
	path, _, _ := strings.Cut(p.ImportPath, " ")   // "a [b.test]" is package a, compiled for the tests of b
	pkg, _ := conf.Check(path, c.fset, files, nil) // conf.Error has collected the errors
	return pkg, errors.Join(errs...)
}

// importer resolves the imports of one package.
type importer struct {
	renamed map[string]string
	checked map[string]*types.Package
}

func (i importer) Import(path string) (*types.Package, error) {
	if pkg := i.checked[cmp.Or(i.renamed[path], path)]; pkg != nil {
		return pkg, nil
	}
	return nil, errors.New("not listed by go list")
}
