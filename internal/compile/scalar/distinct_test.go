package scalar

import (
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
)

func TestDistinctKeepsTheFirstOfEqualExpressions(t *testing.T) {
	comparison := func(i int) *Expr {
		column, constant := NewColumn(Source{}, 1, types.Int), NewConstant(Source{}, types.Int.Type, value.IntOf(int64(i/2)))
		return &Expr{Op: Compare, Name: []string{"<", ">"}[i%2], Type: types.Bool, Args: []*Expr{column, constant}}
	}
	for _, n := range []int{0, 3, 100} {
		var want, all []*Expr
		for i := range n {
			want = append(want, comparison(i))
			all = append(all, want[i], comparison(i/2))
		}
		if got := Distinct(all); !slices.Equal(got, want) {
			t.Errorf("of %d different expressions, %d are left, or not the first ones", n, len(got))
		}
	}
}
