package compute

import (
	"maps"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/tridentd/tridentd/internal/op/sliding"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// The windows are around 1970, and at both ends of the range of times.
func TestUnopenedWindowsAreFoundAndEarlierListsStayUnchanged(t *testing.T) {
	const count = 150
	st := &plan.State{Schema: state.Schema{Name: "hops", Window: &state.Window{Size: 100, Slide: 10, Offset: 3}}, HidesOpen: true}
	numbers := sliding.Number(st.Schema.Window)
	for _, first := range []int64{-count / 2, numbers.Latest(math.MinInt64), numbers.Latest(math.MaxInt64) - count + 1} {
		rng := rand.New(rand.NewPCG(1, 2))
		randomSpan := func() sliding.Span {
			from := rng.Int64N(count)
			return sliding.Span{From: first + from, To: first + min(from+rng.Int64N(40), count)}
		}
		var windows stateWindows
		isOpenAt := map[int64]bool{}
		for range 300 {
			earlier, text := windows, windows.String()
			windows = windows.editable()
			changed, closedAt := randomSpan(), rng.Int64N(2)
			for number := changed.From; number < changed.To; number++ {
				windows.put(st, encodedStart(&numbers, number), closedAt)
				isOpenAt[number] = closedAt == 0
			}
			if earlier.String() != text {
				t.Fatal("an edit has changed the list of the previous batch")
			}

			span := randomSpan()
			got, want := map[string]struct{}{}, map[string]struct{}{}
			windows.addUnopened(got, &numbers, span)
			for number := span.From; number < span.To; number++ {
				if !isOpenAt[number] {
					want[encodedStart(&numbers, number)] = struct{}{}
				}
			}
			if !maps.Equal(got, want) {
				t.Fatalf("in %v, found %d windows that are not open, want %d", span, len(got), len(want))
			}
		}
	}
}
