// Package invariant checks the engine's internal assumptions. A broken invariant is a bug, never a user error. It
// panics, because continuing could commit a wrong result.
//
// Check always tests cheap conditions. Checks whose cost grows with the data go in `if invariant.Enabled { … }`, which
// the compiler removes unless the build tag `invariants` is set.
package invariant

import "fmt"

// Check panics with the formatted text if cond does not hold. The arguments are evaluated even if it holds, so they
// should be cheap.
func Check(cond bool, format string, args ...any) {
	if !cond {
		panic("broken invariant: " + fmt.Sprintf(format, args...))
	}
}
