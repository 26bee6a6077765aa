package updaters

import (
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/engine"
)

func accepting(name string) engine.PipelineOption {
	return engine.WithMigration(engine.Migration{Name: name, Accept: true})
}

func TestARemovedMapMustBeDropped(t *testing.T) {
	dir := t.TempDir()
	run(t, carts(2, "items", int64(5)), dir, false)
	err := startError(t, carts(2, "", 0, accepting("remove")), dir)
	expectError(t, err, "the map items is removed")
	expectError(t, err, `Drop: []string{"carts.items"}`)

	drop := engine.WithMigration(engine.Migration{Name: "remove", Drop: []string{"carts.items"}})
	expectError(t, startError(t, carts(2, "items", int64(5), drop), dir), "map carts.items is still in the pipeline")
	expect(t, "timers", run(t, carts(2, "", 0, drop), dir, false), []string{"carts: 2 timer until 1h0m0s"})

	expectError(t, startError(t, carts(3, "items", "text"), dir), "the map items is added")
	p := carts(3, "items", "text", accepting("return"))
	run(t, p, dir, false)
	expect(t, "entries", printed(t, p, dir, "carts.items"), "who,product,value 0,p2,text")
	expect(t, "lengths", printed(t, p, dir, "carts"), "who,value 0,1 1,1")
	verify(t, p, dir)
}

func TestARenamedMapKeepsItsEntries(t *testing.T) {
	for name, opts := range map[string][]engine.PipelineOption{"one process": nil, "cluster": inCluster(t)} {
		t.Run(name, func(t *testing.T) {
			with := func(o engine.PipelineOption) []engine.PipelineOption { return append(slices.Clip(opts), o) }
			dir := t.TempDir()
			run(t, carts(2, "items", int64(5), opts...), dir, false)
			err := startError(t, carts(3, "goods", int64(6), with(accepting("rename"))...), dir)
			expectError(t, err, `Rename: map[string]string{"carts.items":"carts.goods"}`)

			rename := engine.Migration{Name: "rename", Rename: map[string]string{"carts.items": "carts.goods"}}
			p := carts(3, "goods", int64(6), with(engine.WithMigration(rename))...)
			run(t, p, dir, false)
			expect(t, "entries", printed(t, p, dir, "carts.goods"), "who,product,value 0,p0,5 0,p2,6 1,p1,5")
			expect(t, "lengths", printed(t, p, dir, "carts"), "who,value 0,2 1,1")
			verify(t, p, dir)
		})
	}
}

// labelling gives the only key of a table one entry in each of its maps, whose value is the name of that map.
func labelling(table string, names []string, opts ...engine.PipelineOption) *engine.Pipeline {
	first := engine.NewKeyedMap[int64, string](names[0], "n")
	second := engine.NewKeyedMap[int64, string](names[len(names)-1], "n")
	p := engine.New("test", opts...)
	labels, _ := engine.UpdateByKey(numbers(p, 1), table, func(k *ticker, n int64) error {
		first.Of(k).Set(n, names[0])
		if len(names) > 1 {
			second.Of(k).Set(n, names[1])
		}
		return nil
	})
	if len(names) > 1 {
		labels.Maps(first, second)
	} else {
		labels.Maps(first)
	}
	return p
}

func TestSeveralEditsOfMapsAtOnce(t *testing.T) {
	type renames = map[string]string
	dir := t.TempDir()
	run(t, labelling("x", []string{"a", "ab"}), dir, false)
	for text, o := range map[string]admin.MigrateOptions{
		"can't both be x.a":     {Rename: renames{"x.ab": "x.a"}},
		"not a map of x":        {Rename: renames{"x.ab": "x.c"}},
		"dropped and renamed":   {Rename: renames{"x.ab": "x.a"}, Drop: []string{"x.a", "x.ab"}},
		"the map ab is removed": {Accept: true},
	} {
		o.DryRun = true
		_, err := admin.Migrate(t.Context(), admin.Target{Pipeline: labelling("x", []string{"a"}), DataDir: dir}, o)
		expectError(t, err, text)
	}

	p := labelling("y", []string{"a", "ab"}, engine.WithMigration(engine.Migration{
		Name: "swap", Rename: renames{"x": "y", "x.a": "y.ab", "x.ab": "y.a"},
		Convert: []engine.Conversion{engine.Convert("y.a", func(old string) (string, error) { return old + "!", nil })},
	}))
	run(t, p, dir, false)
	expect(t, "converted", printed(t, p, dir, "y.a"), "key,n,value 0,0,ab!")
	expect(t, "swapped", printed(t, p, dir, "y.ab"), "key,n,value 0,0,a")

	p = labelling("y", []string{"a"})
	replace := admin.MigrateOptions{Rename: renames{"y.ab": "y.a"}, Drop: []string{"y.a"}}
	done := must(admin.Migrate(t.Context(), admin.Target{Pipeline: p, DataDir: dir}, replace))
	expect(t, "steps", done.Steps, []string{"drop map y.a", "rename map y.ab=y.a", "reshape y"})
	expect(t, "replaced", printed(t, p, dir, "y.a"), "key,n,value 0,0,a")
}

func TestConvertingAMapLeavesTheReadersOfItsTableValid(t *testing.T) {
	build := func(opts ...engine.PipelineOption) *engine.Pipeline {
		items := engine.NewKeyedMap[int64, int64]("items")
		p := engine.New("test", opts...)
		table, _ := engine.UpdateByKey(numbers(p, 1), "x", func(k *ticker, n int64) error {
			items.Of(k).Set(n, 1)
			k.Set(1)
			return nil
		})
		engine.AggregateAllRows(engine.FromTable(table.Maps(items)), "sum", engine.Sum("n", func(n int64) int64 { return n }))
		return p
	}
	dir := t.TempDir()
	run(t, build(), dir, false)
	double := func(old int64) (int64, error) { return 2 * old, nil }
	for state, want := range map[string]bool{"x": true, "x.items": false} {
		target := admin.Target{Pipeline: build(converting(engine.Convert(state, double))), DataDir: dir}
		warnings := must(admin.Migrate(t.Context(), target, admin.MigrateOptions{DryRun: true})).Warnings
		expect(t, "converting "+state+" warns of the reader", strings.Contains(strings.Join(warnings, " "), "sum"), want)
	}
}

func TestEntriesDoNotReturnWithTheirUpdater(t *testing.T) {
	for name, m := range map[string]engine.Migration{
		"drop":    {Name: "edit", Accept: true, Drop: []string{"x.a"}},
		"rebuild": {Name: "edit", Rebuild: []string{"x"}},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			run(t, labelling("x", []string{"a"}), dir, false)
			p := engine.New("test", engine.WithMigration(m))
			engine.Latest(numberStream(p, 1), "x", func(n int64) int64 { return n })
			run(t, p, dir, false)
			p = labelling("x", []string{"a"}, accepting("return"))
			run(t, p, dir, false)
			expect(t, "entries", printed(t, p, dir, "x.a"), "key,n,value")
		})
	}
}

func TestAnUpdaterThatReturnsWithoutItsMapNeedsADecision(t *testing.T) {
	dir := t.TempDir()
	run(t, carts(2, "items", int64(5)), dir, false)
	p := engine.New("test", engine.WithMigration(engine.Migration{Name: "other", StartEmpty: []string{"other"}}))
	engine.Latest(numberStream(p, 2), "other", func(n int64) int64 { return n })
	run(t, p, dir, false)
	expectError(t, startError(t, carts(2, "", 0, accepting("return")), dir), `Drop: []string{"carts.items"}`)
}
