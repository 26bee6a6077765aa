package yaml

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
)

func TestEmptyDestinationIsRejectedOnlyByOpen(t *testing.T) {
	for _, target := range []string{`http: {url: ""}`, `sqlite: {path: x.db, table: "", columns: value}`} {
		pl, err := parsed(t, `pipeline: p
sources: {a: {generate: {kind: words}}}
streams: {s: {from: a, steps: [{aggregate: {n: count()}}]}}
sinks: {out: {from: a, `+target+`}}
`).Plan()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := pl.Sinks[0].Open(plan.Env{}); batch.CodeOf(err) != batch.CodeConfiguration {
			t.Errorf("%s: Open returns %v", target, err)
		}
	}
}
