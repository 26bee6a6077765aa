package engine

import "github.com/tridentd/tridentd/internal/base/usercode"

// callSite returns " (at FILE:LINE)" for the user's call into this package.
func callSite() string { return usercode.CallSite() }

// panicSite returns " (at FILE:LINE)" for the current panic. It must be called by a deferred function.
func panicSite() string { return usercode.PanicSite() }
