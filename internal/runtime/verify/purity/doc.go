// Package purity finds the user's function that makes the results of a Go pipeline differ. Its observers get the calls
// of the functions through package probe.
//
// A [Comparer] finds the first function that returns different results for the same arguments. That alone is no fault,
// because a later step may sort or drop what differs. So it explains results that are already known to differ.
//
// A [Guard] finds a function that modifies memory which is not its own. Whether that changes a result can depend on the
// schedule, so the guard does not wait for a difference.
package purity
