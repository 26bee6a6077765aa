package yaml

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

const sqlExtension = ".sql"

func isSQL(file string) bool { return strings.EqualFold(filepath.Ext(file), sqlExtension) }

// Load reads and checks a pipeline file.
func Load(path string, opts Options) (*Pipeline, error) {
	src, err := readFile(path)
	if err != nil {
		return nil, err
	}
	if opts.Dir == "" {
		opts.Dir = filepath.Dir(path)
	}
	return Parse(path, src, opts)
}

// Parse checks the pipeline in src, in the language that the extension of name selects.
func Parse(name string, src []byte, opts Options) (*Pipeline, error) {
	if isSQL(name) {
		return parseSQL(name, src, opts)
	}
	return parseYAML(name, src, opts)
}

// testSuffix ends the name of a file of tests, without its extension.
const testSuffix = "_test"

// IsTestFile reports whether a path names a test file.
func IsTestFile(path string) bool {
	return !isSQL(path) && strings.HasSuffix(strings.TrimSuffix(path, filepath.Ext(path)), testSuffix)
}

// LoadTests reads a pipeline file or its test file, and returns the pipeline and its tests. For a pipeline file, these
// are the tests in that file and in the test file next to it. For a test file, they are only that file's tests.
func LoadTests(path string, opts Options) (*Pipeline, []*Test, error) {
	if IsTestFile(path) {
		ext := filepath.Ext(path)
		tests, of, err := loadTestFile(path, opts)
		if err != nil {
			return nil, nil, err
		}
		stem := strings.TrimSuffix(strings.TrimSuffix(path, ext), testSuffix)
		file := stem + ext
		if !exists(file) && exists(stem+sqlExtension) {
			file = stem + sqlExtension
		}
		if of != "" {
			if file = of; !filepath.IsAbs(of) {
				file = filepath.Join(filepath.Dir(path), of)
			}
		}
		p, err := Load(file, opts)
		return p, tests, err
	}
	p, err := Load(path, opts)
	if err != nil {
		return nil, nil, err
	}
	tests := testsIn(p)
	ext := filepath.Ext(path)
	beside := strings.TrimSuffix(path, ext) + testSuffix + ext
	if isSQL(path) { // tests are written in YAML
		beside = strings.TrimSuffix(beside, ext) + ".yaml"
	}
	if !exists(beside) {
		return p, tests, nil
	}
	more, _, err := loadTestFile(beside, opts)
	return p, append(tests, more...), err
}

// exists reports whether there may be a file. Reading it reports any other problem.
func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}
