package engine_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
)

func TestTombstonesAndSchemaIDsInJSON(t *testing.T) {
	type event struct{ K string }
	try := func(opts ...engine.SourceOption) (*enginetest.Result, error) {
		p := engine.New("p")
		events := engine.From(p, "in", file.Paths("in"), codec.JSON[event](), opts...)
		engine.Aggregate(engine.GroupBy(events, func(e event) string { return e.K }, "k"), "n", agg.Count[event]("n"))
		tagged := enginetest.Record(batch.Record{Value: []byte("\x00\x00\x00\x00\x07" + `{"k":"a"}`)})
		return enginetest.Try(t, p, enginetest.Input{"in": {`{"k":"a"}`, enginetest.Record(batch.Record{}), tagged}})
	}
	if _, err := try(); !strings.Contains(batch.RemedyOf(err), "engine.SkipTombstones") {
		t.Errorf("without the option: %v", err)
	}
	r, err := try(engine.SkipTombstones)
	if err != nil {
		t.Fatal(err)
	}
	if n := enginetest.State[string, int64](r, "n"); n["a"] != 2 || len(r.Rejected()) != 0 {
		t.Errorf("counts %v, rejected %v", n, r.Rejected())
	}
}
