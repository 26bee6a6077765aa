package values

import (
	"database/sql"
	"testing"

	"github.com/tridentd/tridentd/internal/test/aged"
	"github.com/tridentd/tridentd/txstate"
)

// copyOrders writes a pipeline that copies the open orders to SQLite, with a key and further settings of the sink.
func (p project) copyOrders(key, settings string) {
	p.write("p.yaml", `pipeline: p
sources:
  changes: {file: {paths: ["*.csv"]}, decode: csv, types: {id: int, customer: string, status: string}}
states:
  orders: {latest: {from: changes, key: id, remove: status == "cancelled"}}
sinks:
  copy:
    from: orders
    sqlite: {path: out.db, table: orders, columns: [id, customer], key: `+key+`, create_table: true}
    `+settings+"\n")
}

func (p project) changeOrders(file, rows string) { p.write(file, "id,customer,status\n"+rows+"\n") }

func (p project) expectCopiedOrders(want string) {
	p.t.Helper()
	db := must(sql.Open("sqlite", p.path("out.db")))
	defer db.Close()
	var got string
	check(p.t, db.QueryRowContext(p.t.Context(), "SELECT group_concat(id, ' ' ORDER BY id) FROM orders").Scan(&got))
	if got != want {
		p.t.Errorf("the table has the orders %s, want %s", got, want)
	}
}

func TestTwoRowsWithOneKeyStopASinkWithoutChanges(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	exits := p.commandsOf("p.yaml")
	p.copyOrders("customer", "")
	p.changeOrders("1.csv", "1,ann,open\n2,bob,open")
	exits(0, runToEnd)
	p.changeOrders("2.csv", "3,bob,open\n2,bob,cancelled")
	exits(0, runToEnd)
	p.expectCopiedOrders("1 3")

	p.changeOrders("3.csv", "4,ann,open")
	expectText(t, exits(exitStopped, runToEnd), "sink copy", "two rows", "ann", "changes: upsert")
	p.expectCopiedOrders("1 3")
	p.copyOrders("customer", "changes: upsert")
	exits(0, runToEnd)
	p.expectCopiedOrders("3 4")
	exits(0, "replay FILE --verify")
}

func TestUpgradingASinkThatHasMissedDeletes(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string]string{"changes: new_values": "1 2 3", "changes: upsert": "1"} {
		p := newProject(t)
		exits := p.commandsOf("p.yaml")
		p.copyOrders("id", "changes: new_values")
		p.changeOrders("1.csv", "1,ann,open\n2,bob,open\n3,cy,open")
		exits(0, runToEnd)
		p.changeOrders("2.csv", "2,bob,cancelled")
		exits(0, runToEnd)
		aged.Store(t, p.path("data/p"), "p", txstate.Semantics9, nil)

		p.copyOrders("id", "")
		expectText(t, exits(exitStopped, runToEnd), setting, "--backfill copy.changes.events", "sinks reset", "--delete")
		exits(0, "query FILE orders")
		p.copyOrders("id", setting)
		if setting == "changes: upsert" {
			exits(0, "migrate FILE --backfill copy.changes.events")
			exits(0, resetCopy)
			p.copyOrders("id", "")
		}
		p.changeOrders("3.csv", "3,cy,cancelled")
		exits(0, runToEnd)
		p.expectCopiedOrders(want)
	}
}
