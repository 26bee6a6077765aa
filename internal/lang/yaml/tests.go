package yaml

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// Test is one test of a pipeline: batches of records and their expected results.
type Test struct {
	Name    string
	Place   string // file and line
	Tables  map[string][]*Literal
	Batches []TestBatch

	r  *diag.Reporter
	at diag.Pos
}

// TestBatch is one batch of a Test; its txid is its number, from 1.
type TestBatch struct {
	Clock     time.Time // zero: one second after the previous batch
	Watermark time.Time // zero: derived from the records
	Idle      []string  // sources, or partitions as "source/number"
	// Records holds the batch's input, keyed by "source" (partition 0) or "source/number".
	Records map[string][]*Literal
	// RecordKeys are the keys of Records in the order of the file.
	RecordKeys []string
	Expect     Expectation
}

// Expectation is the expected result of a batch. Unlisted states are not checked. Rejected rows must be listed.
type Expectation struct {
	States   map[string]*Literal // a list of rows each, in the order of Names; only listed fields are compared
	Names    []string
	Rejected *Literal // a list of rows; nil: none
	// Sinks holds the batch's expected rows for each sink, in order. Outputs holds the sinks' names as written in the
	// file.
	Sinks   map[string]*Literal
	Outputs []string
	// Error is a substring of the error that must stop the pipeline, or nil if the batch must commit.
	Error *Literal
	// Calls are the queries to run after the batch has committed.
	Calls []TestCall
}

// TestCall is a query call and its expected result.
type TestCall struct {
	Query  *Literal
	Args   *Literal // a mapping; nil: no arguments
	Answer *Literal // a list of rows; nil: it must fail
	Error  *Literal // a substring of the error; nil: it must not fail
}

// ProblemAt reports an error in a literal that is detected only when the test runs. A nil literal refers to the whole
// test.
func (t *Test) ProblemAt(l *Literal, hint, format string, args ...any) diag.Problem {
	at := t.at
	if l != nil {
		at = l.keyAt
	}
	return t.r.Problem(at, hint, fmt.Sprintf(format, args...))
}

// PlaceOf returns the file and line of a literal.
func (t *Test) PlaceOf(l *Literal) string { return fmt.Sprintf("%s:%d", t.r.File, l.keyAt.Line) }

