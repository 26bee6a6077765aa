// Package differential compares YAML pipelines with SQLite. Its test generates a pipeline, the same query in SQL, input
// and batch boundaries from a seed, and requires equal results after every commit. It has no code but its tests.
package differential
