package accum

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

func TestByAccumulatorWritesTheCellsOfItsFeed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := aggfunc.Call{Func: rapid.SampledFrom([]*aggfunc.Func{aggfunc.MinBy, aggfunc.MaxBy}).Draw(t, "function"), Type: "string", Args: 2}
		kind := rapid.SampledFrom([]vec.Kind{vec.Int, vec.Time}).Draw(t, "by")
		got, want := NewGrouped(f, vec.String, kind).(*byAcc), &Fed{call: f}
		for range 2 {
			const groups, rows = 4, 12
			var c, by vec.Column
			c.Reset(vec.Type{Kind: vec.String}, rows)
			by.Reset(vec.Type{Kind: kind}, rows)
			for i := range rows {
				c.Str[i], by.Int[i] = []byte(rapid.String().Draw(t, "value")), rapid.Int64Range(-2, 2).Draw(t, "rank")
				switch rapid.IntRange(0, 5).Draw(t, "oddity") {
				case 1:
					c.SetNull(i)
				case 2:
					by.SetNull(i)
				case 3:
					if kind == vec.Time {
						by.SetInstant(i, value.Instant{Nanos: by.Int[i], Era: -1})
					}
				}
			}
			into := rapid.SliceOfN(rapid.Int32Range(0, groups-1), rows, rows).Draw(t, "groups")
			for _, a := range []Grouped{got, want} {
				a.Reset()
				a.Grow(groups)
				if _, err := a.Add(&c, &by, vec.Iota(nil, rows), into); err != nil {
					t.Fatal(err)
				}
			}
			for g := range groups {
				if got, want := got.Append(nil, g), want.Append(nil, g); !bytes.Equal(got, want) {
					t.Fatalf("group %d: got %x, want %x", g, got, want)
				}
			}
		}
	})
}