func testsField() *setting.Field {
	rows := func(name, doc, example string) *setting.Field {
		return &setting.Field{Name: name, Kind: setting.Data, Doc: doc, Example: example}
	}
	return &setting.Field{
		Name: "tests", Kind: setting.List,
		Doc: "Tests for `tridentd test`. They can also be in `NAME_test.yaml` next to this file.", Item: &setting.Field{
			Name: "test", Kind: setting.Object, Doc: "One test.", Fields: []*setting.Field{
				{Name: "name", Kind: setting.String, Required: true, Doc: "The test name."},
				{
					Name: "tables", Kind: setting.Map, Keys: setting.Name,
					Doc:  "Rows that replace static tables' files. Unlisted tables are read from their files.",
					Item: rows("table", "The table's rows, as records.", ""),
				},
				{
					Name: "batches", Kind: setting.List, Required: true, Doc: "The batches, in order from txid 1.",
					Item: &setting.Field{
						Name: "batch", Kind: setting.Object, Doc: "One batch. It may be empty: `{}`.",
						Fields: []*setting.Field{
							{
								Name: "records", Kind: setting.Map, Keys: setting.FieldRef,
								Doc:  "The input records per source. `NAME` is partition 0; `NAME/2` is partition 2.",
								Item: rows("records of", "The records.", ""),
							},
							{
								Name: "clock", Kind: setting.String, Default: "previous batch + 1s",
								Doc: "The batch timestamp (RFC 3339). The first defaults to 2026-01-01T00:00:00Z.",
							},
							{
								Name: "watermark", Kind: setting.String, Default: "derived from the records",
								Doc: "The watermark (RFC 3339) of all event time sources before this batch. Windows " +
									"that end by then close in this batch.",
							},
							{
								Name: "idle", Kind: setting.List, Item: &setting.Field{Kind: setting.String},
								Default: "none", Example: "idle: [payments]",
								Doc: "Idle sources (`NAME`) or partitions (`NAME/2`). They do not hold back the next " +
									"batch's watermark.",
							},
							{
								Name: "expect", Kind: setting.Object,
								Doc: "The expected results after the batch commits.", Fields: []*setting.Field{
									{
										Name: "states", Kind: setting.Map, Keys: setting.FieldRef,
										Doc: "All rows of each state to check. Only listed fields are compared; key " +
											"fields are required.",
										Item: rows("rows of", "The state's rows.", ""),
									},
									{
										Name: "sinks", Kind: setting.Map, Keys: setting.FieldRef,
										Doc: "All of the batch's records for each sink to check, in order. Only " +
											"listed fields are compared; `_key` is the key. No destination is " +
											"contacted.",
										Item: rows("records for", "The records.", ""),
									},
									{
										Name: "queries", Kind: setting.List,
										Doc: "Query calls made after the batch, and their expected results.",
										Item: &setting.Field{
											Name: "call", Kind: setting.Object, Doc: "One call, made as over HTTP.",
											Fields: []*setting.Field{
												{
													Name: "call", Kind: setting.Data, Required: true,
													Doc: "The query's name.",
												},
												{
													Name: "args", Kind: setting.Data, Default: "none",
													Example: "args: {customer: ann}",
													Doc:     "The argument values. Omitted arguments are null.",
												},
												rows("answer", "All result rows. Order matters only if the query sorts. Only listed fields are compared.", "answer: [{country: Sweden, orders: 2}]"),
												{
													Name: "error", Kind: setting.Data,
													Doc: "Instead of `answer`: a substring of the expected error.",
												},
											},
										},
									},
									rows("rejected", "The rejected rows, ordered by source, partition and offset; none by default. Compares any of `kind`, `source`, `partition`, `offset`, `key`, `value`, `dead` (became a dead letter), and substrings of `step` and `cause`.", "rejected:\n  - {kind: late, source: views}"),
									{
										Name: "error", Kind: setting.Data,
										Doc: "A substring of the error that must stop the pipeline. Last batch only.",
									},
								},
							},
						},
					},
				},
			},
		},
	}
}

// testGrammar returns the grammar of a test file.
func testGrammar() *setting.Field {
	return &setting.Field{
		Name: "test file", Kind: setting.Object,
		Fields: []*setting.Field{
			{
				Name: "pipeline", Kind: setting.String, Doc: "The pipeline file.",
				Default: "the test's file without `_test`",
			},
			func() *setting.Field {
				f := testsField()
				f.Required = true
				return f
			}(),
		},
	}
}

// LoadTestFile reads a file of tests. of is the pipeline's file, if it names one.
func LoadTestFile(path string, opts pipeline.Options) (tests []*Test, of string, err error) {
	src, err := diag.ReadFile(path)
	if err != nil {
		return nil, "", err
	}
	r, err := diag.NewReporter(path, src, dialect)
	if err != nil {
		return nil, "", err
	}
	root := parseSettings(r, opts.LookupEnv(), testGrammar())
	if root == nil {
		return nil, "", r.Err()
	}
	tests = testReader{r}.tests(root.Get("tests"))
	return tests, root.Get("pipeline").Str(), r.Err()
}

// testReader reads the tests in a file.
type testReader struct{ *diag.Reporter }

// tests reads a list of tests. It makes only the checks that do not need the pipeline.
func (r testReader) tests(n *setting.Node) []*Test {
	if n == nil {
		return nil
	}
	var all []*Test
	names := map[string]bool{}
	for _, c := range n.List {
		t := &Test{
			Name: c.Get("name").Str(), Place: fmt.Sprintf("%s:%d", r.File, c.At.Line), Tables: map[string][]*Literal{},
			r: r.Reporter, at: c.At,
		}
		if names[t.Name] {
			r.Add(c.Get("name").At, "", "two tests have this name")
		}
		names[t.Name] = true
		if tables := c.Get("tables"); tables != nil {
			for _, name := range tables.Keys {
				t.Tables[name] = r.listOf(literalOf(tables.Values[name]), "the rows of a table")
			}
		}
		if batches := c.Get("batches"); batches != nil {
			for i, b := range batches.List {
				t.Batches = append(t.Batches, r.testBatch(b, i == len(batches.List)-1))
			}
		}
		all = append(all, t)
	}
	return all
}

