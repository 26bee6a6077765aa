package shapes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/op/gotype"
	"github.com/tridentd/tridentd/internal/test/aged"
	"github.com/tridentd/tridentd/txstate"
)

// These types hold cents, and their methods write and read euros.
type (
	valueMoney   int64
	pointerMoney int64
	parsedMoney  int64
)

func readEuros[C ~int64](b []byte, c *C) error {
	x, err := strconv.ParseFloat(string(b), 64)
	*c = C(math.Round(x * 100))
	return err
}

func (c valueMoney) MarshalJSON() ([]byte, error)    { return json.Marshal(float64(c) / 100) }
func (c *valueMoney) UnmarshalJSON(b []byte) error   { return readEuros(b, c) }
func (c *pointerMoney) MarshalJSON() ([]byte, error) { return json.Marshal(float64(*c) / 100) }
func (c *pointerMoney) UnmarshalJSON(b []byte) error { return readEuros(b, c) }
func (c *parsedMoney) UnmarshalJSON(b []byte) error  { return readEuros(b, c) }

type purse[M any] struct{ N M }

func counting[M ~int64]() program { return nested(func(w *purse[M]) { w.N++ }) }

func succeeded[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestMoneySurvivesEveryOperator(t *testing.T) {
	t.Parallel()
	t.Run("pointer receivers", testOperators[pointerMoney])
	t.Run("value receiver", testOperators[valueMoney])
	t.Run("only an unmarshaler", testOperators[parsedMoney])
}

// yielding is a stream of the cents that an operator has returned.
type yielding = engine.Stream[int64]

func aggregated[R any](in engine.Stream[payment], name string, a agg.Aggregation[payment], cents func(R) int64) yielding {
	rows := engine.Updates[R](engine.AggregateAll(in, name, a))
	stored := engine.Map(rows, func(r engine.Result[bool, R]) int64 { return cents(r.Value) })
	return engine.Merge(stored, engine.Map(engine.PartitionAggregate[R](in, a), cents))
}

// Each operator gets 1200 cents, which both a number of cents and a number of euros can be mistaken for.
func moneyOperators[M ~int64](in engine.Stream[payment]) []yielding {
	type row = account[purse[M]]
	money := func(payment) M { return 1200 }
	whole := func(payment) purse[M] { return purse[M]{1200} }
	pointer := func(payment) *purse[M] { return &purse[M]{1200} }
	fresh := func() row { return row{purse[M]{1200}} }
	cents := func(r row) int64 { return int64(r.Wallet.N) }
	found := func(_ payment, r *row) int64 { return cents(*r) }
	one := func(payment) int { return 1 }

	_, updated := engine.UpdateByKey(engine.GroupBy(in, one), "updated", func(k *engine.Keyed[int, row, row], _ payment) error {
		v, ok := k.Value()
		if !ok {
			v = fresh()
		}
		k.Set(v)
		k.Emit(v)
		return nil
	})
	latest := engine.Latest(engine.Map(in, func(payment) row { return fresh() }), "latest", func(row) int { return 1 })
	ask := func(context.Context, []int) (map[int]row, error) { return map[int]row{1: fresh()}, nil }
	over := engine.Over[*purse[M]](engine.GroupBy(in, one), "over", engine.Frame{Range: time.Hour},
		engine.MaxBy("v", whole, one))
	return []yielding{
		engine.Map(updated, cents),
		engine.Lookup(in, latest, one, found),
		engine.Call(in, "call", one, ask, found),
		engine.Map(over, func(f engine.Framed[payment, *purse[M]]) int64 { return int64(f.Value.N) }),
		aggregated(in, "fold", agg.Fold("v", fresh, func(r row, _ payment) row { return r }), cents),
		aggregated(in, "combine", agg.Combine("v", func(payment) row { return fresh() }, func(r, _ row) row { return r }), cents),
		aggregated(in, "first", agg.FirstOf("v", whole), func(p *purse[M]) int64 { return int64(p.N) }),
		aggregated(in, "structs", agg.CollectOf("v", whole), func(p []purse[M]) int64 { return int64(p[0].N) }),
		aggregated(in, "pointers", agg.LastNOf("v", 2, pointer), func(p []purse[M]) int64 { return int64(p[0].N) }),
		aggregated(in, "scalars", agg.CollectOf("v", money), func(m []M) int64 { return int64(m[0]) }),
		aggregated(in, "top", agg.TopByOf("v", 2, one, money), func(r []agg.Ranked[int, M]) int64 { return int64(r[0].Weight) }),
	}
}

func testOperators[M ~int64](t *testing.T) {
	want := map[string]bool{}
	declare := func(_ *service, in engine.Stream[payment]) (all []engine.Stream[string]) {
		for i, s := range moneyOperators[M](in) {
			line := func(cents int64) string { return fmt.Sprintf("operator %d has %d", i, cents) }
			want[line(1200)] = true
			all = append(all, engine.Map(s, line))
		}
		return all
	}
	got := map[string]bool{}
	for _, line := range unedited(t, 4, declare) {
		got[line] = true
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestMarshalerThatChangesTheValuesNeedsAConversion(t *testing.T) {
	t.Parallel()
	t.Run("gained", testConversion[int64, valueMoney])
	t.Run("lost", testConversion[valueMoney, int64])
	t.Run("gained by its receiver", testConversion[pointerMoney, valueMoney])
	t.Run("lost by its receiver", testConversion[valueMoney, pointerMoney])
}

func testConversion[Old, New ~int64](t *testing.T) {
	s := newService(t, 4)
	s.run(counting[Old]())
	s.deleteInput()
	expectText(t, s.refusal(counting[New]()), "field", "engine.Convert")
	s.run(counting[New](), converting(engine.Convert("accounts", keepingCents[Old, New])))
	s.run(counting[New]())
	expectLines(t, s.output(), []string{"{3}", "{4}", "{7}", "{8}", "{11}", "{12}"})
	s.verify(counting[New]())
}

func keepingCents[Old, New ~int64](old account[purse[Old]]) (account[purse[New]], error) {
	return account[purse[New]]{purse[New]{New(old.Wallet.N)}}, nil
}

func TestMethodsThatAreNotCalledNeedNoDecision(t *testing.T) {
	t.Parallel()
	s := newService(t, 4)
	s.run(counting[int64]())
	s.run(counting[pointerMoney]())
	s.refusal(nested(func(*purse[*pointerMoney]) {}))
	s.refusal(nested(func(**purse[pointerMoney]) {}))
	s.run(counting[parsedMoney]())
	expectLines(t, s.output(), []string{"{3}", "{4}", "{7}", "{8}", "{11}", "{12}"})
}

func TestShapesOfEarlierReleasesStayValid(t *testing.T) {
	t.Parallel()
	const opaque = `"kind":"opaque","format":"json.Marshaler"`
	const recorded = `{"kind":"json","elem":{"kind":"object","fields":[{"name":"N",` + opaque + `}]}}`
	for _, v := range []any{purse[pointerMoney]{}, purse[valueMoney]{}} {
		is := succeeded(gotype.Of(reflect.TypeOf(v), gotype.Cell)).Shape
		expectText(t, string(succeeded(json.Marshal(is.Hashed()))), recorded)
		if edit := shape.Compare(is.Hashed(), is); edit.Effects != 0 || !reflect.DeepEqual(edit.Kept, is) {
			t.Errorf("%T: an upgrade is the edit %s", v, edit)
		}
	}
}

// warningsOfARound processes one more round, and returns its log.
func (s *service) warningsOfARound(declare program, opts ...engine.PipelineOption) string {
	s.produce()
	var log strings.Builder
	logger := hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
	o := engine.Options{DataDir: s.dir, UntilCaughtUp: true, Logger: logger}
	succeeded(0, engine.Run(s.t.Context(), s.pipeline(declare, opts...), o))
	return log.String()
}

// These have an unmarshaler that raises a number to 100. Only flooredPair also has a marshaler.
type (
	floored     int64
	flooredPair int64
)

func readFloored[N ~int64](b []byte, n *N) error {
	x, err := strconv.ParseInt(string(b), 10, 64)
	*n = N(max(x, 100))
	return err
}

func (n *floored) UnmarshalJSON(b []byte) error     { return readFloored(b, n) }
func (n *flooredPair) UnmarshalJSON(b []byte) error { return readFloored(b, n) }
func (n flooredPair) MarshalJSON() ([]byte, error)  { return json.Marshal(int64(n)) }

// predate makes the service's store look like one that a release with the given version has written last.
func (s *service) predate(version txstate.Semantics, members aged.Members) {
	aged.Store(s.t, filepath.Join(s.dir, "payments"), "payments", version, members)
}

func (s *service) corrections() []string {
	return aged.Corrections(s.t, filepath.Join(s.dir, "payments"), "payments")
}

func TestAStoreThatNeedsALoneUnmarshalerIsRefused(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		declare program
		remedy  engine.Conversion
		want    []string
	}{
		"keep calling it": {counting[flooredPair](), engine.Convert("accounts", keepingCents[floored, flooredPair]), []string{"{103}", "{104}"}},
		"read as stored":  {counting[floored](), engine.Convert("accounts", keepingCents[floored, floored]), []string{"{7}", "{8}"}},
	} {
		for version, members := range map[txstate.Semantics]aged.Members{7: nil, 9: {"calls_unmarshalers": true}} {
			t.Run(fmt.Sprint(name, " after version ", version), func(t *testing.T) {
				t.Parallel()
				s := newService(t, 4)
				s.run(counting[floored]())
				s.predate(version, members)
				expectText(t, s.refusal(counting[floored]()), "accounts", "add a marshaler", "engine.Convert")
				s.run(c.declare, converting(c.remedy))
				expectLines(t, s.output(), slices.Concat([]string{"{3}", "{4}"}, c.want))
			})
		}
	}
}

func TestAStoreWhoseValuesReadTheSameStarts(t *testing.T) {
	t.Parallel()
	aboveTheFloor := nested(func(w *purse[floored]) { w.N += 100 })
	s := newService(t, 4)
	s.run(aboveTheFloor)
	s.predate(txstate.Semantics7, aged.Members{"misread_values": []string{"accounts"}})
	s.run(aboveTheFloor)
	if steps := s.corrections(); len(steps) > 0 {
		t.Errorf("the start has applied %q", steps)
	}
	expectLines(t, s.output(), []string{"{300}", "{400}", "{700}", "{800}"})
}

// capped keeps a zero, so only a test of the values themselves could show that its unmarshaler matters.
type capped int64

func (n *capped) UnmarshalJSON(b []byte) error {
	x, err := strconv.ParseInt(string(b), 10, 64)
	*n = capped(min(x, 100))
	return err
}

// untestable returns programs that use an M where an upgrade cannot test the values.
func untestable[M ~int64]() map[string]program {
	type row = account[purse[M]]
	cents := func(p payment) M { return M(p.Cents) }
	add := func(sum int64, r row) int64 { return sum + int64(r.Wallet.N) }
	numbers := func(in engine.Stream[payment]) []engine.Stream[string] {
		return []engine.Stream[string]{engine.Map(in, func(p payment) string { return fmt.Sprint(p.N) })}
	}
	aggregating := func(a agg.Aggregation[payment]) program {
		return func(_ *service, in engine.Stream[payment]) []engine.Stream[string] {
			engine.AggregateAll(in, "totals", a)
			return numbers(in)
		}
	}
	return map[string]program{
		"collected scalars": aggregating(agg.CollectOf("v", cents)),
		"weights":           aggregating(agg.TopByOf("v", 2, func(p payment) int64 { return p.N }, cents)),
		"input of a fold": func(_ *service, in engine.Stream[payment]) []engine.Stream[string] {
			rows := engine.Map(in, func(p payment) row { return row{purse[M]{cents(p)}} })
			engine.AggregateAll(rows, "totals", agg.Fold("v", func() int64 { return 0 }, add))
			return numbers(in)
		},
	}
}

func TestAStoreWhoseValuesCannotBeTestedIsRefused(t *testing.T) {
	t.Parallel()
	for name, declare := range untestable[capped]() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newService(t, 4)
			s.run(declare)
			s.predate(txstate.Semantics7, nil)
			s.deleteInput()
			expectText(t, s.refusal(declare), "totals", "no longer called", "a type without the method")
			s.run(untestable[int64]()[name])
		})
	}
}

