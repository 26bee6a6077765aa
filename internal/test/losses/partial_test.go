package losses

import (
	"fmt"
	"strings"
	"testing"
)

const tablesInSQL = `SET pipeline = 'shop';
SET connections.kafka.brokers = 'BROKER';
CREATE TABLE orders (item text, units int, at timestamptz)
  WITH (connector = 'kafka', topics = 'orders', format = 'json', event_time = 'at', lateness = '0s');
`

const topicOrdersInYAML = `pipeline: shop
connections: {kafka: {brokers: ["BROKER"]}}
sources:
  orders: {kafka: {topics: [orders]}, decode: json, types: {item: string, units: int, at: timestamp}, time: {field: at, lateness: 0s}}
`

const lookupInYAML = topicOrdersInYAML + `  prices: {kafka: {topics: [prices]}, decode: json, types: {item: string, cents: int}}
states:
  current: {latest: {from: prices, key: item}}
streams:
  revenue: {from: orders, steps: [{lookup: {state: current, key: item, as: p}}, {aggregate: {total: sum(units * p.cents)}}]}
`

const soldInYAML = "  sold: {from: orders, steps: [{aggregate: {total: sum(units)}}]}\n"

func sellAtTwoPrices(t *testing.T) *topicShop {
	s := newTopicShop(t, "shop.yaml", lookupInYAML)
	s.send("prices", "jam", `{"item":"jam","cents":3}`) // compaction leaves the first offset
	for _, cents := range []int{500, 7} {
		s.price(cents)
		s.run()
		s.order("09:00", 1)
		s.run()
	}
	return s
}

func TestACompactedTableIsPartialInput(t *testing.T) {
	s := sellAtTwoPrices(t)
	s.do("migrate", "--rebuild", "revenue", "--from-input")
	s.expectMarks("")
	s.price(8) // the broker does not compact its last batch
	s.kafka.Compact()

	_, preview, _ := s.execute("migrate", "--rebuild", "revenue", "--dry-run")
	says(t, preview, "has been compacted")
	_, refusal, _ := s.execute("migrate", "--rebuild", "revenue")
	says(t, refusal, "--from-input", "--start-empty")
	s.expect("SELECT total FROM revenue", "507")

	s.write(lookupInYAML + soldInYAML)
	s.do("migrate", "--backfill", "sold")
	s.expect("SELECT total FROM sold", "2")

	says(t, s.do("migrate", "--rebuild", "revenue", "--from-input"), "revenue is filled from partial input", "has been compacted")
	s.expect("SELECT total FROM revenue", "7")
	s.expectMarks("revenue,partial")
}

func TestARefusalListsEachLossOnce(t *testing.T) {
	s := newTopicShop(t, "shop.sql", tablesInSQL+countInSQL)
	s.loseHalfAWindow()
	_, refusal, _ := s.execute("migrate", "--rebuild", "counted")
	cause, _, _ := strings.Cut(refusal, "Undo the change")
	if n := strings.Count(cause, "now begins at offset 1"); n != 1 {
		t.Errorf("the loss is listed %d times:\n%s", n, refusal)
	}
}

func TestARecreatedTopicConcernsOnlyItsReaders(t *testing.T) {
	s := sellAtTwoPrices(t)
	must(0, s.kafka.DeleteTopic("prices"))
	s.write(lookupInYAML + soldInYAML)
	s.do("migrate", "--backfill", "sold")
	must(0, s.kafka.CreateTopic("prices", 1, nil))
	s.price(30)
	s.do("offsets reset", "--source", "prices", "--to", "earliest", "--yes")
	s.run()
	s.order("09:00", 1)
	s.run()
	s.expect("SELECT total FROM revenue", "537")

	says(t, s.do("migrate", "--rebuild", "revenue,sold", "--from-input", "--internals"), "deleted or recreated")
	s.expect("SELECT r.total, s.total FROM revenue r, sold s", "90,3") // the only remaining price is loaded first
	s.expectMarks("revenue,partial")
}

func windowsInYAML(window, aggregates string) string {
	return topicOrdersInYAML + fmt.Sprintf(`streams:
  hourly: {from: orders, steps: [{window: {%s}}, {aggregate: {%s}}]}
sinks:
  out: {from: hourly, file: {dir: out}}
`, window, aggregates)
}

const hourlyInSQL = tablesInSQL + `CREATE MATERIALIZED VIEW hourly AS
  SELECT window_start, sum(units) AS total FROM orders, tumble(at, interval '1 hour') GROUP BY window_start;
`

