// Package arrival tests how results depend on when and in which order records arrive. It has only tests, in these files:
//
//   - quiet_*: what pipelines do when input stops, cannot be read, or piles up.
//   - lookup*: how as-of lookups depend on watermarks, in SQL, YAML and Go.
//   - late_test.go: how late rows pass deduplications, lookups and joins, also across edits.
//   - order_*: operators and sinks get the rows of each key in the order of their records, by any path.
package arrival
