package edits

import (
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

type filledOrder struct {
	Customer string `json:"customer"`
	Amount   int64  `json:"amount"`
}

type account struct{ Balance int64 }

func balance(a account) int64 { return a.Balance }

// accounts returns a pipeline that adds each order, times a factor, to the account of its customer. The state total sums
// the accounts. With more, so do the states that it adds: again, and best for the two largest.
func (s *shop) accounts(version string, factor int64, more bool, opts ...engine.PipelineOption) *engine.Pipeline {
	p := engine.New("shop", opts...)
	orders := engine.From(p, "orders", kafka.New(s.Addrs...).Topics("orders"), codec.JSON[filledOrder]())
	byCustomer := engine.GroupBy(orders, func(o filledOrder) string { return o.Customer })
	table, _ := engine.UpdateByKey(byCustomer, "accounts", func(k *engine.Keyed[string, account, bool], o filledOrder) error {
		a, _ := k.Value()
		k.Set(account{a.Balance + factor*o.Amount})
		return nil
	})
	rows := engine.FromTable(table.Version(version))
	engine.AggregateAllRows(rows, "total", engine.Sum("sum", balance))
	largest := engine.TopN(engine.AllRows(rows), "largest", 2, engine.Descending(balance))
	// A fill must not run this branch, whose table it does not have.
	found := engine.Lookup(engine.NewValues(rows), table, func(account) string { return "c0" },
		func(_ account, first *account) account { return *first })
	engine.AggregateAll(found, "updates", agg.Count[account]("n"))
	if more {
		engine.AggregateAllRows(rows, "again", engine.Sum("sum", balance))
		engine.AggregateAllRows(largest, "best", engine.Sum("sum", func(r engine.Ranked[account]) int64 { return r.Row.Balance }))
	}
	return p
}

func withAndWithoutCopies(t *testing.T, test func(t *testing.T, purity engine.PipelineOption)) {
	for name, purity := range map[string]engine.PipelineOption{"pure": engine.PureFunctions, "copies": func(*engine.Pipeline) {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, purity)
		})
	}
}

func TestASumAgreesWithAnAcceptedTable(t *testing.T) {
	t.Parallel()
	withAndWithoutCopies(t, func(t *testing.T, purity engine.PipelineOption) {
		s := newShop(t)
		j := e2e.GoJob(t, s.accounts("1", 1, false, purity))
		s.trade(j)
		m := engine.Migration{Name: "double", Accept: true, Backfill: []string{"again", "best"}}
		j.Pipelines[0] = s.accounts("2", 2, true, purity, engine.WithMigration(m))
		j.Run(0)
		j.Holds("again", "true,78")
		j.Holds("best", "true,39")
		s.trade(j)
		j.Holds("again", "true,522")
		j.Holds("best", "true,246")
	})
}

func TestAConversionNamesTheSumsThatWouldDisagree(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	j := e2e.GoJob(t, s.accounts("euros", 1, false))
	s.trade(j)
	s.DeleteBelow("orders", 10)
	toCents := engine.Convert("accounts", func(a account) (account, error) { return account{100 * a.Balance}, nil })
	m := engine.Migration{Name: "cents", Accept: true, Convert: []engine.Conversion{toCents}, Backfill: []string{"again", "best"}}
	j.Pipelines[0] = s.accounts("cents", 100, true, engine.WithMigration(m))
	j.Tells(j.Run(0), "total, largest, best may disagree", "--rebuild total --rebuild largest --rebuild best",
		"what updates computed from its earlier values is not converted")
	j.Holds("again", "true,7800")
	j.Succeeds("migrate", "--rebuild", "total", "--rebuild", "largest", "--rebuild", "best")
	j.Holds("total", "true,7800")
	j.Holds("best", "true,3900")
	s.trade(j)
	j.Holds("total", "true,30000")
	j.Holds("again", "true,30000")
}
