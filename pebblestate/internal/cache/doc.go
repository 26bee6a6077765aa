// Package cache holds what a store keeps in memory to answer reads without Pebble: recent values, Bloom filters of all
// keys, whole shards, the heads of queues, and the ranges of an index that have only deleted rows.
//
// It does no I/O. The store notifies it of each commit, and reads for it. No result depends on what it holds.
package cache
