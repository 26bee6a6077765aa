package losses

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/aged"
	"github.com/tridentd/tridentd/txstate"
)

// ordersInYAML begins a pipeline. Its streams follow.
const ordersInYAML = `pipeline: p
sources:
  orders:
    file: {paths: ['orders-*.jsonl']}
    decode: json
    types: {id: int, customer: string, amount: int, at: timestamp}
    time: {field: at, lateness: 1s}
streams:
`

const byCustomer = "  by_customer: {from: orders, steps: [{group_by: [customer]}, {aggregate: {total: sum(amount)}}]}\n"

func order(customer string, amount int, day, clock string) string {
	return fmt.Sprintf(`{"id":%d,"customer":%q,"amount":%[1]d,"at":"2024-01-%[3]sT%[4]s:00Z"}`, amount, customer, day, clock)
}

// withTwoOrders returns a project that has read orders of 500 and 27.
func withTwoOrders(t *testing.T, streams string) *project {
	p := newProject(t, "p.yaml", ordersInYAML+streams)
	p.send("orders", order("ann", 500, "01", "09:00"), order("bob", 27, "01", "09:01"))
	p.run()
	return p
}

// stored returns, sorted, the first column of a query of the database out.db.
func (p *project) stored(query string) (values []string) {
	p.t.Helper()
	db, err := sql.Open("sqlite", filepath.Join(p.dir, "out.db"))
	p.check(err)
	defer func() { p.check(db.Close()) }()
	rows, err := db.QueryContext(p.t.Context(), query)
	p.check(err)
	defer func() { p.check(rows.Close()) }()
	for rows.Next() {
		var v string
		p.check(rows.Scan(&v))
		values = append(values, v)
	}
	p.check(rows.Err())
	slices.Sort(values)
	return values
}

func TestANewStateIsFilledOrStartsEmptyOnRequest(t *testing.T) {
	t.Parallel()
	for decision, want := range map[string]string{"backfill": "530", "start_empty": "3"} {
		p := withTwoOrders(t, byCustomer)
		p.text += "  revenue: {from: orders, steps: [{aggregate: {total: sum(amount)}}]}\n"
		p.says(p.start(exitStopped), "plan_changed", "state revenue", "--backfill revenue")
		p.exits(exitUsage, "migrate", "--accept")
		p.text += "migration: {name: m, " + decision + ": [revenue]}\n"
		p.send("orders", order("ann", 3, "01", "09:02"))
		p.run()
		p.expect(decision, p.rows("SELECT total FROM revenue"), want)
	}
}

func TestAStateOfANewSourceNeedsNoDecision(t *testing.T) {
	t.Parallel()
	p := withTwoOrders(t, byCustomer)
	p.edit("streams:\n", "  returns: {file: {paths: ['returns-*.jsonl']}, decode: json, types: {amount: int}}\nstreams:\n")
	p.text += "  returned: {from: returns, steps: [{aggregate: {total: sum(amount)}}]}\n"
	p.send("returns", `{"amount":4}`)
	p.run()
	p.expect("returned", p.rows("SELECT total FROM returned"), "4")
}

const totalsSink = "sinks:\n  out: {from: by_customer, " +
	"sqlite: {path: out.db, table: totals, key: [customer], columns: [customer, total], create_table: true}%s}\n"

func TestANewSinkThatUpsertsIsFilled(t *testing.T) {
	t.Parallel()
	p := withTwoOrders(t, byCustomer)
	p.text += fmt.Sprintf(totalsSink, ", changes: upsert")
	p.says(p.start(exitStopped), "plan_changed", "--backfill out")
	p.migrate(0, "--backfill", "out")
	p.send("orders", order("ann", 3, "01", "09:02"))
	p.run()
	p.expect("the table", p.stored("SELECT total FROM totals"), "27", "503")
}

