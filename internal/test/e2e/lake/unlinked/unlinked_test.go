package unlinked_test

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

func icebergJob(t *testing.T, options, query string) *e2e.Job {
	j := e2e.ShopJob(t)
	j.Add("CREATE TABLE lake WITH (connector = 'iceberg', " + options + ") AS " + query + ";")
	return j
}

const inLake = "catalog = 'lake', table = 'shop.orders'"

func TestIcebergMustBeLinked(t *testing.T) {
	t.Parallel()
	j := icebergJob(t, inLake, "SELECT * FROM orders")
	j.Tells(j.Succeeds("validate"), "iceberg table shop.orders")
	j.Tells(j.ExitsWith(1, "doctor"), "go install")
	j.HaltsWith(batch.CodeConfiguration).Says("without the connector iceberg", "go install", "sink/icebergsink")
}

func TestMistakesInAnIcebergSink(t *testing.T) {
	t.Parallel()
	const all, inREST = "SELECT * FROM orders", "catalog = 'https://catalog.invalid', table = 'shop.orders'"
	for _, c := range []struct{ options, query, want string }{
		{"catalog = 'lake', table = 'orders'", all, "needs a namespace"},
		{"catalog = 's3://lake', table = 'shop.orders'", all, "name the bucket in storage"},
		{"catalog = 'orders2.jsonl/lake', table = 'shop.orders'", all, "among the paths of orders"},
		{inLake + ", format_version = 4", all, "use 2 or 3"},
		{inLake + ", token = 'x'", all, "token applies only to a REST catalog"},
		{inREST + ", token = 'x', signing_name = 'glue'", all, "token and signing_name exclude each other"},
		{inREST + ", client_id = 'me'", all, "client_id needs client_secret"},
		{inLake + ", partition_by = 'day(shop)'", all, "day does not apply to the column shop"},
		{inLake + ", partition_by = 'id, city'", all, "city is not a column"},
		{inLake + ", delivered_by = 'slots'", all, "slots cannot deliver"},
		{inLake, "SELECT id, amount / id::numeric AS ratio FROM orders", "round(ratio, 2)"},
		{inLake + ", key = 'f'", "SELECT id::float8 AS f FROM orders", "cannot identify a row"},
		{inLake, `SELECT id, shop AS "ID" FROM orders`, "differ only in case"},
	} {
		j := icebergJob(t, c.options, c.query)
		code, out, errs := j.Command("validate")
		if code == 0 {
			t.Errorf("%s, %s: accepted", c.options, c.query)
		}
		j.Tells(out+errs, c.want)
	}
}

func TestIcebergColumnsNeedTypesInYAML(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, `pipeline: shop
sources: {orders: {file: {paths: [orders.json]}, decode: json}}
sinks: {lake: {from: orders, iceberg: {catalog: lake, table: shop.orders, columns: [id]}}}
`)
	_, out, errs := j.Command("validate")
	j.Tells(out+errs, "that of id is not known", "declare it under types")
}
