package vecop

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/dataflow"
	"github.com/tridentd/tridentd/internal/compile/expr"
)

func TestByAccumulatorWritesTheCellsOfItsFeed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := &dataflow.Value{
			Call: &expr.Aggregate{Fn: rapid.SampledFrom([]string{"min_by", "max_by"}).Draw(t, "function")},
			Arg:  vec.String, By: rapid.SampledFrom([]vec.Kind{vec.Int, vec.Time}).Draw(t, "by"),
		}
		got, want := newAccumulator(v).(*byAcc), &feedAcc{v: v}
		for range 2 {
			const groups, rows = 4, 12
			var c, by vec.Column
			c.Reset(vec.Type{Kind: v.Arg}, rows)
			by.Reset(vec.Type{Kind: v.By}, rows)
			for i := range rows {
				c.Str[i], by.Int[i] = []byte(rapid.String().Draw(t, "value")), rapid.Int64Range(-2, 2).Draw(t, "rank")
				switch rapid.IntRange(0, 5).Draw(t, "oddity") {
				case 1:
					c.SetNull(i)
				case 2:
					by.SetNull(i)
				case 3:
					if v.By == vec.Time {
						by.SetInstant(i, value.Instant{Nanos: by.Int[i], Era: -1})
					}
				}
			}
			into := rapid.SliceOfN(rapid.Int32Range(0, groups-1), rows, rows).Draw(t, "groups")
			for _, a := range []accumulator{got, want} {
				a.reset()
				a.grow(groups)
				if _, err := a.add(&c, &by, vec.Iota(nil, rows), into); err != nil {
					t.Fatal(err)
				}
			}
			for g := range groups {
				if got, want := got.append(nil, g), want.append(nil, g); !bytes.Equal(got, want) {
					t.Fatalf("group %d: got %x, want %x", g, got, want)
				}
			}
		}
	})
}
