package main

import (
	"os"
	"syscall"
)

// maxResident returns the peak memory of a process that has ended, in bytes.
func maxResident(p *os.ProcessState) int64 { return p.SysUsage().(*syscall.Rusage).Maxrss << 10 }
