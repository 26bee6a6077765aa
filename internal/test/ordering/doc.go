// Package ordering tests that operators and sinks get the rows of each key in the order of their records, by any path.
package ordering
