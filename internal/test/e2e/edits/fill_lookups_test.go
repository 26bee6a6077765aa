package edits

import (
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// A version of a pipeline counts all orders. It may have the table people, and count the orders that find their row in it.
type lookupVersion struct{ hasTable, looksUp, loadsFirst bool }

func (s *shop) lookupInYAML(j *e2e.Job, v lookupVersion) {
	text := `pipeline: shop
connections: {kafka: {brokers: BROKERS}}
streams:
  sold: {from: orders, steps: [{aggregate: {n: count()}}]}
`
	if v.looksUp {
		text += "  known: {from: orders, steps: [{lookup: {state: people, key: customer, as: c}}, {set: {found: c.city != nil}}, " +
			"{filter: found}, {group_by: found}, {aggregate: {n: count()}}]}\n"
	}
	text += "sources:\n  orders: {kafka: {topics: [orders], group: off}, decode: json, types: {customer: string}}\n"
	if v.hasTable {
		text += "  customers: {kafka: {topics: [customers], group: off}, decode: json, types: {id: string, city: string}"
		if v.loadsFirst {
			text += ", load: first"
		} else {
			text += ", load: alongside"
		}
		text += "}\nstates:\n  people: {latest: {from: customers, key: id}}\n"
	}
	j.Rewrite(s.Brokers, text)
}

type customer struct {
	ID string `json:"id"`
}

func (s *shop) lookupInGo(j *e2e.Job, v lookupVersion) {
	p := engine.New("shop")
	j.File = "shop"
	j.Pipelines = []*engine.Pipeline{p}
	orders := engine.From(p, "orders", kafka.New(s.Addrs...).Topics("orders"), codec.JSON[filledOrder]())
	engine.AggregateAll(orders, "sold", agg.Count[filledOrder]("n"))
	if !v.hasTable {
		return
	}
	load := engine.LoadAlongside
	if v.loadsFirst {
		load = engine.LoadFirst
	}
	customers := engine.From(p, "customers", kafka.New(s.Addrs...).Topics("customers"), codec.JSON[customer](), load)
	people := engine.Latest(customers, "people", func(c customer) string { return c.ID })
	if v.looksUp {
		isFound := func(_ filledOrder, c *customer) bool { return c != nil }
		found := engine.Lookup(orders, people, func(o filledOrder) string { return o.Customer }, isFound).Filter(e2e.Unchanged)
		engine.Aggregate(engine.GroupBy(found, e2e.Unchanged, "found"), "known", agg.Count[bool]("n"))
	}
}

func inYAMLAndGo(t *testing.T, test func(s *shop, j *e2e.Job, edit func(lookupVersion))) {
	for name, write := range map[string]func(*shop, *e2e.Job, lookupVersion){"YAML": (*shop).lookupInYAML, "Go": (*shop).lookupInGo} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t)
			j := s.yaml(t, "")
			test(s, j, func(v lookupVersion) { write(s, j, v) })
		})
	}
}

func TestAFillDoesNotLookUpATableBeforeItHasBeenRead(t *testing.T) {
	t.Parallel()
	for name, loadsFirst := range map[string]bool{"loaded first": true, "read alongside": false} {
		t.Run(name, func(t *testing.T) {
			inYAMLAndGo(t, func(s *shop, j *e2e.Job, edit func(lookupVersion)) {
				edit(lookupVersion{})
				s.trade(j)
				edit(lookupVersion{hasTable: true, looksUp: true, loadsFirst: loadsFirst})
				j.Tells(j.ExitsWith(2, "migrate", "--backfill", "known"), "could miss rows", "first add only the table")

				edit(lookupVersion{hasTable: true, loadsFirst: loadsFirst})
				j.Run(0)
				edit(lookupVersion{hasTable: true, looksUp: true, loadsFirst: loadsFirst})
				j.Tells(j.ExitsWith(2, "migrate", "--backfill", "known"), "could miss rows", "--from-input")
				j.Succeeds("migrate", "--backfill", "known", "--from-input")
				j.Holds("known", "true,8")
			})
		})
	}
}

