// Package cluster runs one pipeline on several processes (README.md). It connects the state machines of
// package protocol to the fabric, to the slots' stores (package share) and to the executor.
package cluster
