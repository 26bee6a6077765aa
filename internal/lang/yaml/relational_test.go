package yaml

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/rules"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/plan"
)

// These tests belong to the packages rel and rules, whose test files they run. They are here because the files write
// their plans as YAML.

func parseCase(t *testing.T, d *datadriven.TestData) *pipeline.Pipeline {
	p, err := Parse("p.yaml", []byte(d.Input), pipeline.Options{Dir: "testdata/data"})
	if err != nil {
		d.Fatalf(t, "%v", err)
	}
	return p
}

// Each rule has a file that shows plans as the earlier rules leave them, and after the rule.
func TestRules(t *testing.T) {
	for i, rule := range rules.All {
		t.Run(rule.Name, func(t *testing.T) {
			datadriven.RunTest(t, "../../compile/rules/testdata/"+rule.Name, func(t *testing.T, d *datadriven.TestData) string {
				p := &parseCase(t, d).Binder.Written
				for _, earlier := range rules.All[:i] {
					p = earlier.Apply(p)
				}
				before, stored := p.String(), marshal(t, p)
				after := rule.Apply(p).String()
				if !bytes.Equal(marshal(t, p), stored) {
					d.Fatalf(t, "the rule has modified its input")
				}
				return "== before\n" + before + "== after\n" + after
			})
		})
	}
}

func TestDerivedProperties(t *testing.T) {
	datadriven.RunTest(t, "../../compile/rel/testdata/properties", func(t *testing.T, d *datadriven.TestData) string {
		return parseCase(t, d).Binder.Optimized.String()
	})
}

