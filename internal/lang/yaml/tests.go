package yaml

import (
	"fmt"
	"time"
)

// Test is one test of a pipeline: batches of records and their expected results.
type Test struct {
	Name    string
	Place   string // file and line
	Tables  map[string][]*Literal
	Batches []TestBatch

	r  *reporter
	at pos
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
func (t *Test) ProblemAt(l *Literal, hint, format string, args ...any) Problem {
	at := t.at
	if l != nil {
		at = l.keyAt
	}
	return t.r.problem(at, hint, fmt.Sprintf(format, args...))
}

// PlaceOf returns the file and line of a literal.
func (t *Test) PlaceOf(l *Literal) string { return fmt.Sprintf("%s:%d", t.r.file, l.keyAt.line) }

func testsField() *field {
	rows := func(name, doc, example string) *field {
		return &field{name: name, kind: kindValue, doc: doc, example: example}
	}
	return &field{name: "tests", kind: kindList, doc: "Tests for `tridentd test`. They can also be in `NAME_test.yaml` next to this file.", item: &field{
		name: "test", kind: kindObject, doc: "One test.", fields: []*field{
			{name: "name", kind: kindString, required: true, doc: "The test name."},
			{name: "tables", kind: kindMap, keys: kindName, doc: "Rows that replace static tables' files. Unlisted tables are read from their files.", item: rows("table", "The table's rows, as records.", "")},
			{name: "batches", kind: kindList, required: true, doc: "The batches, in order from txid 1.", item: &field{
				name: "batch", kind: kindObject, doc: "One batch. It may be empty: `{}`.", fields: []*field{
					{name: "records", kind: kindMap, keys: kindRef, doc: "The input records per source. `NAME` is partition 0; `NAME/2` is partition 2.", item: rows("records of", "The records.", "")},
					{name: "clock", kind: kindString, def: "previous batch + 1s", doc: "The batch timestamp (RFC 3339). The first defaults to 2026-01-01T00:00:00Z."},
					{name: "watermark", kind: kindString, def: "derived from the records", doc: "The watermark (RFC 3339) of all event time sources before this batch. Windows that end by then close in this batch."},
					{name: "idle", kind: kindList, item: &field{kind: kindString}, def: "none", example: "idle: [payments]", doc: "Idle sources (`NAME`) or partitions (`NAME/2`). They do not hold back the next batch's watermark."},
					{name: "expect", kind: kindObject, doc: "The expected results after the batch commits.", fields: []*field{
						{name: "states", kind: kindMap, keys: kindName, doc: "All rows of each state to check. Only listed fields are compared; key fields are required.", item: rows("rows of", "The state's rows.", "")},
						{name: "sinks", kind: kindMap, keys: kindName, doc: "All of the batch's records for each sink to check, in order. Only listed fields are compared; `_key` is the key. No destination is contacted.", item: rows("records for", "The records.", "")},
						{name: "queries", kind: kindList, doc: "Query calls made after the batch, and their expected results.", item: &field{
							name: "call", kind: kindObject, doc: "One call, made as over HTTP.", fields: []*field{
								{name: "call", kind: kindValue, required: true, doc: "The query's name."},
								{name: "args", kind: kindValue, def: "none", example: "args: {customer: ann}", doc: "The argument values. Omitted arguments are null."},
								rows("answer", "All result rows. Order matters only if the query sorts. Only listed fields are compared.", "answer: [{country: Sweden, orders: 2}]"),
								{name: "error", kind: kindValue, doc: "Instead of `answer`: a substring of the expected error."},
							},
						}},
						rows("rejected", "The rejected rows, ordered by source, partition and offset; none by default. Compares any of `kind`, `source`, `partition`, `offset`, `key`, `value`, `dead` (became a dead letter), and substrings of `step` and `cause`.", "rejected:\n  - {kind: late, source: views}"),
						{name: "error", kind: kindValue, doc: "A substring of the error that must stop the pipeline. Last batch only."},
					}},
				},
			}},
		},
	}}
}

// testGrammar is the whole of what a file of tests may hold.
func testGrammar() *field {
	return &field{
		name: "test file", kind: kindObject,
		fields: []*field{
			{name: "pipeline", kind: kindString, doc: "The pipeline file.", def: "the test's file without `_test`"},
			func() *field {
				f := testsField()
				f.required = true
				return f
			}(),
		},
	}
}

// loadTestFile reads a file of tests; of is the pipeline's file, if it is named.
func loadTestFile(path string, opts Options) (tests []*Test, of string, err error) {
	src, err := readFile(path)
	if err != nil {
		return nil, "", err
	}
	r, err := reportOn(path, src, yamlDialect)
	if err != nil {
		return nil, "", err
	}
	root := parseSettings(r, opts.lookupEnv(), testGrammar())
	if root == nil {
		return nil, "", r.err()
	}
	tests = testReader{r}.tests(root.get("tests"))
	return tests, root.get("pipeline").str(), r.err()
}

// testReader reads the tests in a file.
type testReader struct{ *reporter }

// tests reads a list of tests, as far as that goes without the pipeline.
func (r testReader) tests(n *node) []*Test {
	if n == nil {
		return nil
	}
	var all []*Test
	names := map[string]bool{}
	for _, c := range n.list {
		t := &Test{Name: c.get("name").str(), Place: fmt.Sprintf("%s:%d", r.file, c.at.line), Tables: map[string][]*Literal{}, r: r.reporter, at: c.at}
		if names[t.Name] {
			r.add(c.get("name").at, "", "two tests have this name")
		}
		names[t.Name] = true
		if tables := c.get("tables"); tables != nil {
			for _, name := range tables.keys {
				t.Tables[name] = r.listOf(literalOf(tables.values[name]), "the rows of a table")
			}
		}
		if batches := c.get("batches"); batches != nil {
			for i, b := range batches.list {
				t.Batches = append(t.Batches, r.testBatch(b, i == len(batches.list)-1))
			}
		}
		all = append(all, t)
	}
	return all
}

func (r testReader) testBatch(n *node, last bool) TestBatch {
	b := TestBatch{Records: map[string][]*Literal{}, Expect: Expectation{States: map[string]*Literal{}}}
	instant := func(name string) (at time.Time) {
		if c := n.get(name); c != nil {
			var err error
			if at, err = time.Parse(time.RFC3339Nano, c.text); err != nil {
				r.add(c.at, "write it as 2026-01-01T00:00:00Z", "%s: %q is not a valid time", name, c.text)
			}
		}
		return at
	}
	b.Clock, b.Watermark = instant("clock"), instant("watermark")
	if idle := n.get("idle"); idle != nil {
		b.Idle = idle.texts()
	}
	if records := n.get("records"); records != nil {
		for _, name := range records.keys {
			b.RecordKeys = append(b.RecordKeys, name)
			b.Records[name] = r.listOf(literalOf(records.values[name]), "records")
		}
	}
	e := n.get("expect")
	if states := e.get("states"); states != nil {
		for _, name := range states.keys {
			rows := literalOf(states.values[name])
			r.rowsOf(rows)
			b.Expect.Names = append(b.Expect.Names, name)
			b.Expect.States[name] = rows
		}
	}
	if sinks := e.get("sinks"); sinks != nil {
		b.Expect.Sinks = map[string]*Literal{}
		for _, name := range sinks.keys {
			rows := literalOf(sinks.values[name])
			r.rowsOf(rows)
			b.Expect.Outputs = append(b.Expect.Outputs, name)
			b.Expect.Sinks[name] = rows
		}
	}
	if calls := e.get("queries"); calls != nil {
		for _, c := range calls.list {
			if call, ok := r.testCall(c); ok {
				b.Expect.Calls = append(b.Expect.Calls, call)
			}
		}
	}
	if rejected := e.get("rejected"); rejected != nil {
		b.Expect.Rejected = literalOf(rejected)
		r.rowsOf(literalOf(rejected))
	}
	if c := e.get("error"); c != nil {
		want := literalOf(c)
		b.Expect.Error = want
		switch {
		case want.Kind != LiteralText || want.Text == "":
			r.add(want.at, "", "error must be a substring of the error message, not %s", want.Kind)
		case !last:
			r.add(c.keyAt, "", "no batch can follow one that stops the pipeline")
		}
	}
	return b
}

// testCall parses a query call; ok is false if it is invalid.
func (r testReader) testCall(n *node) (call TestCall, ok bool) {
	literal := func(name string) *Literal { return literalOf(n.get(name)) }
	call = TestCall{Query: literal("call"), Args: literal("args"), Answer: literal("answer"), Error: literal("error")}
	switch {
	case call.Query == nil: // reported
		return call, false
	case call.Query.Kind != LiteralText:
		r.add(call.Query.at, "", "call must be the name of a query, not %s", call.Query.Kind)
		return call, false
	case call.Args != nil && call.Args.Kind != LiteralMap:
		r.add(call.Args.at, "", "arguments must be a mapping, not %s", call.Args.Kind)
		return call, false
	case (call.Answer == nil) == (call.Error == nil):
		r.add(call.Query.keyAt, "", "a call has either an answer or an error")
		return call, false
	case call.Error != nil && (call.Error.Kind != LiteralText || call.Error.Text == ""):
		r.add(call.Error.at, "", "error must be a substring of the error message, not %s", call.Error.Kind)
	case call.Answer != nil:
		r.rowsOf(call.Answer)
	}
	return call, true
}

// listOf takes a list, or reports that it is none.
func (r testReader) listOf(l *Literal, what string) []*Literal {
	if l.Kind != LiteralList {
		r.add(l.at, "", "%s must be a list, not %s", what, l.Kind)
	}
	return l.List
}

// rowsOf reports what is no list of rows.
func (r testReader) rowsOf(l *Literal) {
	for _, row := range r.listOf(l, "rows") {
		if row.Kind != LiteralMap {
			r.add(row.at, "", "a row must be a mapping, not %s", row.Kind)
		}
	}
}