func TestANewKeyedSinkWithoutAStateNeedsAnEmptyStart(t *testing.T) {
	t.Parallel()
	p := withTwoOrders(t, byCustomer)
	p.text += fmt.Sprintf(totalsSink, "")
	p.says(p.start(exitStopped), "plan_changed", "sink out")
	p.expect("the offers", p.offers(), "--start-empty out: history out")
}

func TestANewKeyedTopicOfAnAggregateNeedsAnEmptyStart(t *testing.T) {
	t.Parallel()
	p := withTwoOrders(t, byCustomer)
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "totals"))
	p.check(err)
	t.Cleanup(cluster.Close)
	p.text += fmt.Sprintf("connections: {kafka: {brokers: [%q]}}\n", cluster.ListenAddrs()[0])
	p.text += "sinks:\n  out: {from: by_customer, kafka: {topic: totals, key: customer}, encode: json}\n"
	p.says(p.exits(exitUsage, "migrate"), "--start-empty out")
	p.migrate(0, "--start-empty", "out", "--dry-run")

	p.edit("from: by_customer, kafka", "from: orders, kafka")
	p.migrate(0, "--dry-run")

	p.edit("encode: json", "encode: json, changes: upsert")
	p.says(p.exits(exitUsage, "migrate"), "--start-empty out")
}

func TestANewOperatorBeforeANewSinkIsFilled(t *testing.T) {
	t.Parallel()
	const totals = "{group_by: [customer]}, {aggregate: {total: sum(amount)}}"
	for state, c := range map[string]struct{ steps, changes, field, want string }{
		"added.join": {
			steps:   "{filter: amount == 3}, {join: {with: large, kind: left, on: {customer: customer}, unbounded: true, as: l}}",
			changes: ", changes: {op: op}", field: "l.total", want: "500",
		},
		"added.over": {steps: "{over: {per: [customer], set: {total: sum(amount)}}}", field: "total", want: "503"},
	} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			p := withTwoOrders(t, "  large: {from: orders, steps: [{filter: amount > 10}, "+totals+"]}\n")
			p.text += "  added: {from: orders, steps: [" + c.steps + "]}\n" +
				"sinks:\n  out: {from: added, file: {dir: out}, encode: json" + c.changes + "}\n"
			p.says(p.start(exitStopped), "plan_changed", "--backfill "+state)
			p.migrate(0, "--backfill", state)
			p.send("orders", order("ann", 3, "01", "09:02"), order("cy", 4, "01", "09:10"))
			p.run()
			if got := p.delivered(c.field); !slices.Contains(got, c.want) {
				t.Errorf("the sink has %q, and lacks %s", got, c.want)
			}
		})
	}
}

func TestANewDedupBeforeASinkIsFilled(t *testing.T) {
	t.Parallel()
	const reader = "  firsts: {from: orders, steps: [{filter: amount > 0}]}\nsinks:\n  out: {from: firsts, file: {dir: out}, encode: json}\n"
	for name, c := range map[string]struct {
		before string
		want   []string
	}{
		"a new sink":       {"", []string{"cy"}},
		"an existing sink": {reader, []string{"ann", "bob", "cy"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := withTwoOrders(t, byCustomer+c.before)
			p.text = ordersInYAML + byCustomer + reader
			p.edit("{filter: amount > 0}", "{filter: amount > 0}, {dedup: {by: [customer]}}")
			p.says(p.start(exitStopped), "plan_changed", "--backfill firsts.dedup")
			p.migrate(0, "--start-empty", "firsts.dedup", "--dry-run")
			p.migrate(0, "--backfill", "firsts.dedup")
			p.send("orders", order("ann", 3, "01", "09:02"), order("cy", 4, "01", "09:10"))
			p.run()
			p.expect("the customers", p.delivered("customer"), c.want...)
		})
	}
}

