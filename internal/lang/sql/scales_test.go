package sql

import (
	"testing"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/engine/enginetest"
)

func TestGoReadsAViewThatStoresScales(t *testing.T) {
	p := pipelineOf(t, `
		CREATE TABLE fees (k text, fee numeric(6,2)) WITH (connector = 'file', paths = 'f', format = 'json');
		CREATE MATERIALIZED VIEW totals AS SELECT k, coalesce(sum(fee), 0) AS total FROM fees GROUP BY k;`)
	r := enginetest.Run(t, p, enginetest.Input{"fees": {`{"k":"a","fee":16.5}`}})
	totals := enginetest.State[string, struct{ Total decimal.Decimal }](r, "totals")
	if got := totals["a"].Total.String(); got != "16.5" {
		t.Errorf("the total is %s", got)
	}
}
