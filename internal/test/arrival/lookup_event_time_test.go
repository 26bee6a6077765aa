package arrival

import (
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/spec"
)

const (
	nextStep   = "\n      - "
	setRule    = "set: {rule: r.id}"
	overByTime = "over: {per: [k], rows: 1, set: {rule: max(r.id)}}"
)

func TestALookupAfterAnOperatorKeepsTheEventTime(t *testing.T) {
	orders := every(7*time.Hour, 8)
	for _, before := range []string{
		"dedup: {by: [id], ttl: 1h}",
		"lookup: {state: rule, key: k, as: first}",
		"dedup: {by: [id]}" + nextStep + "lookup: {state: rule, key: k, as: first, as_of: at}",
		"over: {per: [k], rows: 2, set: {n: count()}}",
	} {
		t.Run(before, func(t *testing.T) {
			pl := inFile(t, "p.yaml", yamlText, "steps:", "steps:"+nextStep+before, setRule, overByTime)
			r := newTrial(t, pl, batchOf("orders", orders...), batchOf("rules", every(day, 4)...)).run()
			r.expect(0, orders[:7]...)
			r.compareWithCluster()
		})
	}
}

func TestALookupAfterADedupRejectsLateRowsOnlyIfAStepNeedsTheTime(t *testing.T) {
	for late, last := range []string{setRule, overByTime} {
		pl := inFile(t, "p.yaml", yamlText, "steps:", "steps:"+nextStep+"dedup: {by: [id]}", setRule, last)
		r := newTrial(t, pl, batchOf("rules", 0, day), batchOf("orders", 2*time.Hour), batchOf("orders", time.Hour))
		r.run().expect(int64(late))
	}
}

func TestALookupAsOfAnotherTimeHasNoEventTime(t *testing.T) {
	text := strings.NewReplacer("steps:", "steps:"+nextStep+"dedup: {by: [id]}", setRule, overByTime,
		"at: timestamp", "at: timestamp, due: timestamp", "as_of: at", "as_of: due").Replace(yamlText)
	_, err := spec.Parse("p.yaml", []byte(text), spec.Options{})
	if err == nil || !strings.Contains(err.Error(), "needs event time") {
		t.Errorf("got %v", err)
	}
}