func TestASubscriberLearnsThatAnUpgradeReplacesTheStore(t *testing.T) {
	t.Parallel()
	s := newService(t, 4)
	s.run(counting[parsedMoney]())
	s.predate(txstate.Semantics9, aged.Members{"misread_values": []string{"accounts"}})

	subscribed := make(chan struct{})
	release := sync.OnceFunc(func() { close(subscribed) })
	defer release()
	waiting := nested(func(w *purse[parsedMoney]) {
		<-subscribed // the fill must not end before that
		w.N++
	})
	h := succeeded(engine.Start(t.Context(), s.pipeline(waiting), engine.Options{DataDir: s.dir}))
	reader := succeeded(engine.NewReader[bool, account[purse[parsedMoney]]](h, "accounts"))
	var last error
	for _, err := range reader.Subscribe(t.Context()) {
		release()
		last = err
	}
	expectText(t, fmt.Sprint(last), "an upgrade or a migration is replacing the store")
	succeeded(0, h.WaitCaughtUp(t.Context()))
	h.Drain()
	succeeded(0, h.Wait())
}

func TestAStateThatMayBeCorruptIsFilledOrAccepted(t *testing.T) {
	t.Parallel()
	for _, hasInput := range []bool{true, false} {
		s := newService(t, 4)
		s.run(counting[parsedMoney]())
		s.predate(txstate.Semantics9, aged.Members{"misread_values": []string{"accounts"}})
		if !hasInput {
			s.deleteInput()
		}
		s.run(counting[parsedMoney]())
		s.run(counting[parsedMoney]())
		expectLines(t, s.corrections(), []string{"json-methods"})
		expectLines(t, s.output(), []string{"{3}", "{4}", "{7}", "{8}", "{11}", "{12}"})
	}
}

