//go:build !record

package compat

import "testing"

const fractionalRow = `{"id":3,"k":2,"v":1.5}` + "\n"

func TestOutlivedPlansAreReplacedBeneathARecordedBatch(t *testing.T) {
	t.Parallel()
	w := unpack(t, "7e3183f9/fault-outlived-tables")
	w.grow("in/a.jsonl", []byte(fractionalRow))
	w.do(runLine)
	for _, view := range []string{"retyped", "corrected", "harmless"} {
		w.expectView(view, `[{"n":3}]`)
	}
	if d := difference(w.read("sqlite result"), parseRows(t, []byte(`[{"k":"1","n":"2"},{"k":"2","n":"1"}]`)), nil); d != "" {
		t.Errorf("the sink: %s", d)
	}
	w.expectViewsOfANewPipeline("retyped", "corrected", "harmless")
	w.expectOrdinaryStart()
	w.verify()
}
