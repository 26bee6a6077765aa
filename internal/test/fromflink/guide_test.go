package fromflink

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/window"
)

type Order struct {
	ID       int64
	Customer string
	Amount   int64
	At       time.Time
}

type Verdict struct {
	Order    int64
	Customer string
	Fraud    bool
}

func verdictsOfBatches(orders engine.Stream[Order]) engine.Stream[Verdict] {
	byCustomer := engine.GroupBy(orders, func(o Order) string { return o.Customer })
	spent := engine.Aggregate(byCustomer, "spent", agg.SumOf("total", func(o Order) int64 { return o.Amount }))
	return engine.Map(engine.Updates[int64](spent), func(r engine.Result[string, int64]) Verdict {
		return Verdict{Customer: r.Key, Fraud: r.Value >= 2000}
	})
}

func verdictsOfOrders(orders engine.Stream[Order]) engine.Stream[Verdict] {
	byCustomer := engine.GroupBy(orders, func(o Order) string { return o.Customer })
	_, verdicts := engine.UpdateByKey(byCustomer, "spent", func(k *engine.Keyed[string, int64, Verdict], o Order) error {
		spent, _ := k.Value()
		k.Set(spent + o.Amount)
		k.Emit(Verdict{Order: o.ID, Customer: o.Customer, Fraud: spent+o.Amount >= 2000})
		return nil
	})
	return verdicts
}

const verdictsInSQL = `SELECT id, customer, sum(amount) OVER (PARTITION BY customer ORDER BY at) >= 2000 AS fraud FROM orders
`

func correctedHours(orders engine.Stream[Order]) engine.Stream[engine.Result[string, int64]] {
	hourly := engine.GroupByWindow(orders, window.Tumbling(time.Hour), func(o Order) string { return o.Customer }, "customer",
		engine.AllowedLateness(2*time.Hour))
	spent := engine.Aggregate(hourly, "spent", agg.SumOf("total", func(o Order) int64 { return o.Amount }))
	return engine.Updates[int64](spent)
}

var noon = time.Date(2025, 1, 1, 12, 0, 0, 0, time.UTC)

func order(id int, customer string, amount int) string {
	at := noon.Add(time.Duration(id) * time.Minute).Format(time.RFC3339)
	return fmt.Sprintf(`{"id":%d,"customer":%q,"amount":%d,"at":%q}`, id, customer, amount, at)
}

var eightOrders = enginetest.Input{"orders": {
	order(1, "ann", 1500), order(2, "bob", 10), order(3, "ann", 400), order(4, "eve", 2500),
	order(5, "ann", 100), order(6, "bob", 20), order(7, "eve", 5), order(8, "bob", 30),
}}

// frauds has the verdict of each order.
var frauds = []bool{false, false, false, true, true, false, true, false}

// results runs some steps, and returns what they emit.
func results[R any](t *testing.T, steps func(engine.Stream[Order]) engine.Stream[R], in ...enginetest.Input) (all []R) {
	p := engine.New("fraud")
	orders := engine.From(p, "orders", file.Paths("orders.jsonl"), codec.JSON[Order]())
	enginetest.Watch(steps(orders.EventTime(func(o Order) time.Time { return o.At }, 0)), "results")
	r := enginetest.Run(t, p, in...)
	for txid := range r.Txid() {
		all = append(all, enginetest.Rows[R](r, "results", txid+1)...)
	}
	return all
}

func TestUpdatesAnswersEachKey(t *testing.T) {
	if got := results(t, verdictsOfBatches, eightOrders); len(got) != 3 {
		t.Errorf("verdicts: %v", got)
	}
}

func TestAnUpdaterAnswersEachOrder(t *testing.T) {
	verdicts := results(t, verdictsOfOrders, eightOrders)
	slices.SortFunc(verdicts, func(a, b Verdict) int { return int(a.Order - b.Order) })
	if !slices.EqualFunc(verdicts, frauds, func(v Verdict, fraud bool) bool { return v.Fraud == fraud }) {
		t.Errorf("verdicts: %v", verdicts)
	}
}

func TestOverAnswersEachOrder(t *testing.T) {
	const head = `SET pipeline = 'fraud';
CREATE TABLE orders (id int, customer text, amount int, at timestamptz)
	WITH (connector = 'file', paths = 'orders.jsonl', format = 'json', event_time = 'at', lateness = '0s');
CREATE TABLE verdicts WITH (connector = 'file', dir = 'verdicts') AS `
	parsed, err := spec.Parse("fraud.sql", []byte(head+verdictsInSQL), spec.Options{})
	if err != nil {
		t.Fatal(err)
	}
	r := enginetest.Run(t, engine.FromSpec(parsed), eightOrders, enginetest.AdvanceTo(noon.Add(time.Hour)))
	var verdicts []string
	for txid := range r.Txid() {
		for _, record := range r.Output("verdicts", txid+1) {
			verdicts = append(verdicts, string(record.Value))
		}
	}
	slices.Sort(verdicts)
	if !slices.EqualFunc(verdicts, frauds, func(v string, fraud bool) bool { return strings.Contains(v, fmt.Sprint(fraud)) }) {
		t.Errorf("verdicts: %v", verdicts)
	}
}

func TestLateOrdersCorrectAnHour(t *testing.T) {
	ann := func(amount int) enginetest.Input { return enginetest.Input{"orders": {order(1, "ann", amount)}} }
	var totals []int64
	for _, r := range results(t, correctedHours, ann(3), ann(4), enginetest.AdvanceTo(noon.Add(time.Hour)), ann(10)) {
		totals = append(totals, r.Value)
	}
	if !slices.Equal(totals, []int64{7, 17}) {
		t.Errorf("totals: %v", totals)
	}
}

func TestTheGuideQuotesThisFile(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return strings.ReplaceAll(string(text), "\t", "")
	}
	source := read("guide_test.go")
	blocks := regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(read("../../../docs/guide/from-flink.md"), -1)
	if len(blocks) == 0 {
		t.Error("the guide has no code")
	}
	for _, block := range blocks {
		if !strings.Contains(source, block[1]) {
			t.Errorf("the guide has code that no test runs:\n%s", block[1])
		}
	}
}
