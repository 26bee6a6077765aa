package sqldiff

import (
	"fmt"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/txstate"
)

// workOfBusyKey returns the rows that a query examines for the streams o, p and q. Each batch has one record of each, a
// second after the previous ones. They have the same key, and only those of one batch have the same id.
func workOfBusyKey(t *testing.T, query string, batches int) (examined int64) {
	t.Helper()
	const table = `CREATE TABLE %s (id int, k int, big bigint, amount numeric, at timestamptz, due timestamptz)
		WITH (connector = 'file', paths = '%[1]s', format = 'json', event_time = 'at', lateness = '0s');`
	streams := []string{"o", "p", "q"}
	var file []byte
	for _, name := range streams {
		file = fmt.Appendf(file, table, name)
	}
	file = fmt.Appendf(file, "CREATE MATERIALIZED VIEW v WITH (emit = 'final') AS %s", query)
	p, err := spec.Parse("p.sql", file, spec.Options{})
	if err != nil {
		t.Fatal(err)
	}
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	var steps []scripted.Step
	for i := range batches {
		at := time.Date(2024, 1, 1, 0, 0, i, 0, time.UTC).Format(time.RFC3339)
		row := fmt.Appendf(nil, `{"id":%d,"k":1,"big":1,"amount":1,"at":%q,"due":%[2]q}`, i, at)
		step := scripted.Step{Records: map[batch.Partition][]batch.Record{}}
		for _, name := range streams {
			partition, err := scripted.ParsePartition(pl, name)
			if err != nil {
				t.Fatal(err)
			}
			step.Records[partition] = []batch.Record{{Value: row}}
		}
		steps = append(steps, step)
	}
	script, err := scripted.NewScript(pl, "growth", nil, steps)
	if err != nil {
		t.Fatal(err)
	}
	db, err := scripted.OpenMemory(t.Context(), pl)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var m monitor.Monitor
	count := func(*txstate.Entry) {
		examined = 0 // the usage includes the earlier batches
		for _, stage := range m.Running()[0].Usage() {
			examined += stage.Examined
		}
	}
	c := scripted.Circumstances{Procs: 1, Pending: 1, OnCommit: count}
	if err := script.Input().Run(monitor.With(t.Context(), &m), script.Plan(pl), db, c); err != nil {
		t.Fatal(err)
	}
	return examined
}

func TestAnAntiJoinTestsMatchedRowsAgainOnlyIfItsConditionCanFail(t *testing.T) {
	t.Parallel()
	const (
		orders = "SELECT o.id FROM o JOIN q ON q.id = o.id AND q.at BETWEEN o.at AND o.at + interval '1 second'"
		unpaid = " WHERE NOT EXISTS (SELECT FROM p WHERE p.k = o.k AND p.at BETWEEN o.at AND o.at + interval '1 hour' AND %s)"
		union  = "SELECT id FROM (SELECT id, k, at, at AS due FROM o UNION ALL SELECT id, k, at, due FROM q) o" + unpaid
		direct = "SELECT id FROM o" + unpaid + "; CREATE MATERIALIZED VIEW w AS SELECT count(*) FROM q"
	)
	for _, tc := range []struct {
		query, condition string
		isLinear         bool
	}{
		{direct, "p.id >= o.id", true},
		{direct, "p.big >= o.k", true},
		{direct, "p.amount >= o.k", true},
		{direct, "p.at - interval '1 day' < o.due", true},
		{orders + unpaid, "p.id >= q.id", true},
		{union, "o.due <= p.at", true},
		{direct, "p.k / o.k = 1", false},
		{orders + unpaid, "q.due + interval '1 day' > p.at", false},
		{union, "o.due + interval '1 day' > p.at", false},
		{direct, "p.at - interval '40000 days' < o.due", false},
		{direct, "p.due + interval '1 day' > o.due", false}, // it can leave the range of timestamps
	} {
		query := fmt.Sprintf(tc.query, tc.condition)
		small, large := workOfBusyKey(t, query, 50), workOfBusyKey(t, query, 200)
		if small == 0 || (large <= 5*small) != tc.isLinear {
			t.Errorf("%s\nwith four times the rows, the work grows from %d to %d", query, small, large)
		}
	}
}
