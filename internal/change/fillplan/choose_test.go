package fillplan_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/spec"
)

// TestChoose runs the files in testdata. They have these commands:
//
//	sql, yaml  compile the input, and list its operators. Those that SQL names by a digest are numbered instead.
//	go         does the same for program
//	fill       chooses how to fill the operators in the input; all others keep their rows
//
// The arguments of fill are the lists gone and unread (sources), edited, empty and whole (operators), and from-input.
func TestChoose(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var p *pipeline
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "fill" {
				return p.describe(fillplan.Choose(p.request(t, d)))
			}
			p = compile(t, d)
			return p.String()
		})
	})
}

func program() *engine.Pipeline {
	p := engine.New("p")
	same := func(s string) string { return s }
	count := engine.Count[string]("n")
	orders := engine.From(p, "orders", kafka.New("localhost:1").Topics("orders"), codec.String())
	table := engine.Latest(engine.From(p, "people", kafka.New("localhost:1").Topics("people"), codec.String()), "customers", same)
	rows := engine.FromTable(table)
	engine.AggregateAllRows(rows, "total", count)
	engine.AggregateAllRows(engine.SemiJoinRows(rows, rows, "joined", same, same), "pairs", count)
	engine.AggregateAllRows(engine.MergeRows(rows, engine.Inserts(engine.NewValues(rows))), "versions", count)
	found := engine.Lookup(orders, table, same, func(s string, _ *string) string { return s })
	engine.AggregateAllRows(engine.Inserts(found), "found", count)
	processed := engine.ProcessRows(rows, func(*engine.Batch, string, func(string)) error { return nil })
	engine.AggregateAllRows(processed, "processed", count)
	return p
}

type pipeline struct {
	is        plan.Definition
	operators []plan.FillOperator
	short     map[string]string // the name of each operator in the test file
}

func compile(t *testing.T, d *datadriven.TestData) *pipeline {
	source := program()
	if d.Cmd != "go" {
		parsed, err := spec.Parse("p."+d.Cmd, []byte(d.Input), spec.Options{})
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		source = engine.FromSpec(parsed)
	}
	compiled, err := source.Plan()
	if err != nil {
		d.Fatalf(t, "%v", err)
	}
	p := &pipeline{is: definition.Of(compiled), operators: compiled.RowFiller.Operators(), short: map[string]string{}}
	numbered := 0
	for _, o := range p.operators {
		p.short[o.Name] = o.Name
		if p.is.Roles.IsOperator(o.Name) {
			numbered++
			p.short[o.Name] = fmt.Sprint("op", numbered)
		}
	}
	return p
}

// list formats the operators among some states.
func (p *pipeline) list(states []string) string {
	var names []string
	for _, o := range p.operators {
		if slices.Contains(states, o.Name) {
			names = append(names, p.short[o.Name])
		}
	}
	return strings.Join(names, " ")
}

func (p *pipeline) String() string {
	var b strings.Builder
	for _, o := range p.operators {
		fmt.Fprintf(&b, "%s: rows [%s] past [%s] sources %v\n", p.short[o.Name], p.list(o.Rows), p.list(o.Past), o.Sources)
	}
	return b.String()
}

func (p *pipeline) request(t *testing.T, d *datadriven.TestData) fillplan.Request {
	argument := func(key string) (names []string) {
		d.MaybeScanArgs(t, key, &names)
		for _, o := range p.operators {
			if i := slices.Index(names, p.short[o.Name]); i >= 0 {
				names[i] = o.Name
			}
		}
		return names
	}
	q := fillplan.Request{
		Is: &p.is, Operators: p.operators, HasRows: func(string) bool { return true },
		Empty: argument("empty"), FromInput: d.HasArg("from-input"),
		Facts: fillplan.Facts{Unread: argument("unread"), WholeWindows: argument("whole")},
	}
	for _, s := range p.is.States {
		if slices.Contains(strings.Fields(d.Input), p.short[p.is.Roles.Owner(s.Schema.Name)]) {
			q.Filled = append(q.Filled, s.Schema.Name)
		}
	}
	for _, name := range argument("gone") {
		q.Losses = append(q.Losses, fillplan.Loss{Source: name, Text: "input of " + name})
	}
	for _, name := range argument("edited") {
		q.Losses = append(q.Losses, fillplan.Loss{State: name, Text: "edit of " + p.short[name]})
	}
	return q
}

func (p *pipeline) describe(fills *fillplan.Plan) string {
	var b strings.Builder
	line := func(label string, states []string) {
		if len(states) > 0 {
			fmt.Fprintf(&b, "%s: %s\n", label, p.list(states))
		}
	}
	line("without earlier input", fills.Emptied)
	line(fmt.Sprint("replay of ", fills.Sources), fills.Replayed)
	line("  scratch", fills.Scratch)
	for _, s := range fills.Steps {
		line(s.Way.String(), s.States)
		line("  reads closed windows", s.Closed)
		line("  closes windows", s.Closing)
		line("  reads views", slices.Sorted(maps.Values(s.Views)))
	}
	for _, e := range fills.Losses {
		line("loses "+e.Text, e.States)
	}
	return b.String()
}
