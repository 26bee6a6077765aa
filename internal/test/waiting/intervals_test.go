package waiting

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

// Each version of the pipeline writes the results of the join to the sink results. In Go and YAML it also writes their
// number in each hour to the sink hours. In SQL, where those results have no event time, a view counts them.

type result struct {
	ID      int64 `json:"id"`
	Payment int64 `json:"payment"`
}

type hour struct {
	Start time.Time `json:"window_start"`
	N     int64     `json:"n"`
}

func isBilled(e event) bool { return e.Key != tick }

func resultOf(invoice, payment *event) result {
	if payment == nil {
		return result{ID: invoice.ID}
	}
	return result{invoice.ID, payment.ID}
}

func (t terms) join(invoices, payments engine.Stream[event]) engine.Stream[result] {
	if t.kind == "anti" {
		unpaid := engine.AntiJoin(invoices, payments, minutes(t.upper), keyOf, keyOf).Name("billed")
		return engine.Map(unpaid, func(e event) result { return resultOf(&e, nil) })
	}
	right := engine.Inner(engine.GroupBy(payments, keyOf))
	if t.kind == "left" {
		right = engine.Outer(engine.GroupBy(payments, keyOf))
	}
	left := engine.Inner(engine.GroupBy(invoices, keyOf))
	return engine.JoinBetween(left, right, minutes(t.lower), minutes(t.upper), resultOf).Name("billed")
}

func (t terms) program(s *site) func(*engine.Pipeline) {
	return func(p *engine.Pipeline) {
		results := t.join(s.source(p, "invoices").Filter(isBilled), s.source(p, "payments"))
		sink(s, results, "results")
		byHour := engine.GroupByWindow(results, window.Tumbling(time.Hour), func(result) bool { return true }, "all")
		closed := engine.Closed[int64](engine.Aggregate(byHour, "hourly", agg.Count[result]("n")))
		sink(s, engine.Map(closed, func(r engine.Result[bool, int64]) hour { return hour{r.Window.Start, r.Value} }), "hours")
	}
}

const yamlSources = `pipeline: billing
sources:
  invoices:
    file: {paths: [invoices-*.jsonl]}
    decode: json
    types: {id: int, k: string, at: timestamp}
    time: {field: at, lateness: 0s}
  payments:
    file: {paths: [payments-*.jsonl]}
    decode: json
    types: {id: int, k: string, at: timestamp}
    time: {field: at, lateness: 0s}
`

func (t terms) yaml() string {
	alias, payment := ", as: p", "p.id ?? 0"
	if t.kind == "anti" {
		alias, payment = "", "0"
	}
	return yamlSources + fmt.Sprintf(`streams:
  billed:
    from: invoices
    steps:
      - filter: k != "tick"
      - join: {with: payments, kind: %s, on: {k: k}, between: [%dm, %dm]%s}
      - set: {payment: "%s"}
  hourly:
    from: billed
    steps:
      - window: {tumbling: 1h}
      - aggregate: {n: count()}
        emit: closed
sinks:
  results: {from: billed, fields: [id, payment], file: {dir: results}}
  hours: {from: hourly, file: {dir: hours}}
`, t.kind, t.lower, t.upper, alias, payment)
}

const sqlSources = `
CREATE TABLE invoices (id int, k text, at timestamptz)
	WITH (connector = 'file', paths = 'invoices-*.jsonl', format = 'json', event_time = 'at', lateness = '0s');
CREATE TABLE payments (id int, k text, at timestamptz)
	WITH (connector = 'file', paths = 'payments-*.jsonl', format = 'json', event_time = 'at', lateness = '0s');
`

func (t terms) sql() string {
	on := fmt.Sprintf("p.k = i.k AND p.at BETWEEN i.at + interval '%d minutes' AND i.at + interval '%d minutes'", t.lower, t.upper)
	query := "SELECT i.id, coalesce(p.id, 0) payment FROM invoices i " + t.kind + " JOIN payments p ON " + on + " WHERE i.k <> 'tick'"
	if t.kind == "anti" {
		query = "SELECT id, 0 payment FROM invoices i WHERE k <> 'tick' AND NOT EXISTS (SELECT FROM payments p WHERE " + on + ")"
	}
	return sqlSources + "CREATE TABLE results WITH (connector = 'file', dir = 'results') AS " + query + ";\n" +
		"CREATE MATERIALIZED VIEW total AS SELECT count(*), sum(id + payment) FROM (" + query + ") r;"
}

var languages = []string{"go", "yaml", "sql"}

// begin makes some terms the first version of the pipeline.
func (s *site) begin(language string, t terms) {
	s.name = "billing." + language
	switch language {
	case "go":
		s.program = t.program(s)
	case "yaml":
		s.text = t.yaml()
	default:
		s.text = t.sql()
	}
}