func TestANewOverBeforeAnExistingSinkNeedsADecision(t *testing.T) {
	t.Parallel()
	p := withTwoOrders(t, "  totals: {from: orders, steps: [{set: {total: amount}}]}\nsinks:\n  out: {from: totals, file: {dir: out}}\n")
	p.edit("{set: {total: amount}}", "{over: {per: [customer], set: {total: sum(amount)}}}")
	p.says(p.start(exitStopped), "plan_changed", "--backfill totals.over")
	p.migrate(0, "--start-empty", "totals.over", "--dry-run")
}

// withTotalsInATable returns a project whose sink has written the totals of two orders.
func withTotalsInATable(t *testing.T, changes string) *project {
	return withTwoOrders(t, byCustomer+fmt.Sprintf(totalsSink, changes))
}

const (
	allOrders   = "steps: [{group_by"
	largeOrders = "steps: [{filter: amount > 100}, {set: {amount: amount * 2}}, {group_by"
)

func TestARebuildCorrectsASinkThatUpserts(t *testing.T) {
	t.Parallel()
	p := withTotalsInATable(t, ", changes: upsert")
	p.edit(allOrders, largeOrders)
	p.migrate(0, "--rebuild", "all")
	p.run()
	p.expect("the table", p.stored("SELECT total FROM totals"), "1000")
}

func TestARebuildThatLeavesAKeyedSinkBehindIsALoss(t *testing.T) {
	t.Parallel()
	p := withTotalsInATable(t, "")
	p.migrate(0, "--rebuild", "by_customer", "--dry-run")
	p.edit(allOrders, largeOrders)
	p.says(p.exits(exitUsage, "migrate", "--rebuild", "by_customer"), "sink out keeps the earlier results", "--accept-loss out")
	p.migrate(0, "--rebuild", "by_customer", "--accept-loss", "out", "--dry-run")

	p.edit("from: by_customer,", "from: by_customer, changes: upsert,")
	p.migrate(0, "--rebuild", "by_customer", "--backfill", "out")
	p.run()
	p.expect("the table", p.stored("SELECT total FROM totals WHERE customer = 'ann'"), "1000")
}

func TestAKeyedSinkWithAnotherTableIsFilledOrStartsEmpty(t *testing.T) {
	t.Parallel()
	p := withTotalsInATable(t, ", changes: upsert")
	p.edit("table: totals", "table: revenue")
	p.says(p.start(exitStopped), "plan_changed", "sink out: it has another table")
	p.migrate(0, "--rebuild", "out")
	p.run()
	p.expect("the table", p.stored("SELECT total FROM revenue"), "27", "500")

	p = withTotalsInATable(t, "")
	p.edit("table: totals", "table: revenue")
	p.says(p.start(exitStopped), "plan_changed", "sink out: it has another table", "--start-empty out")
	p.migrate(0, "--start-empty", "out")
	p.send("orders", order("ann", 3, "01", "09:02"))
	p.run()
	p.expect("the table", p.stored("SELECT total FROM revenue"), "503")
}

func TestANewStateThatWouldShowADeletedKeyNeedsADecision(t *testing.T) {
	t.Parallel()
	p := withTwoOrders(t, byCustomer)
	var output strings.Builder
	args := []string{"state", "delete", filepath.Join(p.dir, p.file), "by_customer", "ann", "--yes", "--data", filepath.Join(p.dir, "data")}
	if daemon.Execute(t.Context(), args, &output, &output) != 0 {
		t.Fatal(output.String())
	}
	p.text += "  largest: {from: orders, steps: [{group_by: [customer]}, {aggregate: {most: max(amount)}}]}\n"
	offers := p.offers()
	slices.Sort(offers)
	p.expect("the offers", offers, "--backfill largest: unreproduced largest", "--start-empty largest: history largest")
}

