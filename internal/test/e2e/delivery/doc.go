// Package delivery tests from end to end that results arrive exactly once, while processes are killed or paused, sinks
// are edited or share a destination, topics change, and destinations refuse rows. Most tests need one of the build tags
// crash, realsql and realredis.
package delivery
