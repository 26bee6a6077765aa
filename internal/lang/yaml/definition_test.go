package yaml

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/plan"
)

func definitionOf(t *testing.T, yaml string) *plan.Definition {
	t.Helper()
	path := filepath.Join(t.TempDir(), "p.yaml")
	if err := os.WriteFile(path, []byte(yaml), 0o600); err != nil {
		t.Fatal(err)
	}
	p, err := load(path, pipeline.Options{})
	if err != nil {
		t.Fatal(err)
	}
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	return pl.Definition
}

func TestDefinitionSaysWhatDecidesTheResults(t *testing.T) {
	got, err := json.MarshalIndent(definitionOf(t, `
pipeline: words
batch: {max_records: 7}
sources:
  lines: {generate: {kind: words, seed: 1, count: 10}}
streams:
  words:
    from: lines
    steps:
      - filter: len(value) > 1
  counts:
    from: words
    steps:
      - filter: value != "x"
      - group_by: [value]
      - aggregate: {n: count()}
`), "", " ")
	if err != nil {
		t.Fatal(err)
	}
	const want = `{
 "sources": [
  {
   "name": "lines",
   "settings": [
    {
     "name": "input",
     "value": "generated words, seed 1, partitions 1"
    },
    {
     "name": "decode",
     "value": "decode string"
    },
    {
     "name": "on_bad_record",
     "value": "stop",
     "policy": true
    }
   ]
  }
 ],
 "states": [
  {
   "schema": {
    "name": "counts",
    "kind": "aggregate",
    "key": [
     {
      "name": "value",
      "type": "string"
     }
    ],
    "values": [
     {
      "name": "n",
      "type": "int",
      "agg": "count"
     }
    ]
   },
   "ways": [
    {
     "source": "lines",
     "steps": [
      "filter len(value) \u003e 1",
      "filter value != \"x\"",
      "group_by value",
      "aggregate n = count()"
     ]
    }
   ]
  }
 ],
 "flows": [
  {
   "name": "stream counts",
   "text": "stream counts from words\n  filter value != \"x\"\n  group_by value\n  aggregate n = count() in state counts\n",
   "sources": [
    "lines"
   ]
  },
  {
   "name": "stream words",
   "text": "stream words from lines\n  filter len(value) \u003e 1\n",
   "sources": [
    "lines"
   ]
  }
 ]
}`
	if string(got) != want {
		t.Errorf("got %s", got)
	}
}

// Where late rows go is no matter of the state that they are late for: runs over its store go on.
func TestDefinitionLeavesOutWhereLateRowsGo(t *testing.T) {
	of := func(late, sinks string) []plan.StateDefinition {
		return definitionOf(t, `
pipeline: p
sources:
  s: {generate: {kind: users, seed: 1, count: 10}, types: {user: string, at: timestamp}, time: {field: at}}
streams:
  counts:
    from: s
    steps:
      - window: {session: 10s, retention: 1h`+late+`}
      - group_by: [user]
      - aggregate: {n: count()}
`+sinks).States
	}
	was, got := of("", ""), of(", late: behind", "sinks: {out: {from: behind, file: {dir: out}}}\n")
	if len(was) != 2 || !reflect.DeepEqual(got, was) {
		t.Errorf("%+v, without late %+v", got, was)
	}
}