// overTenDays is a test with an order on the first day, and two later ones. It expects the rows of the state kept.
const overTenDays = `pipeline: p
tests:
  - name: ten days
    batches:
      - {clock: "2026-03-01T09:00:00Z", records: {orders: [{amount: 500, at: "2026-03-01T09:00:00Z"}]}}
      - {clock: "2026-03-02T09:00:00Z", records: {orders: [{amount: 20, at: "2026-03-02T09:00:00Z"}]}}
      - {clock: "2026-03-02T10:00:00Z", records: {orders: [{amount: 7, at: "2026-03-02T09:00:00Z"}]}}
      - {clock: "2026-03-10T11:00:00Z", records: {orders: [{amount: 3, at: "2026-03-10T11:00:00Z"}]}}
      - clock: "2026-03-10T11:01:00Z"
        records: {orders: [{amount: 1, at: "2026-03-10T11:00:00Z"}]}
        expect: {states: {kept: [%s]}}
`

func TestClosedWindowsStayUnlessSomethingElseHasThem(t *testing.T) {
	t.Parallel()
	const (
		first = `{window_start: "2026-03-01T00:00:00Z", total: 500}, `
		later = `{window_start: "2026-03-02T00:00:00Z", total: 27}, {window_start: "2026-03-10T00:00:00Z", total: 4}`
		daily = "  kept: {from: orders, steps: [{window: {tumbling: 1d%s}}, {aggregate: {total: sum(amount)}}]}\n"
		sink  = "sinks:\n  out: {from: %s, file: {dir: out}, encode: json}\n"
		view  = `SET pipeline = 'p';
CREATE TABLE orders (amount int, at timestamptz)
  WITH (connector = 'file', paths = 'orders.jsonl', format = 'json', event_time = 'at', lateness = '1s');
CREATE MATERIALIZED VIEW kept WITH (emit = 'updates') AS
  SELECT window_start, sum(amount) AS total FROM orders, tumble(at, interval '1 day') GROUP BY 1;
`
	)
	plain := ordersInYAML + fmt.Sprintf(daily, "")
	step := func(text string) string { return plain + "  next: {from: kept, steps: [" + text + "]}\n" }
	for name, c := range map[string]struct{ file, text, want string }{
		"alone":             {"p.yaml", plain, first + later},
		"a retention":       {"p.yaml", ordersInYAML + fmt.Sprintf(daily, ", retention: 7d"), later},
		"a sink":            {"p.yaml", step("{set: {twice: total * 2}}") + fmt.Sprintf(sink, "next"), later},
		"a state":           {"p.yaml", step("{aggregate: {all: sum(total)}}"), later},
		"a filter":          {"p.yaml", step("{filter: total < 100}") + fmt.Sprintf(sink, "next"), first + later},
		"a view":            {"p.sql", view, first + later},
		"a view with limit": {"p.sql", view + "SET window_retention = '7d';", later},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newProject(t, c.file, c.text)
			file := filepath.Join(p.dir, c.file)
			p.check(os.WriteFile(file, []byte(c.text), 0o600))
			p.check(os.WriteFile(filepath.Join(p.dir, "p_test.yaml"), fmt.Appendf(nil, overTenDays, c.want), 0o600))
			var output strings.Builder
			if daemon.Execute(t.Context(), []string{"test", file}, &output, &output) != 0 {
				t.Error(output.String())
			}
		})
	}
}

func visits(settings string) string {
	return "  visits: {from: orders, steps: [{group_by: [customer]}, {window: {session: 1h" + settings + "}}, " +
		"{aggregate: {total: sum(amount)}}]}\n"
}

// passWeeks moves the watermark beyond seven days after the first orders.
func (p *project) passWeeks() {
	for amount, day := range []string{"20", "21"} {
		p.send("orders", order("cy", amount+1, day, "09:00"))
		p.run()
	}
}

