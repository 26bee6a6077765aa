package updaters

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	_ "github.com/tridentd/tridentd/adhoc"
	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/pebblestate"
)

// carts gives record n to the user n%2, and sets the product "pN" to v in the named map. The map is left out if its name
// is empty. A user's value is the length of the map. After an hour, the cart of user 0 expires.
func carts[V any](records int64, name string, v V, opts ...engine.PipelineOption) *engine.Pipeline {
	items := engine.NewKeyedMap[string, V](name, "product")
	add := func(k *ticker, n int64) error {
		if name != "" {
			items.Of(k).Set(fmt.Sprint("p", n), v)
			k.Set(int64(items.Of(k).Len()))
		}
		k.SetTimer(origin.Add(time.Hour))
		return nil
	}
	expire := func(k *ticker, _ time.Time) error {
		if k.Key() == 0 {
			k.Delete()
		}
		return nil
	}
	p := engine.New("test", opts...)
	byUser := engine.GroupBy(numberStream(p, records), func(n int64) int64 { return n % 2 }, "who")
	table, _ := engine.UpdateByKey(byUser, "carts", add, engine.OnTimer(expire))
	if name != "" {
		table.Maps(items)
	}
	return p
}

// printed returns the lines of CSV that the command query prints, with the rows sorted, and separated by spaces.
func printed(t *testing.T, p *engine.Pipeline, dir string, args ...string) string {
	t.Helper()
	var out, errs strings.Builder
	args = append([]string{"query", "--data", dir, "--format", "csv"}, args...)
	if code := cli.Execute(t.Context(), args, &out, &errs, p); code != 0 {
		t.Fatalf("exit status %d: %s", code, &errs)
	}
	lines := strings.Fields(out.String())
	slices.Sort(lines[1:])
	return strings.Join(lines, " ")
}

func TestMapsAreQueriedAndDeletedWithTheirKeys(t *testing.T) {
	for name, opts := range map[string][]engine.PipelineOption{"one process": nil, "cluster": inCluster(t)} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			p := carts(3, "items", inEuros{5}, opts...)
			run(t, p, dir, false)
			expect(t, "all", printed(t, p, dir, "carts.items"), "who,product,euros 0,p0,5 0,p2,5 1,p1,5")
			expect(t, "one key", printed(t, p, dir, "carts.items", "1"), "who,product,euros 1,p1,5")

			h := must(engine.Start(t.Context(), p, engine.Options{DataDir: dir}))
			running := admin.Target{Pipeline: p, DataDir: dir, Running: h, Timeout: patience}
			must(admin.DeleteKeys(t.Context(), running, "carts", []string{"1"}))
			h.Drain()
			must(0, h.Wait())

			p = carts(4, "items", inEuros{5}, opts...)
			run(t, p, dir, true)
			expect(t, "what is left", printed(t, p, dir, "carts.items"), "who,product,euros 1,p3,5")
			expect(t, "its length", printed(t, p, dir, "carts"), "who,value 1,1")
			verify(t, p, dir)
		})
	}
}

func TestASetIsReadInGoAndSQL(t *testing.T) {
	dir := t.TempDir()
	p := carts(4, "seen", struct{}{})
	run(t, p, dir, false)
	expect(t, "SQL", printed(t, p, dir, "--sql", "SELECT * FROM carts.seen WHERE who = 1"), "who,product 1,p1 1,p3")

	db := must(pebblestate.Open(t.Context(), pebblestate.Options{Dir: filepath.Join(dir, "test"), Pipeline: "test", ReadOnly: true}))
	defer db.Close()
	snap := must(db.Snapshot())
	defer snap.Close()
	var products []string
	for entry, err := range engine.ReadRows[engine.Result[string, struct{}]](t.Context(), p, snap, "carts.seen", 0) {
		products = append(products, must(entry, err).Key)
	}
	expect(t, "Go", products, []string{"p0", "p2"})
}

func converting(conversions ...engine.Conversion) engine.PipelineOption {
	return engine.WithMigration(engine.Migration{Name: "convert", Accept: true, Convert: conversions})
}

func startError(t *testing.T, p *engine.Pipeline, dir string) error {
	return engine.Run(t.Context(), p, engine.Options{DataDir: dir, UntilCaughtUp: true})
}

