// Package pages compares whole pipelines whose keys are in pages with the same pipelines on plain rows. Package paging
// has the random test of a single shard.
package pages