type secret string

func (secret) MarshalJSON() ([]byte, error) { return []byte(`"*"`), nil }

func TestMaskIsStoredUntilItsFieldIsTagged(t *testing.T) {
	t.Parallel()
	type tagged struct {
		N secret `tridentstore:"N,raw"`
	}
	s := newService(t, 4)
	expectText(t, s.warningsOfARound(nested(func(w *purse[secret]) { w.N += "x" })), ".Wallet.N is stored only", "N,raw")
	if log := s.warningsOfARound(nested(func(w *tagged) { w.N += "x" })); strings.Contains(log, "marshaler") {
		t.Error(log)
	}
	expectLines(t, s.output(), []string{"{*}", "{*}", "{*xxx}", "{*xxxx}"})
}

// word refuses its own zero, and loses its case.
type word struct{ text string }

func (w word) MarshalText() ([]byte, error) { return []byte(strings.ToLower(w.text)), nil }

func (w *word) UnmarshalText(b []byte) error {
	if len(b) == 0 {
		return errors.New("no word")
	}
	w.text = string(b)
	return nil
}

// keeping stores a value for each line, after it has read the previous one.
func keeping[W any](of func(string) W) *engine.Pipeline {
	p := engine.New("words", engine.OnBadRecord(engine.Skip))
	all := engine.GroupBy(engine.From(p, "in", source{}, codec.String()), func(string) int { return 1 })
	engine.UpdateByKey(all, "kept", func(k *engine.Keyed[int, account[W], int], line string) error {
		k.Value()
		k.Set(account[W]{of(line)})
		return nil
	})
	return p
}

