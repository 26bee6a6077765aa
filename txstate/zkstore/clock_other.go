//go:build !linux

package zkstore

import "time"

var began = time.Now()

// sinceBoot is a monotonic clock that keeps running while the process is suspended.
func sinceBoot() time.Duration { return time.Since(began) }
