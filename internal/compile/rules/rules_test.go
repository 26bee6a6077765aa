package rules_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/rel/reltest"
	"github.com/tridentd/tridentd/internal/compile/rules"
)

// The files in testdata write their plans in YAML, so the tests of internal/lang/yaml run them.

// apply applies a rule, which must leave its input as it is, and must have nothing more to do afterwards.
func apply(t *testing.T, rule func(*rel.Plan) *rel.Plan, p *rel.Plan) *rel.Plan {
	t.Helper()
	before := p.String()
	result := rule(p)
	if after := p.String(); after != before {
		t.Errorf("the rule has changed its input from\n%s\nto\n%s", before, after)
	}
	if once, twice := result.String(), rule(result).String(); once != twice {
		t.Errorf("the rule gives\n%s\nand then\n%s", once, twice)
	}
	return result
}

func TestDropNewValues(t *testing.T) {
	var b reltest.Builder
	events := b.Scan("events", "k")
	b.Write("of_stream", events.NewValues(), "k")
	b.Write("of_table", b.Latest("table", events, "k").NewValues().NewValues(), "k")

	p := apply(t, rules.DropNewValues, &b.Plan)
	if p.Outputs[0].End().From != p.Sources[0] {
		t.Errorf("the stream keeps its NewValues:\n%s", p)
	}
	if kept, ok := p.Outputs[1].End().From.(*rel.NewValues); !ok || kept.From != p.Operators[0] {
		t.Errorf("the table should keep exactly one NewValues:\n%s", p)
	}
}

func TestPruneColumns(t *testing.T) {
	var b reltest.Builder
	left := b.Scan("left", "key", "written", "filtered", "computed", "stored", "declared", "unread")
	left.Node.(*rel.Scan).Columns[5].Checked = true
	b.Latest("table", left, "key", "stored")
	right := b.Scan("right", "other_key", "compared", "ignored")
	left = b.Set(left, "unused_result", left.Ref("computed")).Above("filtered", left.Ref("key"))
	joined := b.Join("join", left, "key", right, "other_key")
	b.Write("out", joined.Above("compared", joined.Ref("written")), "written")

	p := apply(t, rules.PruneColumns, &b.Plan)
	for _, c := range []struct {
		node rel.Node
		want string
	}{
		{p.Sources[0], "key written filtered computed stored declared"},
		{p.Sources[1], "other_key compared"},
		{p.Operators[0], "key stored"},
		{p.Operators[1], "written compared"},
	} {
		var names []string
		for _, column := range c.node.Defines() {
			names = append(names, column.Name)
		}
		if got := strings.Join(names, " "); got != c.want {
			t.Errorf("a %T has the columns %q, want %q", c.node, got, c.want)
		}
	}
	for side, want := range [][]rel.ColumnID{{left.Column("written").ID, 0}, {0, right.Column("compared").ID}} {
		if got := p.Operators[1].Base().Inputs[side].Fields; !slices.Equal(got, want) {
			t.Errorf("side %d of the join sends the columns %v, want %v", side, got, want)
		}
	}
}

func TestWriteBlind(t *testing.T) {
	var b reltest.Builder
	events := b.Scan("events", "k")
	silent := func(name string, in reltest.Rows) *rel.Aggregate {
		a := b.Count(name, in, "k").Node.(*rel.Aggregate)
		a.Emit = 0
		return a
	}
	silent("plain", events)
	silent("external", events).State.External = true
	silent("retracted", b.Count("emitted", events, "k"))
	lookup := &rel.StateLookup{In: silent("looked_up", events)}
	lookup.Inputs = []*rel.Input{{Exit: rel.Exit{Step: rel.Step{From: events.Node}, Path: b.NewPath()}}}
	b.Plan.Operators = append(b.Plan.Operators, lookup)

	var blind []string
	for _, op := range apply(t, rules.WriteBlind, &b.Plan).Operators {
		if a, ok := op.(*rel.Aggregate); ok && a.Blind {
			blind = append(blind, a.Name)
		}
	}
	if want := []string{"plain"}; !slices.Equal(blind, want) {
		t.Errorf("%v write blindly, want %v", blind, want)
	}
}
