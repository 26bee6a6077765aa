package deployments

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	pb "github.com/tridentd/tridentd/internal/format/protostore/testdata/paymentspb"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/window"
)

type payment = *pb.Payment

func paymentOf(n int64) payment {
	m := &pb.Payment{
		Cents: n, At: timestamppb.New(time.Unix(n, 0)), Method: &pb.Payment_Iban{}, Fees: map[string]int64{},
		Cards: map[int32]*pb.Card{-1: {Holder: "a"}, 1: {}}, Parts: []payment{{Rate: new(0.0)}},
	}
	if n%2 == 0 {
		m.Method = &pb.Payment_Card{Card: &pb.Card{Number: "4242"}}
	}
	for i := range 12 {
		m.Fees[fmt.Sprint(i)] = n
	}
	return m
}

type history struct{ Payments []payment }

// everyOperator stores the payments by the parity of their cents.
func everyOperator() *engine.Pipeline {
	p := engine.New("shop", engine.PureFunctions)
	in := engine.Map(numbers(p, 1).EventTime(func(n int64) time.Time { return time.Unix(n, 0) }, 0), paymentOf)
	key := func(m payment) int64 { return m.GetCents() % 2 }
	same := func(m payment) payment { return m }
	second := func(_, b payment) payment { return b }
	found := func(_ payment, row *payment) payment { return *row }
	keep := func(s engine.Stream[payment], name string) { engine.Latest(s, name, key) }
	groups := engine.GroupBy(in, key)

	table := engine.Latest(in, "latest", key)
	keep(engine.Lookup(in, table, key, found), "lookup")
	keep(engine.LookupAsOf(in, engine.Latest(in, "past", key).History(time.Hour), "waiting", key, found), "asof")
	keep(engine.Dedup(in, "seen", key), "dedup")
	keep(engine.NewValues(engine.DedupLast(in, "seen_last", key)), "dedup_last")
	twoLess := func(m payment) int64 { return m.GetCents() - 2 }
	keep(engine.Join(in, in, time.Hour, twoLess, payment.GetCents, second), "join")
	over := engine.Over[int64](groups, "frames", engine.Frame{Rows: 2}, engine.Count[payment]("n"))
	keep(engine.Map(over, func(f engine.Framed[payment, int64]) payment { return f.Row }), "over")

	engine.Aggregate(groups, "first", agg.FirstOf("m", same))
	engine.Aggregate(groups, "reduce", agg.Reduce("m", second))
	engine.Aggregate(groups, "combine", agg.Combine("m", same, second))
	engine.Aggregate(groups, "collect", agg.CollectOf("m", same))
	engine.Aggregate(groups, "fold", agg.Fold("m", func() history { return history{} }, func(h history, m payment) history {
		return history{append(h.Payments, m)}
	}))
	windows := engine.Aggregate(engine.GroupByWindow(in, window.Tumbling(time.Minute), key, "k"), "w", agg.LastOf("m", same))
	keep(engine.Map(engine.Closed[payment](windows), func(r engine.Result[int64, payment]) payment { return r.Value }), "window")
	engine.PartitionPersist(in, "persist", func(_ *engine.Batch, all []payment, kv *engine.KV[int64, payment]) error {
		return kv.Set(key(all[0]), all[0])
	})

	// Each retraction builds its message again. If that did not match, the smaller, older row would stay.
	current := engine.MapRows(engine.FromTable(table), func(m payment) payment { return paymentOf(m.GetCents()) })
	joined := engine.GroupRows(engine.JoinRows(current, current, "pairs", key, key, second), key)
	engine.AggregateRows(joined, "min_by", engine.MinBy("m", same, payment.GetCents))
	top := engine.TopN(joined, "ranks", 1, engine.Ascending(payment.GetCents))
	least := engine.MapRows(top, func(r engine.Ranked[payment]) payment { return r.Row })
	keep(engine.Map(engine.Upserts(least, "upserts", key), func(c engine.Change[payment]) payment { return c.Row }), "top")
	return p
}

func TestEveryOperatorStoresProtobuf(t *testing.T) {
	in := []enginetest.Input{{"in": {"1", "2"}}, {"in": {"3"}}, {"in": {"4"}}, enginetest.AdvanceTo(time.Unix(100, 0))}
	r := enginetest.Run(t, everyOperator(), in...)
	expect := func(state string, got []payment, cents ...int64) {
		if !slices.EqualFunc(got, cents, func(m payment, n int64) bool { return proto.Equal(m, paymentOf(n)) }) {
			t.Errorf("%s: got %v, want the payments %v", state, got, cents)
		}
	}
	for odd, states := range map[int64][]string{
		1: {"dedup", "join", "first"},
		3: {"latest", "lookup", "asof", "dedup_last", "over", "reduce", "combine", "window", "persist", "min_by", "top"},
	} {
		for _, state := range states {
			got := enginetest.State[int64, payment](r, state)
			expect(state, []payment{got[1], got[0]}, odd, odd+1)
		}
	}
	expect("fold", enginetest.State[int64, history](r, "fold")[1].Payments, 1, 3)
	expect("collect", enginetest.State[int64, []payment](r, "collect")[0], 2, 4)
	again := enginetest.Run(t, everyOperator(), in...)
	if last := len(in) - 1; again.Entries[last].Chain != r.Entries[last].Chain {
		t.Error("two runs have different digests")
	}
	if testenv.Full() {
		enginetest.Deterministic(t, everyOperator, in...)
	}
}