// Nothing has promised that the table comes first, so a fill finds what a running lookup has found.
func TestAFillRepeatsTheLookupsInATableThatWasEmptyAtFirst(t *testing.T) {
	t.Parallel()
	inYAMLAndGo(t, func(s *shop, j *e2e.Job, edit func(lookupVersion)) {
		edit(lookupVersion{hasTable: true, looksUp: true})
		s.Produce("orders", `{"customer":"c0","amount":1}`)
		j.Run(0)
		s.Produce("customers", `{"id":"c0","city":"a"}`, `{"id":"c1","city":"b"}`, `{"id":"c2","city":"c"}`)
		j.Run(0) // within one run, either topic can be read first
		s.trade(j)
		j.Holds("known", "true,8")
		j.Lacks(j.Succeeds("migrate", "--rebuild", "known"), "warning")
		j.Holds("known", "true,8")
		j.Succeeds("migrate", "--rebuild", "known", "--from-input")
		j.Holds("known", "true,8")
	})
}

// Reading the table first would put the deletion after the row that has replaced the deleted one.
func TestAFillKeepsTheOrderOfALateTableWithDeletedKeys(t *testing.T) {
	t.Parallel()
	inYAMLAndGo(t, func(s *shop, j *e2e.Job, edit func(lookupVersion)) {
		edit(lookupVersion{})
		s.trade(j)
		edit(lookupVersion{hasTable: true})
		j.Run(0)
		j.Must(0, "state", "delete", "people", "c0", "--yes")
		s.Produce("customers", `{"id":"c0","city":"again"}`)
		j.Run(0)
		people := j.Rows("people")

		edit(lookupVersion{hasTable: true, looksUp: true})
		log := j.Succeeds("migrate", "--rebuild", "people", "--backfill", "known", "--from-input")
		j.Tells(log, "earlier records find only what had been read of table customers")
		j.Holds("people", people...)
	})
}

func TestAFillKeepsTheBatchTimesOfALateTableThatExpires(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	j := s.yaml(t, "")
	edit := func(v lookupVersion) {
		s.lookupInYAML(j, v)
		j.Replace("key: id}", "key: id, ttl: 1h, ttl_by: batch}")
	}
	s.lookupInYAML(j, lookupVersion{})
	s.trade(j)
	edit(lookupVersion{hasTable: true})
	j.Run(0)
	edit(lookupVersion{hasTable: true, looksUp: true})
	j.Lacks(j.ExitsWith(2, "migrate", "--backfill", "known"), "present rows")
	log := j.Succeeds("migrate", "--backfill", "known", "--from-input")
	j.Tells(log, "earlier records find only what had been read of table customers")
	j.Holds("known")
}

func TestATableThatCameWithItsStreamIsNotLateInATrimmedLedger(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	const before = `pipeline: shop
connections: {kafka: {brokers: BROKERS}}
ledger: {retention: {batches: 8}}
sources:
  ticks: {kafka: {topics: [ticks], group: off}, decode: json}
`
	const ticked = "streams:\n  ticked: {from: ticks, steps: [{aggregate: {n: count()}}]}\n"
	s.Topic("ticks", 1)
	j := e2e.NewJob(t, s.Brokers, before+ticked)
	for range 12 {
		s.Produce("ticks", "{}")
		j.Run(0)
	}
	j.Rewrite(s.Brokers, before+`  orders: {kafka: {topics: [orders], group: off}, decode: json, types: {customer: string}}
  customers: {kafka: {topics: [customers], group: off}, decode: json, types: {id: string, city: string}}
states:
  people: {latest: {from: customers, key: id}}
`+ticked+`  known: {from: orders, steps: [{lookup: {state: people, key: customer, as: c}}, {set: {city: c.city}},
    {group_by: city}, {aggregate: {n: count()}}]}
`)
	for _, city := range []string{"Oslo", "Rome"} {
		s.Produce("customers", `{"id":"c0","city":"`+city+`"}`)
		j.Run(0)
		s.Produce("orders", `{"customer":"c0"}`)
		j.Run(0)
	}
	j.ExitsWith(2, "migrate", "--rebuild", "ticked") // the ledger has been trimmed
	j.Succeeds("migrate", "--rebuild", "known", "--from-input")
	j.Holds("known", "Oslo,1", "Rome,1")
}