func TestTheFirstReaderOfKeptWindowsNeedsADecision(t *testing.T) {
	t.Parallel()
	p := withTwoOrders(t, visits(""))
	p.passWeeks()
	p.expect("the sessions", p.rows("SELECT total FROM visits"), "1", "2", "27", "500")
	p.text += "sinks:\n  out: {from: visits, file: {dir: out}, encode: json}\n"
	p.says(p.start(exitStopped), "state visits would lose its closed windows", "set the retention", "--accept-loss visits")
	p.expect("the offers", p.offers(), "--accept-loss visits: values visits")
	p.edit("session: 1h", "session: 1h, retention: 36500d")
	p.send("orders", order("cy", 4, "22", "09:00"))
	p.run()
	p.expect("the sessions", p.rows("SELECT total FROM visits"), "1", "2", "27", "4", "500")
}

func TestAnEarlierStoreKeepsTheSessionsThatItHas(t *testing.T) {
	t.Parallel()
	p := withTwoOrders(t, visits(", retention: 7d"))
	p.send("orders", order("cy", 4, "02", "09:00"))
	p.run()
	p.send("orders", order("cy", 5, "03", "09:00"))
	p.run()
	aged.Store(t, filepath.Join(p.dir, "data", "p"), "p", txstate.Semantics10-1, nil)
	p.expire("orders")
	p.edit(", retention: 7d", "")
	p.passWeeks()
	p.expect("the sessions", p.rows("SELECT total FROM visits"), "1", "2", "27", "4", "5", "500")
}

// A long session starts before a short one that expires first, so the start of a row does not show that it has expired.
func TestARefillKeepsExpiredSessions(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.yaml", "states:\n  visits: {sqlite: {path: out.db, table: visits}}\n"+ordersInYAML+visits(", retention: 1m"))
	p.send("orders", order("ann", 1, "01", "09:00"), order("bob", 27, "01", "09:10"))
	for _, clock := range []string{"09:50", "10:40", "11:30"} {
		p.send("orders", order("ann", 1, "01", clock))
		p.run()
	}
	p.expect("the state", p.rows("SELECT total FROM visits"), "4")

	p.text += byCustomer
	p.migrate(0, "--backfill", "by_customer")
	if log := p.run(); strings.Contains(log, "filled from the store") {
		t.Errorf("the fill of another state has caused a refill:\n%s", log)
	}
	p.migrate(0, "--rebuild", "visits")
	p.says(p.run(), "filled from the store")
	p.expect("the table", p.stored("SELECT total FROM visits"), "27", "4")
}

// addingASource returns a project whose first hour has expired in the store, and whose file gives that state a new source.
func addingASource(t *testing.T) *project {
	p := newProject(t, "p.yaml", "states:\n  hours: {sqlite: {path: out.db, table: hours}}\n"+ordersInYAML+
		"  hours: {from: orders, steps: [{window: {tumbling: 1h, retention: 1ms}}, {aggregate: {total: sum(amount)}}]}\n")
	for i, clock := range []string{"09:00", "10:30", "10:40", "10:50"} {
		p.send("orders", order("ann", i+1, "01", clock))
		p.run()
	}
	p.expect("the state", p.rows("SELECT total FROM hours"), "9")
	p.edit("from: orders", "from: [orders, more]", "streams:\n", "  more: {file: {paths: ['more-*.jsonl']}, decode: json, "+
		"types: {amount: int, at: timestamp}, time: {field: at, lateness: 1s}}\nstreams:\n")
	return p
}

func TestASourceThatCanReopenExpiredWindowsIsALoss(t *testing.T) {
	t.Parallel()
	p := addingASource(t)
	p.send("more", order("bob", 5, "01", "09:30"))
	p.says(p.exits(exitUsage, "migrate", "--accept"), "state hours may lose the results of expired windows", "rebuild it")
	p.migrate(0, "--rebuild", "hours")
	p.run()
	p.expect("the table", p.stored("SELECT total FROM hours"), "6", "9")
}

