package spectest_test

import (
	"testing"

	"github.com/tridentd/tridentd/spec/spectest"
)

func TestNumbersAndStringsInDocuments(t *testing.T) {
	const pipeline = `pipeline: p
sources:
  s:
    file: {paths: [nowhere.jsonl]}
    decode: json
streams:
  rows:
    from: s
    steps:
      - set: {price: decimal(price)}
  lists:
    from: rows
    steps:
      - aggregate: {ns: collect(n), prices: collect(price)}
sinks:
  out:
    from: rows
    kafka: {brokers: [127.0.0.1:1], topic: out}
    fields: [n, doc]
tests:
  - name: documents
    batches:
      - records:
          s: [{n: 1, price: "2.50", doc: {a: 1, b: [true, null, "1"]}}]
        expect: `
	for expect, passes := range map[string]bool{
		`{states: {lists: [{ns: [1.0]}]}}`:       true,
		`{states: {lists: [{ns: ["1"]}]}}`:       false,
		`{states: {lists: [{prices: [2.50]}]}}`:  true,
		`{states: {lists: [{prices: ["2.5"]}]}}`: true,
		`{states: {lists: [{prices: [2.51]}]}}`:  false,
		`{sinks: {out: [{n: "1"}]}}`:             true,
		`{sinks: {out: [{n: "2"}]}}`:             false,

		`{sinks: {out: [{doc: {b: [true, null, "1"], a: 1}}]}}`:   true,
		`{sinks: {out: [{doc: {b: [true, null, "1"], a: "1"}}]}}`: false,
		`{sinks: {out: [{doc: {b: ["true", null, "1"], a: 1}}]}}`: false,
		`{sinks: {out: [{doc: {b: [true, 0, "1"], a: 1}}]}}`:      false,
		`{sinks: {out: [{doc: {b: [true, null, "1"]}}]}}`:         false,
	} {
		p, tests, err := load(t, "p.yaml", map[string]string{"p.yaml": pipeline + expect})
		if err != nil {
			t.Fatal(err)
		}
		out, err := spectest.RunTest(t.Context(), p, tests[0], spectest.Options{})
		if err != nil {
			t.Fatal(err)
		}
		if passed := len(out.Failures) == 0; passed != passes {
			t.Errorf("%s: passed is %t, want %t: %q", expect, passed, passes, out.Failures)
		}
	}
}