func (r testReader) testBatch(n *setting.Node, last bool) TestBatch {
	b := TestBatch{Records: map[string][]*Literal{}, Expect: Expectation{States: map[string]*Literal{}}}
	instant := func(name string) (at time.Time) {
		if c := n.Get(name); c != nil {
			var err error
			if at, err = time.Parse(time.RFC3339Nano, c.Text); err != nil {
				r.Add(c.At, "write it as 2026-01-01T00:00:00Z", "%s: %q is not a valid time", name, c.Text)
			}
		}
		return at
	}
	b.Clock, b.Watermark = instant("clock"), instant("watermark")
	if idle := n.Get("idle"); idle != nil {
		b.Idle = idle.Texts()
	}
	if records := n.Get("records"); records != nil {
		for _, name := range records.Keys {
			b.RecordKeys = append(b.RecordKeys, name)
			b.Records[name] = r.listOf(literalOf(records.Values[name]), "records")
		}
	}
	e := n.Get("expect")
	if states := e.Get("states"); states != nil {
		for _, name := range states.Keys {
			rows := literalOf(states.Values[name])
			r.rowsOf(rows)
			b.Expect.Names = append(b.Expect.Names, name)
			b.Expect.States[name] = rows
		}
	}
	if sinks := e.Get("sinks"); sinks != nil {
		b.Expect.Sinks = map[string]*Literal{}
		for _, name := range sinks.Keys {
			rows := literalOf(sinks.Values[name])
			r.rowsOf(rows)
			b.Expect.Outputs = append(b.Expect.Outputs, name)
			b.Expect.Sinks[name] = rows
		}
	}
	if calls := e.Get("queries"); calls != nil {
		for _, c := range calls.List {
			if call, ok := r.testCall(c); ok {
				b.Expect.Calls = append(b.Expect.Calls, call)
			}
		}
	}
	if rejected := e.Get("rejected"); rejected != nil {
		b.Expect.Rejected = literalOf(rejected)
		r.rowsOf(literalOf(rejected))
	}
	if c := e.Get("error"); c != nil {
		want := literalOf(c)
		b.Expect.Error = want
		switch {
		case want.Kind != LiteralText || want.Text == "":
			r.Add(want.at, "", "error must be a substring of the error message, not %s", want.Kind)
		case !last:
			r.Add(c.KeyAt, "", "no batch can follow one that stops the pipeline")
		}
	}
	return b
}

// testCall parses a query call; ok is false if it is invalid.
func (r testReader) testCall(n *setting.Node) (call TestCall, ok bool) {
	literal := func(name string) *Literal { return literalOf(n.Get(name)) }
	call = TestCall{Query: literal("call"), Args: literal("args"), Answer: literal("answer"), Error: literal("error")}
	switch {
	case call.Query == nil: // reported
		return call, false
	case call.Query.Kind != LiteralText:
		r.Add(call.Query.at, "", "call must be the name of a query, not %s", call.Query.Kind)
		return call, false
	case call.Args != nil && call.Args.Kind != LiteralMap:
		r.Add(call.Args.at, "", "arguments must be a mapping, not %s", call.Args.Kind)
		return call, false
	case (call.Answer == nil) == (call.Error == nil):
		r.Add(call.Query.keyAt, "", "a call has either an answer or an error")
		return call, false
	case call.Error != nil && (call.Error.Kind != LiteralText || call.Error.Text == ""):
		r.Add(call.Error.at, "", "error must be a substring of the error message, not %s", call.Error.Kind)
	case call.Answer != nil:
		r.rowsOf(call.Answer)
	}
	return call, true
}

// listOf returns the elements of l, and reports an error if l is not a list.
func (r testReader) listOf(l *Literal, what string) []*Literal {
	if l.Kind != LiteralList {
		r.Add(l.at, "", "%s must be a list, not %s", what, l.Kind)
	}
	return l.List
}

// rowsOf reports an error unless l is a list of mappings.
func (r testReader) rowsOf(l *Literal) {
	for _, row := range r.listOf(l, "rows") {
		if row.Kind != LiteralMap {
			r.Add(row.at, "", "a row must be a mapping, not %s", row.Kind)
		}
	}
}
