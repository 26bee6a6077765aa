package packing_test

import (
	"context"
	"maps"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/runtime/packing"
	"github.com/tridentd/tridentd/state"
)

func TestOnlyTheLiveEntriesOfARunAreRewritten(t *testing.T) {
	schema := &state.Schema{Key: []state.Column{{Name: "user"}}}
	directories := packing.DirectoryKeys(schema, 1)
	rows := map[string][]byte{}
	get := func(_ context.Context, key []byte) ([]byte, bool, error) {
		return rows[string(key)], rows[string(key)] != nil, nil
	}
	batch := func(now int64, added map[string]int64) {
		var d packing.Directory
		account := (*spill.Space)(nil).Account()
		if err := d.Load(t.Context(), get, directories[0]); err != nil {
			t.Fatal(err)
		}
		if err := d.Take(t.Context(), get, now); err != nil {
			t.Fatal(err)
		}
		for name, wake := range added {
			if err := d.Add(packing.Key{Key: value.AppendKeyString(nil, name), Value: []byte(name), Wake: wake}, &account); err != nil {
				t.Fatal(err)
			}
		}
		d.Save(func(key, val []byte) { rows[string(key)] = val })
	}
	batch(0, map[string]int64{"a": 100, "due": 5, "b": 100})
	batch(10, map[string]int64{"c": 100})

	converted := 0
	for key, run := range maps.Clone(rows) {
		directory := packing.DirectoryOf(schema, []byte(key))
		if directory == nil {
			continue
		}
		var err error
		rows[key], err = packing.Rewrite(t.Context(), get, directory, []byte(key), run, func(_, val []byte) ([]byte, error) {
			converted++
			return append([]byte("new "), val...), nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	var got []string
	if err := packing.Each(t.Context(), get, directories, func(val []byte) { got = append(got, string(val)) }); err != nil {
		t.Fatal(err)
	}
	slices.Sort(got)
	if converted != 3 || !slices.Equal(got, []string{"new a", "new b", "new c"}) {
		t.Errorf("%d values were converted, and the runs hold %q", converted, got)
	}
}
