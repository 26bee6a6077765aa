// Package lists has the functions on slices that package slices lacks. None changes its argument, and an empty result
// is nil.
package lists

// Map returns the result of f for each element.
func Map[T, R any](all []T, f func(T) R) (results []R) {
	for _, e := range all {
		results = append(results, f(e))
	}
	return results
}

// Filter returns the elements for which f is true.
func Filter[T any](all []T, f func(T) bool) (some []T) {
	for _, e := range all {
		if f(e) {
			some = append(some, e)
		}
	}
	return some
}

// Find returns a pointer to the first element for which f is true, or nil.
func Find[T any](all []T, f func(T) bool) *T {
	for i := range all {
		if f(all[i]) {
			return &all[i]
		}
	}
	return nil
}