// accept tries to change the terms with that decision.
func (s *site) accept(t terms) error {
	switch {
	case s.program != nil:
		return s.deploy(t.program(s), engine.Migration{Accept: true})
	case strings.HasSuffix(s.name, ".yaml"):
		return s.migrate(t.yaml(), "--accept")
	}
	return s.migrate(t.sql(), "--accept")
}

// traffic draws the input of the tests.
type traffic struct {
	*rand.Rand
	lastID int64
}

// events returns those of one side in a span of minutes, whose end is exclusive. Most keys have a few rows, which wait in
// pages. One has enough for a row of its own, and for the segments of an inner join. The rows of the key many go into
// maps, if there are enough of them.
func (r *traffic) events(from, to, many int) (all []event) {
	add := func(key string) {
		r.lastID++
		all = append(all, event{r.lastID, key, minute(from + r.IntN(to-from))})
	}
	for range 80 {
		add(fmt.Sprint("key ", r.IntN(150)))
	}
	for range 10 {
		add("busy")
	}
	for range many {
		add("many")
	}
	slices.SortStableFunc(all, func(a, b event) int { return a.At.Compare(b.At) })
	return all
}

func TestAnotherIntervalKeepsTheRowsThatWait(t *testing.T) {
	for _, language := range languages {
		for _, kind := range []string{"inner", "left", "anti"} {
			t.Run(language+" "+kind, func(t *testing.T) {
				s := newSite(t)
				m := newModel(terms{kind, -60, 60})
				s.begin(language, m.terms)
				r := &traffic{Rand: rand.New(rand.NewPCG(1, 2))}
				now := 0
				bill := func(span, manyInvoices, manyPayments int) {
					t.Helper()
					invoices, payments := r.events(now, now+span, manyInvoices), r.events(now, now+span, manyPayments)
					now += span
					s.bill(invoices, payments, now)
					m.bill(invoices, payments, now)
					s.expect("the sink results", s.written("results", "id", "payment"), m.rows...)
				}
				bill(120, 0, 0)
				for _, wait := range []int{400, 30, 150} {
					m.lower, m.upper = -wait, wait
					if kind != "anti" {
						m.lower = -wait / 2
					}
					s.check(s.accept(m.terms))
					bill(100, 1800, 0)
					bill(80, 5, 0)
				}
				bill(20, 0, 1)
				s.bill(nil, nil, 5000)
				m.bill(nil, nil, 5000)
				s.expect("the sink results", s.written("results", "id", "payment"), m.rows...)
				if language == "sql" {
					s.expect("the view", s.query("SELECT count FROM total"), fmt.Sprint(len(m.rows)))
				} else {
					s.expect("the sink hours", s.written("hours", "window_start", "n"), m.hours()...)
				}
			})
		}
	}
}

// The rows that the first edit has made overdue have not been emitted when the second one is made.
func TestTwoEditsOfAnIntervalWithoutABatch(t *testing.T) {
	s := newSite(t)
	m := newModel(terms{"anti", -600, 600})
	s.begin("yaml", m.terms)
	invoices := []event{{1, "a", minute(0)}, {2, "b", minute(200)}, {3, "c", minute(290)}}
	s.bill(invoices, nil, 300)
	m.bill(invoices, nil, 300)
	s.check(s.accept(terms{"anti", -5, 5}))
	m.terms = terms{"anti", -120, 120}
	s.check(s.accept(m.terms))
	payments := []event{{4, "c", minute(310)}}
	s.bill(nil, payments, 1000)
	m.bill(nil, payments, 1000)
	s.expect("the sink results", s.written("results", "id", "payment"), "1 0", "2 0")
	s.expect("the sink hours", s.written("hours", "window_start", "n"), m.hours()...)
}

func TestAnotherKindOfJoinCannotBeAccepted(t *testing.T) {
	for _, language := range languages {
		for _, kinds := range [][2]string{{"inner", "left"}, {"anti", "left"}, {"left", "inner"}} {
			t.Run(language+" "+kinds[0]+" to "+kinds[1], func(t *testing.T) {
				s := newSite(t)
				m := newModel(terms{kinds[0], -60, 60})
				s.begin(language, m.terms)
				invoices, payments := []event{{1, "a", minute(0)}, {2, "b", minute(1)}}, []event{{3, "a", minute(2)}}
				s.bill(invoices, payments, 10)
				m.bill(invoices, payments, 10)
				refusal := "its stored state is incompatible"
				if language == "sql" { // another join can replace it
					refusal = "sink results may miss the results of"
				}
				s.refuses(s.accept(terms{kinds[1], -60, 60}), refusal)
				s.options = nil
				s.begin(language, m.terms)
				s.bill(nil, nil, 100)
				m.bill(nil, nil, 100)
				s.expect("the sink results", s.written("results", "id", "payment"), m.rows...)
			})
		}
	}
}