func wordOf(line string) purse[word] { return purse[word]{word{strings.Trim(line, "-")}} }

func TestUnreadableValueIsABadRecord(t *testing.T) {
	t.Parallel()
	r := enginetest.Run(t, keeping(wordOf), enginetest.Input{"in": {"a", "-"}}, enginetest.Input{"in": {"b"}})
	expectText(t, fmt.Sprint(r.Rejected()), "field Wallet.N", "no word")
	for txid, want := range map[batch.Txid]string{1: "a", 2: "b"} {
		if got := enginetest.State[int, account[purse[word]]](r.At(txid), "kept")[1].Wallet; got != wordOf(want) {
			t.Errorf("batch %d leaves %v, want %s", txid, got, want)
		}
	}
}

func TestUnreadableAccumulatorCostsOneRecord(t *testing.T) {
	t.Parallel()
	fresh := func() purse[word] { return wordOf("none") }
	for name, a := range map[string]agg.Aggregation[string]{
		"fold":    agg.Fold("n", fresh, func(_ purse[word], line string) purse[word] { return wordOf(line) }),
		"combine": agg.Combine("n", wordOf, func(_, b purse[word]) purse[word] { return b }),
		"last":    agg.LastOf("n", func(line string) word { return wordOf(line).N }),
	} {
		p := engine.New("words", engine.OnBadRecord(engine.Skip))
		engine.AggregateAll(engine.From(p, "in", source{}, codec.String()), name, a)
		r := enginetest.Run(t, p, enginetest.Input{"in": {"a", "b", "-"}})
		rows := enginetest.State[bool, purse[word]](r, name)
		if !strings.HasSuffix(fmt.Sprint(rows), ":{{b}}]") || len(r.Rejected()) != 1 {
			t.Errorf("%s has %v, and has rejected %v", name, rows, r.Rejected())
		}
	}
}

