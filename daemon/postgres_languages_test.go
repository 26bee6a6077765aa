//go:build realsql

package daemon_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/postgres"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/sqlsink"
)

// This file checks follow_schema and repairs in YAML and Go, with a sink that mirrors the table of createShop.

const createMirror = "; CREATE TABLE mirror (id text PRIMARY KEY, customer text, written serial)"

// mirrorOrders takes the key for a K, and the amount for an A.
func mirrorOrders[K, A int64 | string](url string) *engine.Pipeline {
	type order struct {
		ID       K
		Customer string
		Amount   A
	}
	type mirrored struct {
		ID       K      `json:"id"`
		Customer string `json:"customer"`
	}
	p := engine.New("shop")
	db := postgres.Database{URL: url, FollowSchema: true, CheckEvery: 200 * time.Millisecond}
	orders := engine.FromTable(engine.Replicate[K, order](p, "orders", db.Table("orders"), "id"))
	rows := engine.MapRows(orders, func(o order) mirrored { return mirrored{o.ID, o.Customer} })
	engine.UpsertTo(rows, "mirror", sqlsink.Postgres[mirrored](url, "mirror", "id", "customer").Key("id"))
	return p
}

func TestPostgresFollowsTheSchemaInGo(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop+createMirror)
	r.job = goJob(t, mirrorOrders[int64, int64](r.url))
	r.keepsMirror(
		func() { r.goes[0] = mirrorOrders[int64, string](r.url) },
		func() { r.goes[0] = mirrorOrders[string, string](r.url) })
}

func TestPostgresFollowsTheSchemaInYAML(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop+createMirror+"; ALTER TABLE mirror ADD amount text")
	r.job = newJob(t, nil, fmt.Sprintf(`pipeline: shop
connections: {postgres: {url: %q, follow_schema: true, check_every: 200ms}}
sources:
  changes: {postgres: {table: orders}, types: {id: int, customer: string, amount: int}}
states:
  orders: {latest: {from: changes, key: id}}
sinks:
  mirror: {from: orders, postgres: {table: mirror, columns: [id, customer, amount], key: id}, changes: upsert}
`, r.url))
	r.keepsMirror(func() { r.replace("amount: int", "amount: string") }, func() { r.replace("id: int", "id: string") })
}

func (r *replicated) isMirrored() bool {
	return slices.Equal(r.answer("SELECT id, customer FROM mirror"), r.answer("SELECT id::text, customer FROM orders"))
}

// keepsMirror takes the pipeline through some events. Its arguments declare a column as a string.
func (r *replicated) keepsMirror(retypeAmount, retypeKey func()) {
	catchesUp := func() {
		r.t.Helper()
		log := r.run(0)
		if !r.isMirrored() {
			r.t.Fatalf("the sink has %v\n%s", r.answer("TABLE mirror"), log)
		}
	}
	stop := r.start()
	r.until("the first load", r.isMirrored)
	r.sql("ALTER TABLE orders ALTER id TYPE bigint USING id + 1")
	r.until("the rewritten keys arrive", r.isMirrored)
	r.sql("ALTER TABLE orders RENAME customer TO client; DELETE FROM orders WHERE id = 2")
	r.until("the table is suspended", func() bool {
		code, _, _ := r.command("query", "orders")
		return code != 0
	})
	r.failsWith(batch.CodeSuspended, "query", "orders").says("no column customer")
	r.sql("ALTER TABLE orders RENAME client TO customer")
	r.until("the table returns", r.isMirrored)
	stop()
	r.dropSlots()
	r.sql("DELETE FROM orders WHERE id = 3")
	catchesUp()

	r.t.Log("a repair deletes the rows that are gone, and no others")
	const identities = "SELECT sum(written) FROM mirror WHERE id <> '4'"
	before := r.sql(identities)
	r.sql("ALTER TABLE orders ALTER amount TYPE numeric USING amount + 0.5; DELETE FROM orders WHERE id = 4")
	r.haltsWith(batch.CodeSuspended).says("column amount")
	retypeAmount()
	r.haltsWith(batch.CodePlanChanged).follow("migrate")
	catchesUp()
	if r.sql(identities) != before {
		r.t.Error("the sink has lost its rows for a while")
	}
	r.succeeds("replay", "--verify")

	r.t.Log("keys of another type cannot be deleted")
	r.sql("ALTER TABLE orders ALTER id TYPE uuid USING md5(id::text)::uuid")
	retypeKey()
	r.failsWith(batch.CodePlanChanged, "migrate", "--rebuild", "all").says("sink mirror cannot delete", "add --accept")
	r.sql("DELETE FROM mirror")
	r.succeeds("migrate", "--rebuild", "all", "--accept")
	catchesUp()
}
