package losses

import (
	"strings"
	"testing"
)

const totalRevenue = "CREATE MATERIALIZED VIEW revenue AS SELECT sum(amount) AS total FROM orders;\n"

// deduplicated declares the stream orders, of which only the first record of each id counts.
func deduplicated() string {
	return strings.Replace(stream("orders"), "lateness = '0s'", "lateness = '0s', dedup.by = 'id'", 1)
}

func TestAnotherKeyOfADeduplicationIsALoss(t *testing.T) {
	edits := map[string][]string{"type": {"id int", "id numeric"}, "column": {"dedup.by = 'id'", "dedup.by = 'id, customer'"}}
	readers := map[string]string{"view revenue": totalRevenue, "sink out": sink("SELECT amount FROM orders")}
	for name, edit := range edits {
		for reader, query := range readers {
			t.Run(name+", "+reader, func(t *testing.T) {
				t.Parallel()
				p := newProject(t, "shop.sql", deduplicated()+query)
				p.send("orders", event(1, 500, "01:00"))
				p.run()
				p.expire("orders")
				p.send("orders", event(2, 20, "02:00"))
				p.run()
				p.edit(edit...)
				p.start(exitStopped)
				p.says(p.exits(exitUsage, "migrate", "--accept"), reader, "may get duplicates of earlier rows")
				for _, offer := range p.offers() {
					if strings.HasSuffix(offer, ":") {
						t.Errorf("migrate %s is offered without a loss", offer)
					}
				}
			})
		}
	}
}

func TestAViewThatReturnsAfterItsInputHasExpiredHasALoss(t *testing.T) {
	const counted = "CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM orders;\n"
	const inYAML = `pipeline: shop
sources:
  orders: {file: {paths: [orders-*.jsonl]}, decode: json, types: {amount: int}}
streams:
  counted: {from: orders, steps: [{aggregate: {n: count()}}]}
`
	for file, text := range map[string][2]string{
		"shop.sql":  {stream("orders") + counted, totalRevenue},
		"shop.yaml": {inYAML, "  revenue: {from: orders, steps: [{aggregate: {total: sum(amount)}}]}\n"},
	} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			p := newProject(t, file, text[0]+text[1])
			p.send("orders", event(1, 500, "01:00"))
			p.run()
			p.text = text[0]
			p.send("orders", event(2, 20, "02:00"))
			p.run()
			p.expire("orders")
			p.send("orders", event(3, 7, "03:00"))

			p.text += text[1]
			p.says(p.exits(exitUsage, "migrate", "--accept"), "revenue lacks any input that was read while it was removed")
			p.expect("the first offer", p.offers()[:1], "--accept --accept-loss revenue: missed revenue")
			p.migrate(0, "--accept", "--accept-loss", "revenue")
			p.run()
			p.expect("the total", p.rows("SELECT total FROM revenue"), "507")
		})
	}
}

func TestAViewThatReturnsAtOnceLosesNothing(t *testing.T) {
	t.Parallel()
	const counted = "CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM orders;\n"
	p := newProject(t, "shop.sql", stream("orders")+counted+totalRevenue)
	p.send("orders", event(1, 500, "01:00"))
	p.run()
	p.expire("orders")
	p.edit(totalRevenue, "")
	p.migrate(0)
	p.text += totalRevenue
	p.expect("the losses", []string{summarize(p.migrate(0).Losses)}, "")
	p.expect("the total", p.rows("SELECT total FROM revenue"), "500")
}

func TestAnAggregateIsAddedUnderARankingWithoutALoss(t *testing.T) {
	t.Parallel()
	const best = `SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY window_start ORDER BY total DESC) AS place FROM (
		SELECT window_start, id, sum(amount) AS total FROM orders, tumble(at, interval '1 hour') GROUP BY 1, 2) AS hours
	) AS ranked WHERE place <= 1`
	for reader, query := range map[string]string{"sink": sink(best), "view": "CREATE MATERIALIZED VIEW best AS " + best + ";"} {
		t.Run(reader, func(t *testing.T) {
			t.Parallel()
			p := newProject(t, "shop.sql", stream("orders")+query)
			p.send("orders", event(1, 500, "01:00"), event(2, 20, "01:30"), event(3, 300, "02:10"))
			p.run()
			p.expire("orders")
			p.send("orders", event(4, 7, "02:20"))
			p.run()
			p.edit("AS total FROM", "AS total, max(amount) AS largest FROM")
			p.expect("the losses", []string{summarize(p.migrate(0, "--accept").Losses)}, "")
			p.send("orders", event(5, 9, "03:10"), event(6, 1, "04:10"))
			p.run()
			if reader == "sink" {
				p.expect("the best totals", p.delivered("total"), "300", "500", "9")
			} else {
				p.expect("the best totals", p.rows("SELECT total FROM best WHERE total > 1"), "300", "500", "9")
			}
		})
	}
}

func TestADeduplicationGetsAnotherKeyFromCompleteInput(t *testing.T) {
	t.Parallel()
	p := newProject(t, "shop.sql", deduplicated()+sink("SELECT amount FROM orders"))
	p.send("orders", event(1, 500, "01:00"))
	p.run()
	p.edit("dedup.by = 'id'", "dedup.by = 'id, customer'")
	first := p.migrate(exitRefused, "--dry-run").Offers[0]
	p.expect("the losses", []string{summarize(p.migrate(0, first.Args...).Losses)}, "")
	p.send("orders", event(1, 500, "01:00"), event(2, 20, "02:00"))
	p.run()
	p.expect("the amounts", p.delivered("amount"), "20", "500")
}

func TestRemovingADeduplicationLosesNothing(t *testing.T) {
	t.Parallel()
	p := newProject(t, "shop.sql", deduplicated()+totalRevenue)
	p.send("orders", event(1, 500, "01:00"))
	p.run()
	p.expire("orders")
	p.edit(", dedup.by = 'id'", "")
	p.expect("the losses", []string{summarize(p.migrate(0, "--accept").Losses)}, "")
	p.expect("the total", p.rows("SELECT total FROM revenue"), "500")
}

func TestAPartialDeduplicationNamesItsHarmToASink(t *testing.T) {
	t.Parallel()
	p := newProject(t, "shop.yaml", `pipeline: shop
sources:
  orders: {file: {paths: [orders-*.jsonl]}, decode: json, types: {id: int}}
streams:
  unique: {from: orders, steps: [{dedup: {by: [id]}}]}
sinks:
  out: {from: unique, fields: [id], file: {dir: out}}
`)
	p.send("orders", event(1, 500, "01:00"))
	p.run()
	p.expire("orders")
	p.send("orders", event(2, 20, "02:00"))
	p.run()
	p.edit("[id]", "[id, customer]")
	p.says(p.exits(exitUsage, "migrate"), "sink out may get duplicates of earlier rows")
}

func TestThePlanSaysThatASinkKeepsItsClosedWindows(t *testing.T) {
	t.Parallel()
	p := newProject(t, "shop.sql", stream("orders")+`CREATE TABLE out WITH (connector = 'sqlite', path = 'out.db',
		table = 'out', create_table = true, emit = 'updates') AS `+daily+" HAVING sum(amount) > 10;")
	p.send("orders", event(1, 500, "01:00"))
	p.run()
	p.edit("> 10", "> 100")
	p.says(p.exits(0, "migrate", "--accept", "--dry-run"), "closed ones stay")
}
