package engine_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

type (
	shopItem struct {
		Shop string
		Item int
	}
	shopSale struct {
		shopItem
		Hour int
		Gone bool
	}
	shopRow = engine.Result[shopItem, int64]
)

func hourOf(n int) time.Time { return time.Date(2026, 1, 1, n, 0, 0, 0, time.UTC) }

// shop is a running pipeline over a file to which add appends.
type shop struct {
	*engine.Handle
	t   *testing.T
	dir string
}

func startShop(t *testing.T, define func(engine.Stream[shopSale])) *shop {
	s := &shop{t: t, dir: t.TempDir()}
	if err := os.WriteFile(filepath.Join(s.dir, "0.jsonl"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	p := engine.New("shop")
	src := file.Paths(filepath.Join(s.dir, "0.jsonl"))
	define(engine.From(p, "sales", src, codec.StdJSON[shopSale]()).
		EventTime(func(v shopSale) time.Time { return hourOf(v.Hour) }, 0))
	var err error
	if s.Handle, err = engine.Start(t.Context(), p, engine.Options{DataDir: t.TempDir()}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Wait(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func (s *shop) add(sales ...shopSale) {
	var text strings.Builder
	for _, v := range sales {
		fmt.Fprintf(&text, `{"shop":%q,"item":%d,"hour":%d,"gone":%t}`+"\n", v.Shop, v.Item, v.Hour, v.Gone)
	}
	f, err := os.OpenFile(filepath.Join(s.dir, "0.jsonl"), os.O_APPEND|os.O_WRONLY, 0)
	if err == nil {
		defer f.Close()
		_, err = f.WriteString(text.String())
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// subscriptionContext ends a subscription whose awaited change never comes.
func subscriptionContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func itemOf(v shopSale) shopItem { return v.shopItem }

func readerOf[K comparable, V any](s *shop, name string) *engine.Reader[K, V] {
	s.t.Helper()
	r, err := engine.NewReader[K, V](s.Handle, name)
	if err != nil {
		s.t.Fatal(err)
	}
	return r
}

func collectRows[R any](t *testing.T, rows iter.Seq2[R, error]) (all []R) {
	t.Helper()
	for row, err := range rows {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, row)
	}
	return all
}

func compareItems(a, b shopItem) int {
	if a.Shop != b.Shop {
		return strings.Compare(a.Shop, b.Shop)
	}
	return a.Item - b.Item
}

func TestReaderSelectsWhatAFilterOverAllRowsSelects(t *testing.T) {
	t.Parallel()
	s := startShop(t, func(sales engine.Stream[shopSale]) {
		count := agg.Count[shopSale]("n")
		engine.Aggregate(engine.GroupByWindow(sales, window.Tumbling(time.Hour), itemOf, ""), "tumbling", count)
		engine.Aggregate(engine.GroupByWindow(sales, window.Sliding(2*time.Hour, time.Hour), itemOf, ""), "sliding", count)
		engine.Aggregate(engine.GroupBy(sales, itemOf), "plain", count)
	})
	plain := readerOf[shopItem, int64](s, "plain")
	if rows, txid, err := engine.ReadState[shopItem, int64](t.Context(), s.Handle, "plain"); len(rows) > 0 || err != nil {
		t.Fatalf("before the first record: %v at txid %d, %v", rows, txid, err)
	}
	if rows := collectRows(t, plain.All(t.Context())); len(rows) > 0 {
		t.Fatalf("before the first record: %v", rows)
	}

	// Three hours have enough rows for a scan to seek. The last is further away than point reads reach.
	shops := []string{"a", "ab", "b"}
	var sales []shopSale
	for hour, items := range []int{300, 2, 300, 99: 300} {
		for _, name := range shops {
			for item := range items {
				sales = append(sales, shopSale{shopItem: shopItem{name, item}, Hour: hour})
			}
		}
	}
	s.add(sales...)
	last := sales[len(sales)-1].shopItem
	for d, err := range plain.Key(last).Subscribe(subscriptionContext(t)) {
		if err != nil {
			t.Fatal(err)
		}
		if len(d.Rows) == 1 && d.Rows[0].Value == 3 {
			break
		}
	}
	if n, ok, err := plain.Get(t.Context(), shopItem{"ab", 1}); n != 4 || !ok || err != nil {
		t.Errorf("Get: %d, %t, %v", n, ok, err)
	}
	if n, ok, err := plain.Prefix("a").Get(t.Context(), shopItem{"ab", 1}); ok || err != nil {
		t.Errorf("Get outside the selection: %d, %t, %v", n, ok, err)
	}

	rng, rounds := rand.New(rand.NewPCG(1, 2)), 60
	if testing.Short() {
		rounds = 8
	}
	for name, hours := range map[string]int{"plain": 0, "tumbling": 1, "sliding": 2} {
		counts := map[shopRow]int64{}
		for _, v := range sales {
			if hours == 0 {
				counts[shopRow{Key: v.shopItem}]++
			}
			for start := v.Hour - hours + 1; start <= v.Hour; start++ {
				counts[shopRow{Window: engine.Span{Start: hourOf(start), End: hourOf(start + hours)}, Key: v.shopItem}]++
			}
		}
		all := slices.SortedFunc(maps.Keys(counts), func(a, b shopRow) int {
			return 1000*a.Window.Start.Compare(b.Window.Start) + compareItems(a.Key, b.Key)
		})
		for i := range all {
			all[i].Value = counts[all[i]]
		}
		for round := range rounds {
			r, want := readerOf[shopItem, int64](s, name), slices.Clone(all)
			var did []string
			sometimes := func(what string, narrower func() *engine.Reader[shopItem, int64], keep func(shopRow) bool) {
				if round > 0 && rng.IntN(4) == 0 {
					r, did = narrower(), append(did, what)
					want = slices.DeleteFunc(want, func(row shopRow) bool { return !keep(row) })
				}
			}
			type reader = *engine.Reader[shopItem, int64]
			at := rng.IntN(len(all))
			a, b, c := all[rng.IntN(len(all))], all[rng.IntN(len(all))], all[at]
			sometimes("key", func() reader { return r.Key(a.Key) }, func(x shopRow) bool { return x.Key == a.Key })
			sometimes("prefix", func() reader { return r.Prefix(a.Key.Shop) },
				func(x shopRow) bool { return x.Key.Shop == a.Key.Shop })
			sometimes("from", func() reader { return r.From(a.Key) },
				func(x shopRow) bool { return compareItems(x.Key, a.Key) >= 0 })
			sometimes("below", func() reader { return r.Below(b.Key) },
				func(x shopRow) bool { return compareItems(x.Key, b.Key) < 0 })
			sometimes("after", func() reader { return r.After(c.Window, c.Key) }, func(x shopRow) bool {
				return x.Window.Start.After(c.Window.Start) || x.Window == c.Window && compareItems(x.Key, c.Key) > 0
			})
			if hours > 0 {
				sometimes("since", func() reader { return r.Since(a.Window.Start) },
					func(x shopRow) bool { return !x.Window.Start.Before(a.Window.Start) })
				sometimes("until", func() reader { return r.Until(b.Window.Start) },
					func(x shopRow) bool { return x.Window.Start.Before(b.Window.Start) })
			}
			n := rng.IntN(5)
			if round%3 == 1 {
				r, want = r.Limit(n), want[:min(n, len(want))]
			}
			if got := collectRows(t, r.All(t.Context())); !slices.Equal(got, want) {
				t.Fatalf("%s, %v with %v, %v, %v: got %d rows, want %d", name, did, a, b, c, len(got), len(want))
			}
		}
	}
}

func TestReaderRejectsWhatDoesNotFitTheState(t *testing.T) {
	t.Parallel()
	s := startShop(t, func(sales engine.Stream[shopSale]) {
		engine.Aggregate(engine.GroupBy(sales, itemOf), "plain", agg.Count[shopSale]("n"))
		engine.Aggregate(engine.GroupByWindow(sales, window.Tumbling(time.Hour), itemOf, ""), "hourly", agg.Count[shopSale]("n"))
	})
	get := func(r *engine.Reader[shopItem, int64]) error {
		_, _, err := r.Get(t.Context(), shopItem{})
		return err
	}
	plain := readerOf[shopItem, int64](s, "plain")
	_, name := engine.NewReader[shopItem, int64](s.Handle, "plains")
	_, key := engine.NewReader[string, int64](s.Handle, "plain")
	_, val := engine.NewReader[shopItem, string](s.Handle, "plain")
	for want, err := range map[string]error{
		"did you mean plain?":            name,
		`["shop string" "item int"]`:     key,
		"column n is of type int":        val,
		"shop: expected string, got int": get(plain.Prefix(1)),
		"the prefix has 3 values":        get(plain.Prefix("a", 1, 2)),
		"no time windows":                get(plain.Since(hourOf(0))),
		"is negative":                    get(plain.Limit(-1)),
		"use Key and All":                get(readerOf[shopItem, int64](s, "hourly")),
	} {
		if batch.CodeOf(err) != batch.CodeConfiguration || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestReadsFailWithACancelledContext(t *testing.T) {
	t.Parallel()
	s := startShop(t, func(sales engine.Stream[shopSale]) {
		engine.Aggregate(engine.GroupBy(sales, itemOf), "plain", agg.Count[shopSale]("n"))
	})
	plain := readerOf[shopItem, int64](s, "plain")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	errs := map[string]error{"All": nil, "Subscribe": nil}
	_, _, errs["Get"] = plain.Get(ctx, shopItem{})
	for _, err := range plain.All(ctx) {
		errs["All"] = err
	}
	for _, err := range plain.Subscribe(ctx) {
		errs["Subscribe"] = err
		break
	}
	for read, err := range errs {
		if !errors.Is(err, context.Canceled) {
			t.Errorf("%s: %v", read, err)
		}
	}
}

// rowMirror applies the deltas of a subscription to a map.
type rowMirror struct {
	t    *testing.T
	next func() (engine.Delta[shopItem, int64], error, bool)
	rows map[string]int64
}

func mirrorOf(t *testing.T, r *engine.Reader[shopItem, int64]) *rowMirror {
	next, stop := iter.Pull2(r.Subscribe(subscriptionContext(t)))
	t.Cleanup(stop)
	return &rowMirror{t: t, next: next}
}

// reach consumes deltas until the copy equals want. The subscription's deadline ends it if that never happens.
func (m *rowMirror) reach(want map[string]int64) {
	m.until(func() bool { return m.rows != nil && maps.Equal(m.rows, want) })
}

func (m *rowMirror) until(done func() bool) {
	name := func(r shopRow) string { return fmt.Sprintf("%d %s%d", r.Window.Start.Hour(), r.Key.Shop, r.Key.Item) }
	for !done() {
		d, err, _ := m.next()
		if err != nil || d.Reset != (m.rows == nil) {
			m.t.Fatalf("delta %+v, %v", d, err)
		}
		if d.Reset {
			m.rows = map[string]int64{}
		}
		for _, start := range d.Expired {
			maps.DeleteFunc(m.rows, func(k string, _ int64) bool { return strings.HasPrefix(k, fmt.Sprint(start.Hour(), " ")) })
		}
		for _, r := range d.Deleted {
			delete(m.rows, name(r))
		}
		for _, r := range d.Rows {
			m.rows[name(r)] = r.Value
		}
	}
}

func TestSubscriptionFollowsWritesDeletesAndExpiry(t *testing.T) {
	t.Parallel()
	s := startShop(t, func(sales engine.Stream[shopSale]) {
		hours := engine.GroupByWindow(sales, window.Tumbling(time.Hour), itemOf, "", engine.Retention(time.Millisecond))
		engine.Aggregate(hours, "hourly", agg.Count[shopSale]("n"))
		engine.LatestEntries(engine.Map(sales, func(v shopSale) codec.Entry[shopItem, int64] {
			return codec.Entry[shopItem, int64]{Key: v.shopItem, Value: codec.Null[int64]{V: int64(v.Hour), Valid: !v.Gone}}
		}), "latest")
	})
	hourly := mirrorOf(t, readerOf[shopItem, int64](s, "hourly").Prefix("b"))
	latest := mirrorOf(t, readerOf[shopItem, int64](s, "latest").Prefix("b"))
	hourly.reach(nil)
	latest.reach(nil)
	a1, b1, b2 := shopItem{"a", 1}, shopItem{"b", 1}, shopItem{"b", 2}
	s.add(shopSale{a1, 1, false}, shopSale{b1, 1, false}, shopSale{b2, 1, false})
	hourly.reach(map[string]int64{"1 b1": 1, "1 b2": 1})
	latest.reach(map[string]int64{"0 b1": 1, "0 b2": 1})
	s.add(shopSale{b1, 1, true})
	hourly.reach(map[string]int64{"1 b1": 2, "1 b2": 1})
	latest.reach(map[string]int64{"0 b2": 1})
	s.add(shopSale{b2, 9, false})
	latest.reach(map[string]int64{"0 b2": 9})
	for n := int64(2); hourly.rows["1 b1"] > 0; n++ { // until a batch is a millisecond past the window's closing
		s.add(shopSale{b2, 9, false})
		hourly.until(func() bool { return hourly.rows["9 b2"] == n })
	}
	if len(hourly.rows) != 1 {
		t.Errorf("after the expiry: %v", hourly.rows)
	}

	s.Drain()
	<-s.Done()
	if d, err, _ := hourly.next(); err == nil {
		t.Errorf("after the end of the run: %+v", d)
	}
}
