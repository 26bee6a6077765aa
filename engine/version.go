package engine

import "github.com/tridentd/tridentd/internal/runtime/exec"

// Build identifies the code that computes batches: revision, Go version, architecture and architecture level. Each
// ledger entry records it, because two builds may differ in the last bit of a float.
func Build() string { return exec.Build() }
