package upgrade_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

// A key of the type float is stored as version 1 stored an untyped one. The tests run with that type, and then remove it.
const floatKeys = `
pipeline: p
sources:
  in: {file: {paths: [f]}, decode: json, types: {v: float, k: string}}
  other: {file: {paths: [f]}, decode: json}
states:
  names: {static: {file: {paths: [names]}, decode: json, key: k}}
streams:
  by_value: {from: in, steps: [{group_by: v}, {aggregate: {n: count()}}]}
  total: {from: other, steps: [{aggregate: {n: count()}}]}
  matched: {from: in, steps: [{lookup: {state: names, key: k, as: name}}, {aggregate: {n: count()}}]}
`

func TestNumberKeys(t *testing.T) {
	t.Parallel()
	for number, want := range map[string]findings{"2.0": {"number-keys": {"by_value", "matched"}}, "2.5": nil} {
		p := newProject(t, "p.yaml", floatKeys)
		p.put("f", `{"k":"a","v":`+number+`}`)
		p.put("names", `{"k":"a"}`)
		p.run(nil)
		p.expect(always(1), nil)
		p.text = strings.Replace(p.text, "v: float, ", "", 1)
		p.expect(always(1), want)
		p.expect(always(2), nil)
	}
}

func TestAnUntypedDistinctMayHaveSplitNumbers(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.yaml", `
pipeline: p
sources:
  in: {file: {paths: [f]}, decode: json, types: {n: int}}
streams:
  untyped: {from: in, steps: [{aggregate: {x: approx_count_distinct(v)}}]}
  typed: {from: in, steps: [{aggregate: {x: approx_count_distinct(n)}}]}
  empty: {from: in, steps: [{filter: n > 1}, {group_by: n}, {aggregate: {x: approx_count_distinct(v)}}]}
`)
	p.put("f", `{"n":1,"v":2}`)
	p.run(nil)
	p.expect(always(1), findings{"number-keys": {"untyped"}})
	p.expect(always(2), nil)
	p.expectGathering(always(1), always(2))
}

func TestAggregatesThatCountedUpdates(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.yaml", `
pipeline: p
sources:
  in: {file: {paths: [f]}, decode: json, types: {k: string}}
streams:
  by_key: {from: in, steps: [{group_by: k}, {aggregate: {n: count()}}]}
  keys: {from: by_key, steps: [{aggregate: {n: count()}}]}
`)
	p.put("f", `{"k":"a"}`)
	p.run(nil)
	withoutGroups := func(was *plan.Definition) {
		was.States = slices.DeleteFunc(was.States, func(s plan.StateDefinition) bool {
			return s.Schema.Name == plan.RoleGroups.Of("keys")
		})
	}
	p.expect(always(1), nil)
	p.expect(always(1), findings{"retractions": {"keys"}}, withoutGroups)
}
