package waiting

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

type (
	events = engine.Stream[event]
	pairs  = engine.Stream[pair]
)

// program returns the variant in Go.
func (v variant) program(s *site) func(*engine.Pipeline) {
	return func(p *engine.Pipeline) {
		invoices, payments := s.source(p, "invoices"), s.source(p, "payments")
		itself := func(p pair) pair { return p }
		d := v.inGo(v.settings)
		if d.updates != nil {
			engine.AggregateRows(engine.GroupRows(d.updates(invoices, payments), itself, "a", "b"), "totals", engine.Count[pair]("n"))
			return
		}
		results := d.appends(invoices, payments)
		sink(s, results, "results")
		engine.Aggregate(engine.GroupBy(results, itself, "a", "b"), "totals", agg.Count[pair]("n"))
	}
}

func idOf(e event) int64 { return e.ID }

func single(e event) pair { return pair{A: e.ID} }

func pairOf(invoice, payment *event) (p pair) {
	if invoice != nil {
		p.A = invoice.ID
	}
	if payment != nil {
		p.B = payment.ID
	}
	return p
}

func passInGo(settings) declaration {
	return declaration{appends: func(invoices, _ events) pairs { return engine.Map(invoices, single) }}
}

func intervalInGo(s settings) declaration {
	if s.OnCopy {
		return declaration{}
	}
	if s.Condition != "" || s.Kind == "anti" && s.Shape != "within" {
		return declaration{}
	}
	side := func(rows events, n int) *engine.Side[string, event] {
		if s.keepsUnmatched(1 - n) {
			return engine.Outer(engine.GroupBy(rows, keyOf))
		}
		return engine.Inner(engine.GroupBy(rows, keyOf))
	}
	return declaration{appends: func(invoices, payments events) pairs {
		size := minutes(s.Size)
		switch {
		case s.Kind == "anti":
			return engine.Map(engine.AntiJoin(invoices, payments, size, keyOf, keyOf).Name("op"), single)
		case s.Shape == "window":
			w := window.Tumbling(size).Offset(minutes(s.Offset))
			return engine.JoinWindows(side(invoices, 0), side(payments, 1), w, pairOf).Name("op")
		case s.Shape == "between":
			return engine.JoinBetween(side(invoices, 0), side(payments, 1), -minutes(s.Offset), size, pairOf).Name("op")
		}
		return engine.JoinBetween(side(invoices, 0), side(payments, 1), -size, size, pairOf).Name("op")
	}}
}

// expiries returns the TTL, if there is one.
func (s settings) expiries() []engine.Expiry {
	switch {
	case s.TTL == 0:
		return nil
	case s.ByBatch:
		return []engine.Expiry{engine.TTLByBatch(minutes(s.TTL))}
	}
	return []engine.Expiry{engine.TTL(minutes(s.TTL))}
}

func unboundedInGo(s settings) declaration {
	if s.OnCopy || s.Condition == "later" { // either would give the same step as its alternative
		return declaration{}
	}
	join := func(invoices, payments events) engine.Updating[pair] {
		m := engine.MatchRows(engine.Inserts(invoices), engine.Inserts(payments), keyOf, keyOf)
		if s.NullsDistinct {
			m = m.NullsDistinct()
		}
		if s.Condition != "" {
			m = m.Where(conditions[s.Condition])
		}
		for _, ttl := range s.expiries() {
			m = m.Expire(ttl)
		}
		switch s.Kind {
		case "inner":
			return engine.MapRows(m.Inner("op"), func(p engine.Pair[event, event]) pair { return pairOf(&p.Left, &p.Right) })
		case "left":
			return engine.MapRows(m.Left("op"), func(p engine.Pair[event, *event]) pair { return pairOf(&p.Left, p.Right) })
		case "right":
			return engine.MapRows(m.Right("op"), func(p engine.Pair[*event, event]) pair { return pairOf(p.Left, &p.Right) })
		case "full":
			return engine.MapRows(m.Full("op"), func(p engine.Pair[*event, *event]) pair { return pairOf(p.Left, p.Right) })
		case "semi":
			return engine.MapRows(m.Semi("op"), single)
		}
		return engine.MapRows(m.Anti("op"), single)
	}
	if !s.retracts() {
		return declaration{appends: func(invoices, payments events) pairs { return engine.NewValues(join(invoices, payments)) }}
	}
	return declaration{updates: join}
}

func sumPair(r engine.Result[string, int64]) pair { return pair{A: r.Value} }

// closedSums declares the sums of some windows.
func (s settings) closedSums(w window.Windows) declaration {
	if s.ByBatch {
		w = w.ByBatchTime()
	}
	return declaration{appends: func(invoices, _ events) pairs {
		options := []engine.WindowOption{engine.Retention(minutes(s.Retention)), engine.AllowedLateness(minutes(s.Lateness))}
		if s.Early > 0 {
			options = append(options, engine.EarlyResults(minutes(s.Early)))
		}
		sums := engine.Aggregate(engine.GroupByWindow(invoices, w, keyOf, "k", options...), "op", agg.SumOf("a", idOf))
		if s.Early == 0 {
			return engine.Map(engine.Closed[int64](sums), sumPair)
		}
		finals := engine.Panes[int64](sums).Filter(func(p engine.Pane[string, int64]) bool { return p.Timing == window.Final })
		return engine.Map(finals, func(p engine.Pane[string, int64]) pair { return pair{A: p.Value} })
	}}
}