// The table and the map have the same type here, and a conversion must apply to only one of them.
func TestConversionsOfMaps(t *testing.T) {
	type entryKey struct {
		Who     int64
		Product string
	}
	ofEntries := engine.ConvertKeyed("carts.items", func(key entryKey, old int64) (int64, bool, error) {
		return 10 * old, key == entryKey{0, "p2"}, nil
	})
	ofKeys := engine.ConvertKeyed("carts", func(who, old int64) (int64, bool, error) { return -old, who == 1, nil })
	for name, c := range map[string]struct {
		conversions      []engine.Conversion
		entries, lengths string
	}{
		"entries": {[]engine.Conversion{ofEntries}, "0,p2,50 0,p4,5", "0,2 1,2"},
		"keys":    {[]engine.Conversion{ofKeys}, "0,p4,5 1,p1,5 1,p3,5", "0,1 1,-2"},
		"both":    {[]engine.Conversion{ofKeys, ofEntries}, "0,p4,5", "0,1 1,-2"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			run(t, carts(4, "items", int64(5)), dir, false)
			p := carts(5, "items", int64(5), converting(c.conversions...))
			run(t, p, dir, false)
			expect(t, "entries", printed(t, p, dir, "carts.items"), "who,product,value "+c.entries)
			expect(t, "values", printed(t, p, dir, "carts"), "who,value "+c.lengths)
			verify(t, p, dir)
		})
	}
	byUser := engine.ConvertKeyed("carts.items", func(_, old int64) (int64, bool, error) { return old, true, nil })
	expectError(t, carts(1, "items", int64(5), converting(byUser)).Validate(), "who int, product string")
}

func TestEditsOfTheTypeOfEntries(t *testing.T) {
	type taxed struct{ Tax, Euros int64 }
	type text struct{ Euros string }
	dir := t.TempDir()
	run(t, carts(1, "items", inEuros{5}), dir, false)

	p := carts(2, "items", taxed{1, 6}, accepting("add"))
	run(t, p, dir, false)
	expect(t, "with a new field", printed(t, p, dir, "carts.items"), "who,product,tax,euros 0,p0,0,5 1,p1,1,6")
	expectError(t, startError(t, carts(2, "items", text{}, accepting("text")), dir), `engine.Convert("carts.items"`)

	toText := func(old taxed) (text, error) { return text{fmt.Sprint("EUR", old.Euros+old.Tax)}, nil }
	p = carts(2, "items", text{}, converting(engine.Convert("carts.items", toText)))
	run(t, p, dir, false)
	expect(t, "converted", printed(t, p, dir, "carts.items"), "who,product,euros 0,p0,EUR5 1,p1,EUR7")

	p = carts(4, "items", true, engine.WithMigration(engine.Migration{Name: "rebuild", Rebuild: []string{"carts"}}))
	run(t, p, dir, false)
	expect(t, "rebuilt", printed(t, p, dir, "carts.items", "1"), "who,product,value 1,p1,true 1,p3,true")
}

// histories keeps each record in the maps "history" and "seen" of its user, who has no value. The last record waits.
func histories[K int64 | float64, V any](table string, records int64, v V, opts ...engine.PipelineOption) *engine.Pipeline {
	history := engine.NewKeyedMap[K, V]("history", "position")
	seen := engine.NewKeyedMap[int64, struct{}]("seen", "n")
	p := engine.New("test", opts...)
	in := numbersAt(p, records, func(n int64) time.Time { return origin.Add(time.Duration(n) * time.Second) })
	byUser := engine.GroupBy(in, func(n int64) int64 { return n % 2 }, "who")
	users, _ := engine.UpdateInTimeOrder(byUser, table, func(k *ticker, n int64) error {
		history.Of(k).Set(K(history.Of(k).Len()), v)
		seen.Of(k).Set(n, struct{}{})
		return nil
	})
	users.Maps(history, seen)
	return p
}

