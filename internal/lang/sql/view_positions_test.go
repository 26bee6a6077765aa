package sql

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
)

// The aggregate takes the elements in the order of their positions, which are not among the columns of the view.
func TestAnAggregateReadsThePositionsOfAViewsLeftJoin(t *testing.T) {
	pl := compileText(t, `
CREATE TABLE lists (k int, items int[]) WITH (connector = 'file', paths = 'lists', format = 'json');
CREATE MATERIALIZED VIEW elements AS SELECT k, item FROM lists LEFT JOIN unnest(items) item ON item > k;
CREATE TABLE joined WITH (connector = 'file', dir = 'joined', changes.op = 'op') AS
  SELECT string_agg(item::text, ',') AS items FROM elements GROUP BY k;`)
	r := enginetest.Run(t, engine.Wrap(pl), enginetest.Input{"lists": {`{"k":2,"items":[5,1,3,4]}`}})
	if got := netChanges(r, "joined", 1); len(got) != 1 || !strings.Contains(got[0], `"5,3,4"`) {
		t.Errorf("the sink has got %s", got)
	}
}
