//go:build !record

package compat

import (
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan/released"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/txstate"
)

// A task replaces its decoder between the batches of semantics versions 3 and 4, as in a run that has finished a recorded
// batch of 5435f998. The new decoder must report the columns too.
func TestALostColumnIsNoticedAfterABatchOfTheThirdRelease(t *testing.T) {
	t.Parallel()
	p, err := spec.Parse("p.sql", []byte(`CREATE TABLE items (id int PRIMARY KEY, price int)
		WITH (connector = 'file', paths = 'in.jsonl', format = 'debezium');`), spec.Options{})
	check(t, err)
	pl, err := released.Unwrap(p.Plan())
	check(t, err)

	var steps []scripted.Step
	for i, column := range []string{"price", "price", "renamed"} {
		event := fmt.Appendf(nil, `{"schema":{"type":"struct","fields":[{"field":"after","type":"struct","fields":[`+
			`{"type":"int32","field":"id"},{"type":"int32","field":%q}]}]},`+
			`"payload":{"op":"u","after":{"id":1,%[1]q:5},"source":{"table":"items","lsn":%d,"ts_ms":%[2]d}}}`, column, i+1)
		steps = append(steps, scripted.Step{Records: map[batch.Partition][]batch.Record{
			{Source: "items", Topic: "in.jsonl"}: {{Value: event}},
		}})
	}
	script, err := scripted.NewScript(pl, "test", nil, steps)
	check(t, err)
	script.Input().Batches[0].Semantics = txstate.Semantics3
	db, err := scripted.OpenMemory(t.Context(), pl)
	check(t, err)
	defer db.Close()
	err = script.Input().Run(t.Context(), script.Plan(pl), db, scripted.Circumstances{Procs: 1, Pending: 1})
	if batch.CodeOf(err) != batch.CodeColumnMissing {
		t.Errorf("got %v, want the code %s", err, batch.CodeColumnMissing)
	}
}
