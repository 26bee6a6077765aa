package main

import (
	"path"
	"slices"
	"strings"
)

// affectsAllTests has the prefixes of the files on which all tests depend.
var affectsAllTests = []string{"go.mod", "go.sum", "scripts/servers/", "scripts/testreport/"}

// lintDir has the tests that read every file of the repository.
const lintDir = "internal/test/lint"

// affectedBy returns the import paths of the packages that have tests which can depend on one of the files.
func (m module) affectedBy(files []string) []string {
	recompiled := m.recompiledBy(files)
	var paths []string
	for _, p := range m {
		if len(p.testFiles()) == 0 {
			continue
		}
		linked := slices.Concat([]string{p.ImportPath}, p.TestImports, p.XTestImports)
		if anyOf(linked, recompiled) || slices.ContainsFunc(files, p.testsMayRead) {
			paths = append(paths, p.ImportPath)
		}
	}
	return paths
}

// recompiledBy returns the packages that are compiled from one of the files, and all that import those.
func (m module) recompiledBy(files []string) map[string]bool {
	recompiled := map[string]bool{}
	for _, file := range files {
		if isSource(file) {
			recompiled[m.importPath(path.Dir(file))] = true
		}
	}
	for grown := true; grown; {
		grown = false
		for _, p := range m {
			if recompiled[p.ImportPath] {
				continue
			}
			if anyOf(p.Imports, recompiled) || slices.ContainsFunc(files, p.mayEmbed) {
				recompiled[p.ImportPath] = true
				grown = true
			}
		}
	}
	return recompiled
}

// mayEmbed reports whether a file may be embedded in the package, or may have been before it was deleted.
func (p *goPackage) mayEmbed(file string) bool {
	return len(p.EmbedPatterns) > 0 && p.contains(file) && !isTest(file)
}

// testsMayRead reports whether the package's tests are compiled from a file, or may read it while they run.
func (p *goPackage) testsMayRead(file string) bool {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(file, prefix) }
	switch {
	case p.Dir == lintDir || slices.ContainsFunc(affectsAllTests, hasPrefix):
		return true
	case isTest(file):
		return path.Dir(file) == p.Dir || hasPrefix(p.Dir+"/testdata/") || p.readsOtherTests
	case p.contains(file):
		return true
	case path.Ext(file) == ".go":
		return p.readsOtherSource
	default:
		return p.readsOtherFiles
	}
}

func isTest(file string) bool { return strings.HasSuffix(file, "_test.go") }

func isSource(file string) bool {
	return slices.Contains([]string{".go", ".s", ".c", ".h"}, path.Ext(file)) && !isTest(file)
}

func anyOf(paths []string, set map[string]bool) bool {
	return slices.ContainsFunc(paths, func(path string) bool { return set[path] })
}
