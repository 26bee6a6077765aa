//go:build realsql

package pgtables_test

import (
	"strconv"
	"testing"

	"github.com/tridentd/tridentd/connect/postgres"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// parsedCents reads whole euros.
type parsedCents int64

func (c *parsedCents) UnmarshalJSON(b []byte) error {
	euros, err := strconv.Atoi(string(b))
	*c = parsedCents(100 * euros)
	return err
}

// The database has written the JSON, so the rule for stored Go values must not apply to it.
func TestPostgresJSONIsReadByItsUnmarshaler(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, `CREATE TABLE t (id bigint PRIMARY KEY, price jsonb); INSERT INTO t VALUES (1, '{"net": 12}')`)
	type row struct {
		ID    int64
		Price struct{ Net parsedCents }
	}
	p := engine.New("shop")
	table := engine.Replicate[int64, row](p, "t", postgres.Database{URL: r.URL}.Table("t"), "id")
	rows := engine.GroupRows(engine.FromTable(table), func(v row) parsedCents { return v.Price.Net }, "cents")
	engine.AggregateRows(rows, "counts", engine.Count[row]("n"))
	r.Job = e2e.GoJob(t, p)
	r.Run(0)
	r.Holds("counts", "1200,1")
}