func TestNewMarshalerIsCheckedAtEachPosition(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		was, is any
		keeps   bool
	}{
		{[]int64{0, 0}, []valueMoney{}, true},
		{[]int64{0, 1200}, []valueMoney{}, false},
		{[]*int64{nil}, []*valueMoney{}, true},
		{[]int64{1200}, []*pointerMoney{}, false},
		{[1]pointerMoney{1200}, []pointerMoney{}, false},
		{map[int]purse[int64]{1: {1200}}, map[int]purse[valueMoney]{}, false},
		{map[int]int{7: 1}, map[level]int{}, true},
		{map[string]int{"a": 1}, map[word]int{}, true},
		{map[string]int{"A": 1}, map[word]int{}, false},
		{[]string{"12"}, []level{}, false},
	} {
		was := succeeded(gotype.Of(reflect.TypeOf(c.was), gotype.Cell))
		v := reflect.New(was.Go)
		v.Elem().Set(reflect.ValueOf(c.was))
		is := succeeded(gotype.Of(reflect.TypeOf(c.is), gotype.Cell))
		if _, err := is.Decode(was.Shape, succeeded(was.Encode(v.Interface()))); (err == nil) != c.keeps {
			t.Errorf("%#v as %T: got the error %v", c.was, c.is, err)
		}
	}
}

// standing writes its name, which nothing can read.
type standing int

func (standing) MarshalText() ([]byte, error) { return []byte("ACTIVE"), nil }

