// Package agg defines aggregates: the value that a state keeps per key, how two values combine, and how to declare them
// in Go. An aggregate never wraps around or rounds an exact value. An overflow is an error that names the aggregate.
//
// # Declaring aggregates
//
// [Fields] takes a struct of accumulators and a function that updates them. [Count], [SumOf] and similar functions are
// single aggregates. [Combine], [Reduce] and [Fold] take custom functions. See docs/reference/aggregates.md.
//
// # Cells
//
// A state's stored value is a row of cells, one per aggregate, and a batch's deltas have the same form. [Decoder],
// [DecodeInto] and [Scalar] read such rows. [Merge] and the functions whose names begin with Append are needed only to
// write them, as your own implementation of [Aggregation] does.
package agg
