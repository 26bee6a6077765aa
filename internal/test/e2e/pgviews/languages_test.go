//go:build realsql

package pgviews_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/postgres"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/sink/sqlsink"
)

// This file checks follow_schema and repairs in YAML and Go, with a sink that mirrors the table of e2e.CreateShop.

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
	r := e2e.NewReplicated(t, e2e.CreateShop+createMirror)
	r.Job = e2e.GoJob(t, mirrorOrders[int64, int64](r.URL))
	keepsMirror(r,
		func() { r.Pipelines[0] = mirrorOrders[int64, string](r.URL) },
		func() { r.Pipelines[0] = mirrorOrders[string, string](r.URL) })
}

func TestPostgresFollowsTheSchemaInYAML(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop+createMirror+"; ALTER TABLE mirror ADD amount text")
	r.Job = e2e.NewJob(t, nil, fmt.Sprintf(`pipeline: shop
connections: {postgres: {url: %q, follow_schema: true, check_every: 200ms}}
sources:
  changes: {postgres: {table: orders}, types: {id: int, customer: string, amount: int}}
states:
  orders: {latest: {from: changes, key: id}}
sinks:
  mirror: {from: orders, postgres: {table: mirror, columns: [id, customer, amount], key: id}, changes: upsert}
`, r.URL))
	keepsMirror(r, func() { r.Replace("amount: int", "amount: string") }, func() { r.Replace("id: int", "id: string") })
}

// keepsMirror takes the pipeline through some events. Its arguments declare a column as a string.
func keepsMirror(r *e2e.Replicated, retypeAmount, retypeKey func()) {
	isMirrored := func() bool {
		return slices.Equal(r.Answer("SELECT id, customer FROM mirror"), r.Answer("SELECT id::text, customer FROM orders"))
	}
	catchesUp := func() {
		r.T.Helper()
		log := r.Run(0)
		if !isMirrored() {
			r.T.Fatalf("the sink has %v\n%s", r.Answer("TABLE mirror"), log)
		}
	}
	stop := r.Start()
	r.Until("the first load", isMirrored)
	r.SQL("ALTER TABLE orders ALTER id TYPE bigint USING id + 1")
	r.Until("the rewritten keys arrive", isMirrored)
	r.SQL("ALTER TABLE orders RENAME customer TO client; DELETE FROM orders WHERE id = 2")
	r.Until("the table is suspended", func() bool {
		code, _, _ := r.Command("query", "orders")
		return code != 0
	})
	r.FailsWith(batch.CodeSuspended, "query", "orders").Says("no column customer")
	r.SQL("ALTER TABLE orders RENAME client TO customer")
	r.Until("the table returns", isMirrored)
	stop()
	r.DropSlots()
	r.SQL("DELETE FROM orders WHERE id = 3")
	catchesUp()

	r.T.Log("a repair deletes the rows that are gone, and no others")
	const identities = "SELECT sum(written) FROM mirror WHERE id <> '4'"
	before := r.SQL(identities)
	r.SQL("ALTER TABLE orders ALTER amount TYPE numeric USING amount + 0.5; DELETE FROM orders WHERE id = 4")
	r.HaltsWith(batch.CodeSuspended).Says("column amount")
	retypeAmount()
	r.HaltsWith(batch.CodePlanChanged).Follow("migrate")
	catchesUp()
	if r.SQL(identities) != before {
		r.T.Error("the sink has lost its rows for a while")
	}
	r.Succeeds("replay", "--verify")

	r.T.Log("keys of another type cannot be deleted")
	r.SQL("ALTER TABLE orders ALTER id TYPE uuid USING md5(id::text)::uuid")
	retypeKey()
	r.FailsWith(batch.CodePlanChanged, "migrate", "--rebuild", "all").Says("sink mirror cannot delete", "--accept --rebuild mirror --rebuild orders")
	r.SQL("DELETE FROM mirror")
	r.Succeeds("migrate", "--rebuild", "all", "--accept")
	catchesUp()
}