func TestEditsOfMapsWhoseKeysHaveNoValues(t *testing.T) {
	type taxed struct{ Tax, Euros int64 }
	dir := t.TempDir()
	run(t, histories[int64]("old", 4, taxed{1, 5}), dir, false)

	accept := engine.WithMigration(engine.Migration{Name: "keys", Accept: true})
	expectError(t, startError(t, histories[float64]("old", 4, taxed{}, accept), dir), "keys of the map history")

	edit := engine.Migration{Name: "edit", Rename: map[string]string{"old": "users"}, DropFields: []string{"users:Tax"}}
	p := histories[int64]("users", 5, inEuros{6}, engine.WithMigration(edit))
	run(t, p, dir, false)
	expect(t, "history", printed(t, p, dir, "users.history"), "who,position,euros 0,0,5 0,1,5 1,0,5 1,1,6")
	expect(t, "seen", printed(t, p, dir, "users.seen"), "who,n 0,0 0,2 1,1 1,3")

	must(admin.DeleteKeys(t.Context(), admin.Target{Pipeline: p, DataDir: dir}, "users", []string{"1"}))
	expect(t, "without user 1", printed(t, p, dir, "users.seen"), "who,n 0,0 0,2")

	type entryKey struct{ Who, N int64 }
	discard := engine.ConvertKeyed("users.seen", func(entryKey, struct{}) (struct{}, bool, error) { return struct{}{}, false, nil })
	p = histories[int64]("users", 6, inEuros{7}, converting(discard))
	run(t, p, dir, false)
	expect(t, "the emptied set", printed(t, p, dir, "users.seen"), "who,n 0,4")
	expect(t, "the other map", printed(t, p, dir, "users.history"), "who,position,euros 0,0,5 0,1,5 0,2,7")
}

// The last record of user 1 waits, and must not bring that user back.
func TestAConversionDeletesKeysWithoutValues(t *testing.T) {
	dir := t.TempDir()
	run(t, histories[int64]("users", 4, inEuros{5}), dir, false)

	divide := engine.ConvertKeyed("users", func(_, old int64) (int64, bool, error) { return 1 / old, true, nil })
	expectError(t, startError(t, histories[int64]("users", 4, inEuros{5}, converting(divide)), dir), "but no value")

	erase := engine.ConvertKeyed("users", func(who, old int64) (int64, bool, error) { return old + 1, who != 1, nil })
	p := histories[int64]("users", 4, inEuros{5}, converting(erase))
	expect(t, "waiting", run(t, p, dir, false), nil)
	expect(t, "history", printed(t, p, dir, "users.history"), "who,position,euros 0,0,5 0,1,5")
	expect(t, "seen", printed(t, p, dir, "users.seen"), "who,n 0,0 0,2")
	expect(t, "values", printed(t, p, dir, "users"), "who,value")

	p = histories[int64]("users", 6, inEuros{6})
	run(t, p, dir, true)
	expect(t, "a new history", printed(t, p, dir, "users.history", "1"), "who,position,euros 1,0,6")
	verify(t, p, dir)
}

func TestMistakesWithMaps(t *testing.T) {
	expectError(t, carts(1, "timers", 0).Validate(), "the name carts.timers is taken")
	expectError(t, carts(1, "items", func() {}).Validate(), "Maps: carts.items")
	p := engine.New("test")
	engine.Latest(commands(p), "latest", keyOf).Maps(mapA)
	expectError(t, p.Validate(), "latest is not the table of an updater")

	seen := engine.NewKeyedMap[string, struct{}]("seen")
	try := func(declares bool) (*enginetest.Result, error) {
		p := engine.New("test")
		table, results := engine.UpdateByKey(engine.GroupBy(commands(p), keyOf), "x", func(k *counter, _ command) error {
			seen.Of(k).Set(strings.Repeat("x", 5000), struct{}{})
			return nil
		})
		results.OnBadRecord(engine.Skip)
		if declares {
			table.Maps(seen)
		}
		return enginetest.Try(t, p, inputsOf([]round{setting(0, 1)})...)
	}
	_, err := try(false)
	expectError(t, err, "uses the map seen, but has not declared it")
	expect(t, "code", batch.CodeOf(err), batch.CodeConfiguration)
	expectError(t, fmt.Errorf("%+v", must(try(true)).Rejected()), "a key of the map seen")
}

func TestALargeValueGetsAWarning(t *testing.T) {
	for size, want := range map[int]int{1000: 0, 10_000: 1} {
		p := engine.New("test")
		engine.UpdateByKey(numbers(p, 3), "x", func(k *engine.Keyed[int64, string, bool], _ int64) error {
			k.Set(strings.Repeat("x", size))
			return nil
		})
		h := must(engine.Start(t.Context(), p, engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true}))
		must(0, h.Wait())
		expect(t, "warnings", strings.Count(fmt.Sprint(h.Status().Warnings), "engine.KeyedMap"), want)
	}
}
