package values

import (
	"database/sql"
	"fmt"
	"testing"
)

func (p project) createOrdersTable(customerType string) {
	db := must(sql.Open("sqlite", p.path("out.db")))
	defer db.Close()
	must(db.ExecContext(p.t.Context(), "CREATE TABLE orders (id integer, customer "+customerType+" NOT NULL PRIMARY KEY)"))
}

const ordersHead = `pipeline: p
sources:
  changes: {file: {paths: ["*.csv"]}, decode: csv, types: {id: int, customer: string, status: string}}
states:
  orders: {latest: {from: changes, key: id, remove: status == "cancelled"}}
`

const ordersByCustomer = "path: out.db, table: orders, columns: [id, customer], key: customer"

func TestKeysThatTheTableTakesForEqualStopASink(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	exits := p.commandsOf("p.yaml")
	const sinks = "sinks: {copy: {from: orders, sqlite: {" + ordersByCustomer + "%s}}}\n"
	p.createOrdersTable("text COLLATE NOCASE")
	p.write("p.yaml", ordersHead+fmt.Sprintf(sinks, ""))
	p.changeOrders("1.csv", "1,ann,open")
	exits(0, runToEnd)
	p.changeOrders("2.csv", "2,ANN,open")
	expectText(t, exits(exitStopped, runToEnd), "takes for equal", "allow_equal_keys")

	p.write("p.yaml", ordersHead+fmt.Sprintf(sinks, ", allow_equal_keys: true"))
	exits(0, runToEnd)
	p.expectCopiedOrders("1")
	p.changeOrders("3.csv", "1,ann,cancelled")
	exits(0, runToEnd)
	p.expectCopiedOrders("2")
}

func TestSinksOfOneTableWhoseKeysCannotBeMatchedStop(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ column, key, cause string }{
		{"text COLLATE NOCASE", "upper(customer) + '2'", "takes different spellings for equal"},
		{"text", "id > 0", "different types for customer"},
	} {
		p := newProject(t)
		exits := p.commandsOf("p.yaml")
		write := func(option string) {
			p.write("p.yaml", ordersHead+`streams:
  others: {from: orders, steps: [{set: {customer: "`+c.key+`"}}]}
sinks:
  a: {from: orders, sqlite: {`+ordersByCustomer+option+`}}
  b: {from: others, sqlite: {`+ordersByCustomer+`}}
`)
		}
		p.createOrdersTable(c.column)
		p.changeOrders("1.csv", "1,ann,open")
		write("")
		expectText(t, exits(exitInvalid, runToEnd), "sinks a and b", c.cause, "ignore_other_sinks")
		write(", ignore_other_sinks: true")
		exits(0, runToEnd)
		p.expectCopiedOrders("1 1")
	}
}

func TestASinkThatUpsertsStopsBesideOneThatDoesNot(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	exits := p.commandsOf("p.yaml")
	write := func(option string) {
		p.write("p.yaml", ordersHead+`sinks:
  a: {from: orders, sqlite: {`+ordersByCustomer+option+`}}
  b: {from: orders, changes: new_values, sqlite: {`+ordersByCustomer+`}}
`)
	}
	p.createOrdersTable("text")
	p.changeOrders("1.csv", "1,ann,open")
	write("")
	expectText(t, exits(exitInvalid, runToEnd), "sinks a and b", "do not both upsert", "ignore_other_sinks")
	write(", ignore_other_sinks: true")
	exits(0, runToEnd)
	p.expectCopiedOrders("1")
}
