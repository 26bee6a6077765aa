package waiting

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/change/changeplan"
	"github.com/tridentd/tridentd/window"
)

// These tests point a state or a sink at another stream.

const perKey = "per_key: {from: invoices, steps: [{group_by: [k]}, {aggregate: {id: sum(id)}}]}"

func yamlWith(streams ...string) string {
	return yamlSources + "streams: {" + yamlPaid + ", " + strings.Join(streams, ", ") + "}\n"
}

func yamlTotal(name, from string) string {
	return name + ": {from: " + from + ", steps: [{aggregate: {s: sum(id)}}]}"
}

func TestNewWindowsAreFilledWithTheStateAfterThem(t *testing.T) {
	version := func(steps string) string {
		return yamlWith("op: {from: invoices, steps: [{filter: id > 0}"+steps+"]}", yamlTotal("totals", "op"))
	}
	s := newSite(t)
	s.name, s.text = "billing.yaml", version("")
	s.send(input{"invoices": {event{1, "a", minute(0)}, event{2, "a", minute(1)}, event{4, "a", minute(2)}}})
	s.text = version(", {window: {count: 2}}, {aggregate: {id: sum(id)}, emit: closed}")
	for _, offer := range s.offers(nil) {
		keepsTotals := slices.Contains(offer.Args, "--accept")
		if hasLoss := len(offer.Plan.Losses) > 0; hasLoss != keepsTotals {
			t.Errorf("migrate %s loses %v", offer.Args, offer.Plan.Losses)
		}
	}
	s.check(s.migrate(s.text, "--rebuild", "totals"))
	s.send(input{"invoices": {event{8, "a", minute(3)}}})
	s.expect("the total", s.query("SELECT s FROM totals"), "15")
}

func TestAFillFromAYoungerStateIsALoss(t *testing.T) {
	losses := func(s *site, text string) []changeplan.Loss {
		s.text = text
		r, err := s.planOf("--rebuild", "totals")
		s.check(err)
		return r.Losses
	}
	s := newSite(t)
	s.name, s.text = "billing.yaml", yamlWith(yamlTotal("totals", "invoices"))
	s.read(input{"invoices": {event{500, "a", minute(0)}}})
	s.check(s.migrate(yamlWith(perKey, yamlTotal("totals", "invoices")), "--start-empty", "per_key"))
	s.read(input{"invoices": {event{28, "a", minute(1)}}})

	if got := losses(s, yamlWith(perKey, yamlTotal("totals", "per_key"))); len(got) != 1 || got[0].Name != "totals" {
		t.Errorf("the losses are %v", got)
	}
	s.expect("the total", s.query("SELECT s FROM totals"), "28")
	if got := losses(s, s.edited("s: sum(id)", "s: max(id)")); len(got) > 0 {
		t.Errorf("it reads the same state as before, but the losses are %v", got)
	}
}

func TestAFillFromAStateThatReturnsIsALoss(t *testing.T) {
	s := newSite(t)
	s.name, s.text = "billing.yaml", yamlWith(perKey, yamlTotal("totals", "invoices"))
	s.read(input{"invoices": {event{28, "a", minute(0)}}})
	s.text = yamlWith(yamlTotal("totals", "invoices"))
	s.read(input{"invoices": {event{500, "a", minute(1)}}})

	s.text = yamlWith(perKey, yamlTotal("totals", "per_key"))
	r, err := s.planOf("--accept", "--rebuild", "totals", "--accept-loss", "totals", "--accept-loss", "per_key")
	s.check(err)
	s.expect("the total", s.query("SELECT s FROM totals"), "28")
	if len(r.Losses) != 2 || r.Losses[0].Name != "totals" || r.Losses[1].Name != "per_key" {
		t.Errorf("the losses are %v", r.Losses)
	}
}

func TestLeavingOrJoiningWindowsThatRemainIsALoss(t *testing.T) {
	const hours = "op: {from: invoices, steps: [{window: {tumbling: 1h}}, {aggregate: {id: sum(id)}, emit: closed}]}"
	inYAML := func(s *site, reader, from string) error {
		text := yamlWith(hours, yamlTotal("others", "op"), yamlTotal("results", from))
		if reader == "sink" {
			text = yamlWith(hours, yamlTotal("others", "op")) + "sinks: {results: {from: " + from + ", file: {dir: results}}}\n"
		}
		if s.text == "" {
			s.name, s.text = "billing.yaml", text
			return nil
		}
		return s.migrate(text, "--accept")
	}
	inGo := func(s *site, reader, from string) error {
		return s.deploy(func(p *engine.Pipeline) {
			invoices := s.source(p, "invoices")
			engine.Aggregate(engine.GroupBy(s.source(p, "payments"), keyOf), "paid", agg.Count[event]("n"))
			op := engine.Aggregate(engine.GroupByWindow(invoices, window.Tumbling(time.Hour), keyOf, "k"), "op", agg.Count[event]("n"))
			rows := engine.Map(engine.Closed[int64](op), func(r engine.Result[string, int64]) event { return event{Key: r.Key} })
			sink(s, rows, "others")
			if from == "invoices" {
				rows = invoices
			}
			if reader == "sink" {
				sink(s, rows, "results")
			} else {
				engine.Aggregate(engine.GroupBy(rows, keyOf), "results", agg.Count[event]("n"))
			}
		}, accepted)
	}
	for language, deploy := range map[string]func(s *site, reader, from string) error{"YAML": inYAML, "Go": inGo} {
		for _, reader := range []string{"sink", "state"} {
			for _, c := range []struct{ was, is, loss string }{{"op", "invoices", "may miss"}, {"invoices", "op", "may get results twice"}} {
				onBothStores(t, language+", "+reader+" to "+c.is, func(s *site, age func()) {
					s.check(deploy(s, reader, c.was))
					s.bill(someInvoices, somePayments, 10)
					age()
					s.refuses(deploy(s, reader, c.is), reader+" results "+c.loss)
				})
			}
		}
	}
}
