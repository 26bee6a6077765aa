package compute

import (
	"reflect"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

func TestInitialSemanticsNullLeadingEmptyValues(t *testing.T) {
	empty, x := []byte{}, []byte("x")
	got := []sink.Record{
		{Key: empty, Value: empty, Headers: []batch.Header{{Key: "h", Value: empty}}}, {Key: empty, Value: x}, {Key: empty},
	}
	want := []sink.Record{{Headers: []batch.Header{{Key: "h"}}}, {Value: x}, {Key: empty}}
	nullLeadingEmpties(got)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

func TestInitialSemanticsSpareSinksThatKeepEmptyValues(t *testing.T) {
	p := &Program{Shards: 1, plan: &plan.Plan{Computation: plan.Computation{Sinks: []*plan.Sink{{Name: "new", KeepsEmpty: true}, {Name: "old"}}}}}
	out := &exchange.TaskOutput{Sinks: [][]sink.Record{{{Value: []byte{}}}, {{Value: []byte{}}}}}
	j := &Job{Batch: &batch.Batch{}, Semantics: txstate.SemanticsInitial}
	res := &Result{Job: j, Tasks: []Task{{TaskOutput: out}}}
	if err := p.assembleSinks(res, make([]Given, 2)); err != nil {
		t.Fatal(err)
	}
	for i, s := range p.plan.Sinks {
		if value := res.Outputs[i].Parts[0].Records[0].Value; (value != nil) != s.KeepsEmpty {
			t.Errorf("sink %s has the value %#v", s.Name, value)
		}
	}
}
