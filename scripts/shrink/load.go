package main

import (
	"bytes"
	"encoding/json"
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
	"slices"
)

// source is the type-checked code of a module, without its tests.
type source struct {
	module, root string
	fset         *token.FileSet
	files        []*ast.File
	info         *types.Info
	checked      map[string]*types.Package
	libraries    types.Importer
}

// listed is a package in the output of go list.
type listed struct {
	ImportPath, Dir, Export string
	GoFiles, CgoFiles       []string
	Module                  struct {
		Path, Dir string
		Main      bool
	}
}

func list(args ...string) (all []listed, _ error) {
	cmd := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,Export,GoFiles,CgoFiles,Module", "-tags", buildTags)
	cmd.Args = append(cmd.Args, args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p listed
		if err := d.Decode(&p); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		all = append(all, p)
	}
	return all, nil
}

// load checks some packages, and those of their module that they depend on. It compiles only the libraries, which the
// tests need anyway.
func load(patterns ...string) (*source, error) {
	packages, err := list(patterns...)
	if err != nil {
		return nil, err
	}
	s := &source{fset: token.NewFileSet(), checked: map[string]*types.Package{}, info: &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{},
		Defs:  map[*ast.Ident]types.Object{},
		Uses:  map[*ast.Ident]types.Object{},
	}}
	if s.libraries, err = importLibraries(s.fset, packages); err != nil {
		return nil, err
	}
	for _, p := range packages { // each follows its dependencies
		if !p.Module.Main {
			continue
		}
		s.module, s.root = p.Module.Path, p.Module.Dir
		if err := s.check(p); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func importLibraries(fset *token.FileSet, packages []listed) (types.Importer, error) {
	args := []string{"-export"}
	for _, p := range packages {
		if !p.Module.Main {
			args = append(args, p.ImportPath)
		}
	}
	compiled, err := list(args...)
	if err != nil {
		return nil, err
	}
	exports := map[string]string{}
	for _, p := range compiled {
		exports[p.ImportPath] = p.Export
	}
	open := func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
	return importer.ForCompiler(fset, "gc", open), nil
}

func (s *source) check(p listed) (err error) {
	var files []*ast.File
	for _, name := range slices.Concat(p.GoFiles, p.CgoFiles) {
		f, err := parser.ParseFile(s.fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, f)
	}
	s.files = append(s.files, files...)
	config := types.Config{Importer: s, FakeImportC: true}
	s.checked[p.ImportPath], err = config.Check(p.ImportPath, s.fset, files, s.info)
	return err
}

// Import implements types.Importer.
func (s *source) Import(path string) (*types.Package, error) {
	if p := s.checked[path]; p != nil {
		return p, nil
	}
	return s.libraries.Import(path)
}
