package sqlfunc

import "github.com/tridentd/tridentd/internal/compile/scalar"

// ListedEqualities returns x = a and x = b for x = ANY (ARRAY[a, b]). It returns nil for any other condition, and for one
// that can fail: unlike an OR, it evaluates all elements.
func ListedEqualities(e *scalar.Expr) (all []*scalar.Expr) {
	x, array, ok := AsAnyEquality(e)
	if !ok || array.Func != arrayOf.scalar || CanFail(x) {
		return nil
	}
	for _, element := range array.Args {
		if CanFail(element) {
			return nil
		}
		all = append(all, Compare("=", x, element))
	}
	return all
}
