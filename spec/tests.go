package spec

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/yaml"
)

// testSuffix ends the name of a file of tests, without its extension.
const testSuffix = "_test"

// IsTestFile reports whether a path names a test file, such as orders_test.yaml.
func IsTestFile(path string) bool {
	return !isSQL(path) && strings.HasSuffix(strings.TrimSuffix(path, filepath.Ext(path)), testSuffix)
}

// LoadTests reads a pipeline file or its test file, and returns the pipeline and its tests. For a pipeline file, these
// are the tests in that file and in the test file next to it. For a test file, they are only that file's tests.
func LoadTests(path string, opts Options) (*Pipeline, []*Test, error) {
	if IsTestFile(path) {
		ext := filepath.Ext(path)
		tests, of, err := yaml.LoadTestFile(path, pipeline.Options(opts))
		if err != nil {
			return nil, nil, err
		}
		stem := strings.TrimSuffix(strings.TrimSuffix(path, ext), testSuffix)
		file := stem + ext
		if !exists(file) && exists(stem+sqlExtension) {
			file = stem + sqlExtension
		}
		if of != "" {
			file = of
			if !filepath.IsAbs(of) {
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
	tests := yaml.TestsIn(&p.checked)
	ext := filepath.Ext(path)
	beside := strings.TrimSuffix(path, ext) + testSuffix + ext
	if isSQL(path) { // tests are written in YAML
		beside = strings.TrimSuffix(beside, ext) + ".yaml"
	}
	if !exists(beside) {
		return p, tests, nil
	}
	more, _, err := yaml.LoadTestFile(beside, pipeline.Options(opts))
	return p, append(tests, more...), err
}

// exists returns false only if the file is certainly missing. Any other error is reported when the file is read.
func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// Test is one test of a pipeline: batches of records and their expected results. It has these fields:
//
//	Name    string
//	Place   string                // file and line
//	Tables  map[string][]*Literal // rows that replace the files of static tables
//	Batches []TestBatch
//
// A *Test has these methods:
//
//	// ProblemAt reports an error in a literal that is detected only when the test runs.
//	// A nil literal refers to the whole test.
//	ProblemAt(l *Literal, hint, format string, args ...any) Problem
//
//	// PlaceOf returns the file and line of a literal.
//	PlaceOf(l *Literal) string
type Test = yaml.Test

// TestBatch is one batch of a Test; its txid is its number, from 1. It has these fields:
//
//	Clock      time.Time             // zero: one second after the previous batch
//	Watermark  time.Time             // zero: derived from the records
//	Idle       []string              // sources, or partitions as "source/number"
//	Records    map[string][]*Literal // the input, by "source" (partition 0) or "source/number"
//	RecordKeys []string              // the keys of Records, in the order of the file
//	Expect     Expectation
type TestBatch = yaml.TestBatch

// Expectation is the expected result of a batch. Unlisted states are not checked, and only the listed fields of a row
// are compared. Rejected rows must be listed. It has these fields:
//
//	States   map[string]*Literal // a list of rows for each state
//	Names    []string            // the keys of States, in the order of the file
//	Rejected *Literal            // a list of rows; nil: none
//	Sinks    map[string]*Literal // the batch's rows for each sink, in order
//	Outputs  []string            // the keys of Sinks, in the order of the file
//	Error    *Literal            // a substring of the error that must stop the pipeline; nil: the batch must commit
//	Calls    []TestCall          // the queries to run after the batch has committed
type Expectation = yaml.Expectation

// TestCall is a query call and its expected result. It has these fields:
//
//	Query  *Literal // the query's name
//	Args   *Literal // a mapping; nil: no arguments
//	Answer *Literal // a list of rows; nil: it must fail
//	Error  *Literal // a substring of the error; nil: it must not fail
type TestCall = yaml.TestCall

// Literal is a data value in a file, such as a test's record or expected row. Environment variables are not expanded in
// it. It has these fields:
//
//	Kind   LiteralKind
//	Text   string              // a scalar as written; a string without its quotes
//	List   []*Literal          // the elements of a list
//	Keys   []string            // the keys of a mapping, in the order of the file
//	Fields map[string]*Literal // the values of a mapping
//
// A *Literal has these methods:
//
//	Get(name string) *Literal      a field of a mapping, or nil if it is missing
//	AppendJSON(dst []byte) []byte  appends JSON, with fields in the order of the file and numbers as they are written
//	String() string                the same JSON
type Literal = yaml.Literal

// LiteralKind is the type of a Literal. Its String method describes it for a message, as in "a list".
type LiteralKind = yaml.LiteralKind

// The kinds of literals. Times are strings.
const (
	LiteralNull   = yaml.LiteralNull
	LiteralText   = yaml.LiteralText
	LiteralNumber = yaml.LiteralNumber
	LiteralBool   = yaml.LiteralBool
	LiteralList   = yaml.LiteralList
	LiteralMap    = yaml.LiteralMap
)