func TestTableThatNoOperatorReadsNeedsNoUnmarshaler(t *testing.T) {
	t.Parallel()
	type row = account[purse[standing]]
	run := func(looksUp bool) (*enginetest.Result, error) {
		p := engine.New("levels")
		rows := engine.Map(engine.From(p, "in", source{}, codec.String()), func(string) row { return row{} })
		one := func(row) int { return 1 }
		table := engine.Latest(rows, "kept", one)
		if looksUp {
			enginetest.Watch(engine.Lookup(rows, table, one, func(row, *row) int { return 1 }), "out")
		}
		return enginetest.Try(t, p, enginetest.Input{"in": {"a"}})
	}
	stored := enginetest.State[int, account[purse[string]]](succeeded(run(false)), "kept")
	expectText(t, stored[1].Wallet.N, "ACTIVE")
	_, err := run(true)
	expectText(t, fmt.Sprint(err), "field Wallet.N", "give it an unmarshaler")
}

// token is a secret with both methods.
type token string

func (token) MarshalJSON() ([]byte, error)    { return []byte(`"*"`), nil }
func (s *token) UnmarshalJSON(b []byte) error { return json.Unmarshal(b, (*string)(s)) }

func TestGainedMaskDoesNotOverwriteTheStoredValues(t *testing.T) {
	t.Parallel()
	plain := nested(func(w *purse[string]) { w.N += "x" })
	s := newService(t, 4)
	s.run(plain)
	s.deleteInput()
	expectText(t, s.refusal(nested(func(*purse[token]) {})), "field N", "engine.Convert")
	s.run(plain)
	expectLines(t, s.output(), []string{"{xxx}", "{xxxx}", "{xxxxxxx}", "{xxxxxxxx}"})
}

func TestReadersFollowTheStoredType(t *testing.T) {
	t.Parallel()
	in := enginetest.Input{"in": {"a"}}
	cents := enginetest.Run(t, keeping(func(string) purse[pointerMoney] { return purse[pointerMoney]{1200} }), in)
	euros := enginetest.Run(t, keeping(func(string) purse[valueMoney] { return purse[valueMoney]{1200} }), in)
	for _, r := range []*enginetest.Result{cents, euros} {
		got := fmt.Sprint(
			enginetest.State[int, account[purse[pointerMoney]]](r, "kept")[1].Wallet,
			*enginetest.State[int, account[*purse[pointerMoney]]](r, "kept")[1].Wallet,
			enginetest.State[int, account[purse[valueMoney]]](r, "kept")[1].Wallet,
			enginetest.State[int, account[purse[parsedMoney]]](r, "kept")[1].Wallet,
		)
		expectText(t, got, "{1200} {1200} {1200} {1200}")
	}
}

func TestEnginetestNamesAFieldThatDoesNotComeBack(t *testing.T) {
	t.Parallel()
	in := enginetest.Input{"in": {"Upper"}}
	_, err := enginetest.Try(t, keeping(wordOf), in)
	expectText(t, fmt.Sprint(err), `.Wallet.N.text: "Upper" comes back as "upper"`)

	p := engine.New("answers")
	ask := func(_ context.Context, keys []string) (map[string]purse[word], error) {
		return map[string]purse[word]{keys[0]: wordOf(keys[0])}, nil
	}
	lines := engine.From(p, "in", source{}, codec.String())
	enginetest.Watch(engine.Call(lines, "call", strings.Clone, ask, func(s string, _ *purse[word]) string { return s }), "out")
	_, err = enginetest.Try(t, p, in)
	expectText(t, fmt.Sprint(err), `.N.text: "Upper" comes back as "upper"`)

	type documented struct {
		Zoned    struct{ time.Time }
		Large    big.Int
		Raw      json.RawMessage
		Mask     secret
		Hidden   int  `json:"-"`
		Accepted word `trident:"-"`
	}
	enginetest.Run(t, keeping(func(line string) documented {
		zoned := struct{ time.Time }{enginetest.Clock.In(time.FixedZone("east", 3600))}
		return documented{zoned, *big.NewInt(0), []byte("[ 1 ]"), "1234", 5, word{line}}
	}), in)
}