func windowsInGo(s settings) declaration {
	w := window.Tumbling(minutes(s.Size))
	if s.Slide > 0 {
		w = window.Sliding(minutes(s.Size), minutes(s.Slide))
	}
	w = w.Offset(minutes(s.Offset))
	if s.InMonths {
		size, slide, offset := s.months()
		w = window.Months(size)
		if slide > 0 {
			w = window.SlidingMonths(size, slide)
		}
		w = w.Offset(minutes(offset))
	}
	return s.closedSums(w.Zone(s.Zone))
}

func sessionsInGo(s settings) declaration { return s.closedSums(window.Session(minutes(s.Size))) }

func countsInGo(s settings) declaration {
	if s.Trailing {
		return s.closedSums(window.TrailingCount(int64(s.Size), int64(s.Slide)))
	}
	if s.Slide > 0 {
		return s.closedSums(window.SlidingCount(int64(s.Size), int64(s.Slide)))
	}
	return s.closedSums(window.Count(int64(s.Size)))
}

func dedupInGo(s settings) declaration {
	if s.Last {
		return declaration{updates: func(invoices, _ events) engine.Updating[pair] {
			return engine.MapRows(engine.DedupLast(invoices, "op", keyOf, s.expiries()...), single)
		}}
	}
	return declaration{appends: func(invoices, _ events) pairs {
		return engine.Map(engine.Dedup(invoices, "op", keyOf, s.expiries()...), single)
	}}
}

// withTTL gives a table or a state its TTL.
func withTTL[T interface {
	TTL(time.Duration) T
	TTLByBatch(time.Duration) T
}](s settings, rows T) T {
	if s.ByBatch {
		return rows.TTLByBatch(minutes(s.TTL))
	}
	return rows.TTL(minutes(s.TTL))
}

func ttlInGo(s settings) declaration {
	return declaration{updates: func(invoices, _ events) engine.Updating[pair] {
		if s.IsTable {
			return engine.MapRows(engine.FromTable(withTTL(s, engine.Latest(invoices, "op", keyOf, "name"))), single)
		}
		sums := engine.Aggregate(engine.GroupBy(invoices, keyOf), "op", agg.SumOf("a", idOf))
		return engine.MapRows(engine.FromState[int64](withTTL(s, sums)), sumPair)
	}}
}

func asOfInGo(s settings) declaration {
	return declaration{appends: func(invoices, payments events) pairs {
		latest := engine.Latest(payments, "latest", keyOf, "name").History(minutes(s.Retention))
		results := engine.LookupAsOf(invoices, latest, "op", keyOf, func(e event, payment *event) pair { return pairOf(&e, payment) })
		if s.Kind == "inner" {
			return results.Filter(func(p pair) bool { return p.B != 0 })
		}
		return results
	}}
}

func overInGo(s settings) declaration {
	return declaration{appends: func(invoices, _ events) pairs {
		frame := engine.Frame{Rows: s.Size, Range: minutes(s.Slide)}
		sums := engine.Over[int64](engine.GroupBy(invoices, keyOf), "op", frame, engine.Sum("b", idOf))
		return engine.Map(sums, func(f engine.Framed[event, int64]) pair { return pair{f.Row.ID, f.Value} })
	}}
}

func rankingInGo(s settings) declaration {
	if s.Slide > 0 || s.HidesRanks { // the second would be an edit of a function without a version
		return declaration{}
	}
	ties := map[string]engine.Ties{"break": engine.BreakTies, "keep": engine.KeepTies, "dense": engine.DenseTies}
	order := engine.Ascending(scoreOf)
	if s.Last {
		order = engine.Descending(scoreOf)
	}
	return declaration{updates: func(invoices, _ events) engine.Updating[pair] {
		ranks := engine.Ranks{N: s.Size, Offset: s.Offset, Ties: ties[s.Kind]}
		top := engine.TopRanks(engine.GroupRows(engine.Inserts(invoices), keyOf), "op", ranks, order)
		return engine.MapRows(top, func(r engine.Ranked[event]) pair { return pair{r.Row.ID, int64(r.Rank)} })
	}}
}

func updaterInGo(s settings) declaration {
	type keyed = engine.Keyed[int64, bool, pair]
	onInvoice := func(k *keyed, e event) error {
		k.SetTimer(e.At.Add(minutes(s.Size)))
		return nil
	}
	onTimer := engine.OnTimer(func(k *keyed, _ time.Time) error {
		k.Emit(pair{A: k.Key()})
		return nil
	})
	update := engine.UpdateByKey[int64, bool, event, pair]
	if s.InOrder {
		update = engine.UpdateInTimeOrder[int64, bool, event, pair]
	}
	return declaration{appends: func(invoices, _ events) pairs {
		table, results := update(engine.GroupBy(invoices, idOf), "op", onInvoice, onTimer)
		table.Version(fmt.Sprint(s.Size))
		return results
	}}
}
