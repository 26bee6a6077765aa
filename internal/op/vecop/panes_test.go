package vecop

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/window"
)

func TestPaneHasTheWindowsOfEachInstant(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		size := rapid.Int64Range(1, 12).Draw(t, "size")
		layout := window.Layout{Size: size, Slide: rapid.Int64Range(0, size).Draw(t, "slide")}
		s := &combineStep{layout: layout, c: &combiner{mark: plan.NoWatermark}}
		base := rapid.SampledFrom([]int64{-20, math.MinInt64 + 12, math.MaxInt64 - 40}).Draw(t, "base")
		for _, at := range rapid.SliceOfN(rapid.Int64Range(base, base+40), 30, 30).Draw(t, "times") {
			if got, want := s.paneOf(at).all, layout.Starts(nil, at); !slices.Equal(got, want) {
				t.Fatalf("%d is in the windows %v, want %v", at, got, want)
			}
		}
	})
}
