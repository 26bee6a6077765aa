//go:build !linux

package main

import "os"

// maxResident is unknown here. The benchmarks read /proc, so they run only on Linux.
func maxResident(*os.ProcessState) int64 { return 0 }
