package sliding

import (
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/tridentd/tridentd/state"
)

const milli = int64(time.Millisecond)

func drawLayout(t *rapid.T) *state.Window {
	slide := rapid.Int64Range(1, 5).Draw(t, "slide") * milli
	return &state.Window{
		Slide:  slide,
		Size:   slide + rapid.Int64Range(1, 90).Draw(t, "overlap")*milli,
		Offset: rapid.Int64Range(0, slide-1).Draw(t, "offset"),
	}
}

func TestSpansHaveTheWindowsOfTheLayout(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		layout := drawLayout(t)
		near := rapid.SampledFrom([]int64{math.MinInt64, -100 * milli, math.MaxInt64 - 200*milli - 1}).Draw(t, "near")
		at := near + rapid.Int64Range(0, 200*milli).Draw(t, "later")
		w, general := Number(layout), layout.Layout()
		span := w.Of(at)
		var starts []int64
		for number := span.From; number < span.To; number++ {
			starts = append(starts, w.Start(number))
		}
		if want := general.Starts(nil, at); !slices.Equal(starts, want) {
			t.Fatalf("the windows of %d start at %v, want %v", at, starts, want)
		}
		if got := Unpack(span.Pack()); got != span {
			t.Fatalf("%v is unpacked as %v", span, got)
		}
		if got, _, err := w.CutSpan(w.AppendSpan(nil, span)); got != span || err != nil {
			t.Fatalf("%v is read from a key as %v, %v", span, got, err)
		}
	})
}

func TestASetReportsEachWindowOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var set spanSet
		var added, reported [60]int
		for range 12 {
			from := rapid.Int64Range(0, 50).Draw(t, "from")
			s := Span{from, from + rapid.Int64Range(1, 9).Draw(t, "length")}
			for number := s.From; number < s.To; number++ {
				added[number] = 1
			}
			for _, fresh := range set.add(s, nil) {
				for number := fresh.From; number < fresh.To; number++ {
					reported[number]++
				}
			}
			if added != reported {
				t.Fatalf("after %v, the set has reported %v, want %v", s, reported, added)
			}
		}
	})
}
