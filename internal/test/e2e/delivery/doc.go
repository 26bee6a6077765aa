// Package delivery tests from end to end that results arrive exactly once, while processes are killed or paused, sinks
// are edited, and destinations refuse rows. The tests need the build tags crash, realsql and realredis.
package delivery
