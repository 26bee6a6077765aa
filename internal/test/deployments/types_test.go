package deployments

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	pb "github.com/tridentd/tridentd/internal/format/protostore/testdata/paymentspb"
)

// table stores a value for each number.
func table[V any](count int64, f func(int64) V, opts ...engine.PipelineOption) *engine.Pipeline {
	p := engine.New("shop", append(opts, engine.WithBatching(engine.Batching{MaxRecords: 1}))...)
	engine.PartitionPersist(numbers(p, count), "rows", func(_ *engine.Batch, n []int64, kv *engine.KV[int64, V]) error {
		return kv.Set(n[0], f(n[0]))
	})
	return p
}

func zero[V any](int64) (v V) { return v }

func convert[Old, New any](f func(Old) New) engine.PipelineOption {
	c := engine.Convert("rows", func(old Old) (New, error) { return f(old), nil })
	return engine.WithMigration(engine.Migration{Name: "convert", Convert: []engine.Conversion{c}})
}

func TestEditsOfAStruct(t *testing.T) {
	type (
		first     struct{ Cents, Fee int64 }
		reordered struct{ Fee, Cents int64 }
		added     struct{ Fee, Cents, Tax int64 }
		merged    struct{ Total int64 }
	)
	s := newSite(t)
	s.deploy(table(1, func(int64) first { return first{500, 1} }))
	s.deploy(table(1, zero[reordered]), holds("rows", map[int64]reordered{1: {1, 500}}))
	s.refuses(table(1, zero[added]), "field tax is added", "Accept: true")
	s.deploy(table(1, zero[added], accept("tax")), holds("rows", map[int64]added{1: {1, 500, 0}}))
	s.refuses(table(1, zero[merged]), "field fee is removed", "engine.Convert(")
	s.refuses(table(1, zero[merged], convert(func(first) merged { return merged{} })), "cannot convert state rows")
	add := convert(func(old added) merged { return merged{old.Cents + old.Fee} })
	s.deploy(table(1, zero[merged], add), holds("rows", map[int64]merged{1: {501}}))
	s.deploy(table(2, zero[merged], add))
}

func joining[V any]() *engine.Pipeline {
	p := engine.New("shop")
	in := engine.Map(numbers(p, 1).EventTime(func(n int64) time.Time { return time.Unix(n, 0) }, 0), zero[V])
	key := func(V) int64 { return 0 }
	sum(engine.Join(in, in, time.Hour, key, key, func(V, V) int64 { return 1 }).Name("pairs"), "total")
	return p
}

func TestEditsOfAMessageInAJoin(t *testing.T) {
	s := newSite(t)
	s.deploy(joining[*pb.Card]())
	s.refuses(joining[*pb.CardSwapped](), "pairs.join", "field holder had the number 2 and has 1")
	s.deploy(joining[*pb.CardWithLimit]())
}

func TestEditsOfAMessage(t *testing.T) {
	type row[M any] struct{ Card M }
	type wider[M any] struct {
		Card M
		Uses int64
	}
	s := newSite(t)
	s.deploy(table(1, func(int64) row[*pb.Card] { return row[*pb.Card]{&pb.Card{Number: "42"}} }))
	s.deploy(table(1, zero[row[*pb.CardWithLimit]]),
		holds("rows", map[int64]row[*pb.CardWithLimit]{1: {&pb.CardWithLimit{Number: "42"}}}))
	s.deploy(table(1, zero[row[*pb.Card]]))
	s.deploy(table(1, zero[wider[*pb.Card]], accept("uses"))) // a rewrite keeps the unknown fields
	s.refuses(table(1, zero[wider[*pb.CardWithLimit]]), "limit is added again", "Accept: true")

	s.refuses(table(1, zero[*pb.CardSwapped]), "engine.Convert(")
	swap := convert(func(old wider[*pb.Card]) *pb.CardSwapped { return &pb.CardSwapped{Number: old.Card.GetNumber()} })
	s.deploy(table(1, zero[*pb.CardSwapped], swap), holds("rows", map[int64]*pb.CardSwapped{1: {Number: "42"}}))
}

type (
	hidden struct {
		Cents int64 `json:"-"`
	}
	silenced struct {
		Cents int64 `json:"-" trident:"-"`
	}
	kept struct {
		Cents int64 `json:"-" tridentstore:"cents"`
	}
	account struct{ Balance hidden }
)

func warningsOf(t *testing.T, p *engine.Pipeline) (all []string) {
	t.Helper()
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range pl.Lines {
		if strings.HasPrefix(line, "warning: ") {
			all = append(all, line)
		}
	}
	return all
}

func TestOperatorsWarnOfOmittedFields(t *testing.T) {
	key := func(account) int64 { return 0 }
	same := func(a account) account { return a }
	count := agg.Fold("n", func() int64 { return 0 }, func(n int64, _ account) int64 { return n + 1 })
	type stream = engine.Stream[account]
	for name, declare := range map[string]func(stream){
		"latest":     func(s stream) { engine.Latest(s, "s", key) },
		"cell":       func(s stream) { engine.AggregateAll(s, "s", agg.LastOf("a", same)) },
		"reduce":     func(s stream) { engine.AggregateAll(s, "s", agg.Reduce("a", func(a, _ account) account { return a })) },
		"fold input": func(s stream) { engine.AggregateAll(s, "s", count) },
		"batch":      func(s stream) { sum(engine.BatchAggregateAll[int64](s, "b", count), "s") },
		"partition":  func(s stream) { sum(engine.PartitionAggregate[int64](s, count), "s") },
		"measure":    func(s stream) { engine.AggregateAllRows(engine.Inserts(s), "s", engine.MinBy("a", same, key)) },
	} {
		p := engine.New("shop")
		declare(engine.Map(numbers(p, 1), zero[account]))
		if got := warningsOf(t, p); len(got) != 1 || !strings.Contains(got[0], "deployments.account.Balance.Cents is not stored") {
			t.Errorf("%s: %q", name, got)
		}
	}
	if got := warningsOf(t, joining[account]()); got != nil {
		t.Errorf("a join stores the field, but warns: %q", got)
	}
}

func TestTagsForAnOmittedField(t *testing.T) {
	var log bytes.Buffer
	p := table(1, func(int64) []hidden { return []hidden{{500}} })
	o := engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true, Logger: hclog.New(&hclog.LoggerOptions{Output: &log})}
	if err := engine.Run(t.Context(), p, o); err != nil || !strings.Contains(log.String(), "Cents is not stored") {
		t.Errorf("error %v, log %s", err, &log)
	}
	quiet := table(2, func(int64) []silenced { return []silenced{{500}} })
	storing := table(3, func(int64) []kept { return []kept{{500}} })
	if got := fmt.Sprint(warningsOf(t, quiet), warningsOf(t, storing)); got != "[] []" {
		t.Errorf("warnings in spite of the tags: %s", got)
	}
	s := newSite(t)
	s.deploy(p)
	s.deploy(quiet)
	s.deploy(storing, holds("rows", map[int64][]kept{1: {{0}}, 2: {{0}}, 3: {{500}}}))
}