func TestASourceThatCanReopenWindowsBeforeASinkThatAppendsIsALoss(t *testing.T) {
	t.Parallel()
	withSink := func(sink string) *project {
		p := newProject(t, "p.yaml", ordersInYAML+"  hours: {from: orders, steps: [{window: {tumbling: 1h}}, {aggregate: {total: sum(amount)}}]}\n"+
			"  closed: {from: hours, steps: [{keep: [window_start, total]}]}\nsinks:\n  out: {from: closed, "+sink+"}\n")
		p.send("orders", order("ann", 1, "01", "09:00"), order("ann", 3, "01", "10:30"))
		p.run()
		p.edit("from: orders", "from: [orders, more]", "streams:\n", "  more: {file: {paths: ['more-*.jsonl']}, decode: json, "+
			"types: {amount: int, at: timestamp}, time: {field: at, lateness: 1s}}\nstreams:\n")
		p.send("more", order("bob", 5, "01", "09:30"), order("bob", 7, "01", "10:40"))
		return p
	}
	p := withSink("file: {dir: out}")
	p.says(p.exits(exitUsage, "migrate", "--accept"), "sink out may get closed windows twice", "--accept-loss out")
	p.migrate(0, "--accept", "--accept-loss", "out")
	p.run()
	p.expect("the totals", p.delivered("total"), "1", "6")

	p = withSink("sqlite: {path: out.db, table: hours, key: [window_start], columns: [window_start, total], create_table: true}")
	p.migrate(0, "--accept")
	p.run()
	p.expect("the table", p.stored("SELECT total FROM hours"), "6")
}

func TestASourceThatCanReopenWindowsBeforeAStateIsALoss(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.yaml", ordersInYAML+"  hours: {from: orders, steps: [{window: {tumbling: 1h}}, {aggregate: {total: sum(amount)}}]}\n"+
		"  overall: {from: hours, steps: [{aggregate: {total: sum(total)}}]}\n")
	p.send("orders", order("ann", 1, "01", "09:00"), order("ann", 3, "01", "10:30"))
	p.run()
	p.edit("from: orders", "from: [orders, more]", "streams:\n", "  more: {file: {paths: ['more-*.jsonl']}, decode: json, "+
		"types: {amount: int, at: timestamp}, time: {field: at, lateness: 1s}}\nstreams:\n")
	p.send("more", order("bob", 5, "01", "09:30"), order("bob", 7, "01", "10:40"))
	p.says(p.exits(exitUsage, "migrate", "--accept"), "state overall may get closed windows twice")
	p.migrate(0, "--rebuild", "all")
	p.run()
	p.expect("the total", p.rows("SELECT total FROM overall"), "6")
}

func TestARefillKeepsExpiredWindowsWhenASourceIsAdded(t *testing.T) {
	t.Parallel()
	p := addingASource(t)
	p.send("more", order("bob", 5, "01", "10:55"))
	p.migrate(0, "--accept", "--accept-loss", "hours")
	p.run()
	p.expect("the table", p.stored("SELECT total FROM hours"), "1", "14")
}

func TestALossSpeaksOfAStepAndNotOfItsState(t *testing.T) {
	t.Parallel()
	const streams = "  counted: {from: orders, steps: [{dedup: {by: [id]}}]}\nsinks:\n  out: {from: counted, file: {dir: out}, encode: json}\n"
	p := withTwoOrders(t, streams)
	p.expire("orders")
	p.send("orders", order("cy", 4, "01", "09:10"))
	p.edit("by: [id]", "by: [id, customer]")
	for _, output := range []string{
		p.start(exitStopped),
		p.exits(exitRefused, "migrate", "--dry-run", "--rebuild", "counted.dedup"),
		p.exits(0, "migrate", "--start-empty", "counted.dedup"),
	} {
		p.says(output, "loss: each of a step in stream counted and sink out ",
			"sink out may get duplicates of earlier rows, because a step in stream counted lacks earlier input")
		for line := range strings.Lines(output) {
			isChange := strings.HasPrefix(line, "filled") // the table of changes has the names that flags take
			if !isChange && strings.Contains(line, "state counted.dedup") {
				t.Errorf("the line %q names an internal state", line)
			}
		}
	}
}
