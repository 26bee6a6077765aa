package sqlfunc

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// IgnoresSignOfZero reports whether a call is known to give equal results for the floats 0 and -0.
func IgnoresSignOfZero(call *scalar.Expr) bool {
	f := byFunc[call.Func]
	givesNumber := slices.Contains([]vec.Kind{vec.Int, vec.Float, vec.Decimal}, call.Type.Kind)
	return f != nil && givesNumber && !f.seesSignOfZero
}