const countInSQL = "CREATE MATERIALIZED VIEW counted AS SELECT count(*) AS n FROM orders;\n"

// loseHalfAWindow leaves a window of 110 units open, of which the topic has only 10.
func (s *topicShop) loseHalfAWindow() {
	s.order("09:10", 100)
	s.run()
	s.order("09:20", 10)
	s.run()
	must(0, s.kafka.DeleteRecords("orders", 0, 1))
}

// closeTwoWindows adds a unit to that window, and 5 to a later one.
func (s *topicShop) closeTwoWindows() {
	s.order("09:30", 1)
	s.run()
	s.order("11:00", 5)
	s.run("--drain")
	s.do("replay", "--verify")
}

func TestAnIncompleteWindowIsKeptOrWithheld(t *testing.T) {
	const same, more = "total: sum(units)", "total: sum(units), most: max(units)"
	fromInput := []string{"--rebuild", "hourly", "--from-input"}
	for name, c := range map[string]struct {
		window, aggregates string
		flags              []string
		want               []int
	}{
		"same form":  {"tumbling: 1h", same, fromInput, []int{111, 5}},
		"other form": {"tumbling: 1h", more, fromInput, []int{5}},
		"session":    {"session: 30m", same, fromInput, []int{5}},
		"empty":      {"tumbling: 1h", more, []string{"--start-empty", "hourly"}, []int{5}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTopicShop(t, "shop.yaml", windowsInYAML(c.window, same))
			s.loseHalfAWindow()
			s.write(windowsInYAML(c.window, c.aggregates))
			says(t, s.do("migrate", c.flags...), "the windows that began by 2020-01-01T09:")
			s.closeTwoWindows()
			s.expectPublished(c.want...)
			s.expectMarks("hourly,partial")
		})
	}
}

func TestAViewHasNoIncompleteWindow(t *testing.T) {
	for name, decision := range map[string]string{
		"from input": "SET migration.backfill = 'hourly'; SET migration.from_input = true;",
		"empty":      "SET migration.start_empty = 'hourly';",
	} {
		t.Run(name, func(t *testing.T) {
			s := newTopicShop(t, "shop.sql", tablesInSQL+countInSQL)
			s.loseHalfAWindow()
			text := "SET migration.name = 'add';" + decision + hourlyInSQL + countInSQL
			s.write(text)
			s.closeTwoWindows()
			s.expect("SELECT total FROM hourly", "5")
			s.expectMarks("hourly,partial")

			s.write(text + "CREATE MATERIALIZED VIEW overall AS SELECT sum(total) AS total FROM hourly;")
			s.do("migrate")
			s.expect("SELECT total FROM overall", "5")
			s.expectMarks("hourly,partial overall,partial")
		})
	}
}

// The ledger knows only the latest event time of the one batch.
func TestExpiryWithinABatchSparesLaterWindows(t *testing.T) {
	s := newTopicShop(t, "shop.sql", tablesInSQL+countInSQL)
	for i, at := range []string{"09:10", "09:20", "10:10", "11:10"} {
		s.order(at, 1<<i)
	}
	s.run()
	must(0, s.kafka.DeleteRecords("orders", 0, 1))
	s.write(hourlyInSQL + countInSQL)
	s.do("migrate", "--backfill", "hourly", "--from-input")
	s.run("--drain")
	s.expect("SELECT total FROM hourly ORDER BY window_start", "4 8")
}

func TestAMarkLastsUntilACompleteRebuild(t *testing.T) {
	text := topicOrdersInYAML + "streams:\n  sold: {from: orders, steps: [{filter: units > 0}, {aggregate: {total: sum(units)}}]}\n"
	s := newTopicShop(t, "shop.yaml", text)
	s.order("09:00", 1)
	s.run()
	text = strings.Replace(text, "> 0", "> 1", 1)
	s.write(text)
	s.do("migrate", "--accept")
	s.expectMarks("sold,accepted")

	text = strings.Replace(text, "sold", "large", 1)
	s.write(text)
	s.do("migrate", "--rename", "sold=large")
	s.write(text + "  most: {from: large, steps: [{aggregate: {total: max(total)}}]}\n")
	s.do("migrate", "--backfill", "most")
	s.order("09:00", 2)
	s.run()
	s.expectMarks("large,accepted most,accepted")

	s.do("migrate", "--rebuild", "all")
	s.expect("SELECT total FROM large", "2")
	s.expectMarks("")
}
