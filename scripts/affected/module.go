package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	// readsOutsidePackage matches a test that may read files outside its package: through a path that begins with
	// "..", the root of the repository, the helper that follows a page of the manual, or the go command.
	readsOutsidePackage = regexp.MustCompile(`"\.\.[/"]|testenv\.Root\(|\.FollowPage\(|Command(Context)?\(.*"go"`)

	// mentionsGoSource matches a test that names a Go file or the go command.
	mentionsGoSource = regexp.MustCompile(`[."]go"`)

	// mentionsTestFiles matches a test that searches for test files.
	mentionsTestFiles = regexp.MustCompile(`\*_test\.go"`)
)

// module holds the packages of the module in the working directory, in the order of their import paths.
type module []*goPackage

// importPath returns the import path of a directory, which need not exist any more.
func (m module) importPath(dir string) string { return path.Join(m[0].Module.Path, dir) }

// goPackage is a package of the module. go list fills the exported fields.
type goPackage struct {
	ImportPath    string
	Dir           string // relative to the root of the module, with slashes
	Imports       []string
	TestImports   []string
	XTestImports  []string
	TestGoFiles   []string
	XTestGoFiles  []string
	EmbedPatterns []string
	Module        struct{ Path string }

	readsOtherFiles  bool // its tests may read files outside Dir
	readsOtherSource bool // those may be Go files
	readsOtherTests  bool // those may be test files
}

func loadModule(tags string) (module, error) {
	root, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	const fields = "ImportPath,Dir,Imports,TestImports,XTestImports,TestGoFiles,XTestGoFiles,EmbedPatterns,Module"
	listing, err := output("go", "list", "-e", "-tags", tags, "-json="+fields, "./...")
	if err != nil {
		return nil, err
	}
	var m module
	for decoder := json.NewDecoder(bytes.NewReader(listing)); decoder.More(); {
		p := new(goPackage)
		if err := decoder.Decode(p); err != nil {
			return nil, err
		}
		if err := p.inspect(root); err != nil {
			return nil, err
		}
		m = append(m, p)
	}
	return m, nil
}

// inspect makes the package's directory relative to root, and finds out whether its tests read other files.
func (p *goPackage) inspect(root string) error {
	for _, name := range p.testFiles() {
		text, err := os.ReadFile(filepath.Join(p.Dir, name))
		if err != nil {
			return err
		}
		if readsOutsidePackage.Match(text) {
			p.readsOtherFiles = true
			p.readsOtherSource = p.readsOtherSource || mentionsGoSource.Match(text)
			p.readsOtherTests = p.readsOtherTests || mentionsTestFiles.Match(text)
		}
	}
	dir, err := filepath.Rel(root, p.Dir)
	p.Dir = filepath.ToSlash(dir)
	return err
}

func (p *goPackage) testFiles() []string { return slices.Concat(p.TestGoFiles, p.XTestGoFiles) }

// contains reports whether a file is in the package's directory or below it.
func (p *goPackage) contains(file string) bool { return strings.HasPrefix(file, p.Dir+"/") }
