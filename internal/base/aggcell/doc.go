// Package aggcell encodes, merges and reads the cells in which aggregates are stored. Package agg builds the
// accumulators for Go on it, and package accum those for SQL and YAML.
//
// A state's value is a row of cells, one per aggregate. Each cell is a Tag and a payload that can be read without a
// schema (see internal/base/value/README.md). A batch's deltas have the same form. Merge combines two deltas, or a
// value and a later delta, without knowing the pipeline, so a store can merge at any time. Results returns what queries
// show.
//
// Merge is exactly associative for the cells that Exact lists: any grouping of the same sequence of deltas gives the
// same bytes. It also cannot fail on stored data, because counts and integer sums have 128 bits and the terms of
// decimal sums are bounded. An overflow is therefore detected in the batch that causes it, before the commit, and never
// in a later merge in the store. All callers preserve the order of deltas, because first, last, collect and similar
// aggregates depend on it. Float sums also depend on grouping, so they are combined only along recorded batch
// boundaries.
package aggcell
