//go:build !race

package mem_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/tridentd/tridentd/internal/base/mem"
)

// With the race detector these refusals end the process, so they can be tested only without it.
func TestRefRefusesOtherForms(t *testing.T) {
	refs := map[string]mem.Ref[int, int]{
		"text":    mem.TextRef[int, int]("ab"),
		"slice":   mem.SliceRef[int, int]([]int{1, 2}),
		"pointer": mem.PointerRef[int](new(7)),
	}
	for _, bits := range []uint64{1, 1 << 63, math.MaxUint64 - 1} {
		r := mem.BitsRef[int, int](bits)
		equal(t, r.Bits(), bits)
		refs[fmt.Sprint(bits)] = r
	}
	for form, r := range refs {
		t.Run(form, func(t *testing.T) {
			equal(t, r.Pointer() != nil, form == "pointer")
			equal(t, panics(func() { r.Text() }), form != "text")
			equal(t, panics(func() { r.Bytes() }), form != "text")
			equal(t, panics(func() { r.Slice() }), form != "slice")
		})
	}
}
