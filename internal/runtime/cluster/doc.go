// Package cluster runs one pipeline on several processes (docs/internals/cluster.md). It connects the state machines of
// package protocol to the fabric, to the slots' stores (package share) and to the executor.
package cluster