func marshal(t *testing.T, p *rel.Plan) []byte {
	t.Helper()
	text, err := p.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// useStoredPlan makes a pipeline run the plan that is read back from its stored form.
func useStoredPlan(t *testing.T, p *pipeline.Pipeline) {
	t.Helper()
	text := marshal(t, p.Binder.Optimized)
	read, err := rel.Unmarshal(text, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := read.String(), p.Binder.Optimized.String(); got != want || !bytes.Equal(marshal(t, read), text) {
		t.Fatalf("the stored plan is read as\n%s\nwant\n%s", got, want)
	}
	p.Binder.Optimized = read
}

func TestEveryKindOfNodeCanBeStored(t *testing.T) {
	files, err := filepath.Glob("../../compile/rel/testdata/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	kinds := map[string]bool{}
	for _, file := range files {
		p, err := load(file, pipeline.Options{Dir: "testdata/data"})
		if err != nil {
			t.Fatal(err)
		}
		useStoredPlan(t, p)
		for _, n := range p.Binder.Optimized.Nodes() {
			kinds[fmt.Sprintf("%T", n)] = true
		}
	}
	if want := 23; len(kinds) != want {
		t.Errorf("the plans have %d kinds of nodes, want %d: %v", len(kinds), want, kinds)
	}
}

func TestAStoredPlanComputesTheSameStates(t *testing.T) {
	t.Parallel()
	load := func() *pipeline.Pipeline {
		p, err := load(examples+"/flights/flights.yaml", pipeline.Options{})
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	stored := load()
	useStoredPlan(t, stored)
	if got, want := drain(t, stored, t.TempDir(), 2), drain(t, load(), t.TempDir(), 2); got != want {
		t.Errorf("the states have the digest %x, want %x", got, want)
	}
}

func TestAStoredPlanThatCannotRunIsRefused(t *testing.T) {
	const src = `
pipeline: p
sources: {in: {file: {paths: [in.jsonl]}, decode: json}}
streams: {out: {from: in, steps: [{aggregate: {n: max(shout(name))}}]}}
`
	p, err := Parse("p.yaml", []byte(src), pipeline.Options{Functions: []pipeline.Func{pipeline.Function("shout", strings.ToUpper, scalar.Pure)}})
	if err != nil {
		t.Fatal(err)
	}
	text := string(marshal(t, p.Binder.Optimized))
	if strings.Contains(text, "in.jsonl") {
		t.Errorf("the stored plan has a connector's settings:\n%s", text)
	}
	functions, _ := scalar.NewFunctions(p.Customs())
	if _, err := rel.Unmarshal([]byte(text), functions); err != nil {
		t.Fatal(err)
	}
	for _, c := range [][3]string{
		{`"shout"`, `"whisper"`, "there is no function whisper()"},
		{`"Version":1`, `"Version":2`, "it has version 2"},
		{`"Kind":"Scan"`, `"Kind":"Recursion"`, "this build has no such node"},
		{`"Links":[1,0]`, `"Links":[7,0]`, "do not fit together"},
	} {
		_, err := rel.Unmarshal([]byte(strings.Replace(text, c[0], c[1], 1)), functions)
		if err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("with %s: %v, want %q", c[1], err, c[2])
		}
	}
}

// A value of unknown type that is a constant was accepted as a condition, and panicked when a task compiled it.
func TestAConstantThatIsNoConditionIsReported(t *testing.T) {
	_, err := Parse("p.yaml", []byte(`
pipeline: p
sources: {in: {file: {paths: [in.jsonl]}, decode: json}}
streams: {out: {from: in, steps: [{filter: 'parse_json("1")'}, {aggregate: {n: count()}}]}}
`), pipeline.Options{})
	if err == nil || !strings.Contains(err.Error(), "filter needs a bool") {
		t.Errorf("got %v", err)
	}
}

func TestALookupInAStateThatIsNamedTwiceIsReported(t *testing.T) {
	_, err := Parse("p.yaml", []byte(`
pipeline: p
sources: {in: {file: {paths: [in.jsonl]}, decode: json, types: {at: timestamp}, time: {field: at, lateness: 0s}}}
states: {rates: {latest: {from: in, key: id, history: 1d}}}
streams:
  totals:
    from: in
    steps: [{lookup: {state: rates, key: id, as: r, as_of: at}}, {aggregate: {n: count()}, state: rates}]
`), pipeline.Options{})
	if err == nil || !strings.Contains(err.Error(), "state rates is already written") {
		t.Errorf("got %v", err)
	}
}

func planOf(t *testing.T, src string, functions ...pipeline.Func) *plan.Plan {
	t.Helper()
	p, err := Parse("p.yaml", []byte(src), pipeline.Options{Functions: functions, Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	pl, err := p.Compile()
	if err != nil {
		t.Fatal(err)
	}
	return pl
}

func TestCreatingATaskIsLinearInItsPaths(t *testing.T) {
	allocations := func(merges int) float64 {
		src, from := "pipeline: p\nsources: {in: {file: {paths: [in.jsonl]}, decode: json}}\nstreams:\n", "in"
		for i := range merges { // each doubles the paths
			src += fmt.Sprintf("  a%d: {from: %s, steps: [{filter: x > 0}]}\n  b%[1]d: {from: %[2]s, steps: [{filter: x < 0}]}\n", i, from)
			from = fmt.Sprintf("[a%d, b%[1]d]", i)
		}
		source := planOf(t, src+"  out: {from: "+from+", steps: [{group_by: [k]}, {aggregate: {n: sum(x)}}]}\n").Sources[0]
		return testing.AllocsPerRun(1, func() { source.NewTask() })
	}
	if few, many := allocations(3), allocations(6); many > 12*few {
		t.Errorf("%v allocations for 8 paths, and %v for 64", few, many)
	}
}

func TestOnlyDeterministicStepsDeriveAStateFromAnother(t *testing.T) {
	for purity, derived := range map[scalar.Purity]bool{scalar.Pure: true, scalar.Outside: false} {
		pl := planOf(t, `
pipeline: p
sources: {in: {file: {paths: [in.jsonl]}, decode: json, types: {k: string}}}
streams:
  a: {from: in, steps: [{group_by: [k]}, {aggregate: {n: count()}}]}
  b: {from: a, steps: [{set: {c: shout(k)}}, {group_by: [c]}, {aggregate: {n: sum(n)}}]}
`, pipeline.Function("shout", strings.ToUpper, purity))
		var states []string
		for _, s := range pl.Definition.States {
			if strings.HasPrefix(s.Schema.Name, "b") {
				states = append(states, s.Schema.Name)
			}
		}
		if got := pl.FillPlanner.States(states) != nil; got != derived {
			t.Errorf("with a function that is %s, %v can be derived: %t", purity, states, got)
		}
	}
}
