package main

import (
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// exactTime is processorTime in nanoseconds. A process that is nearly idle uses only a few ticks in a second.
func exactTime(pid int) (time.Duration, error) {
	const scheduledTime = 2
	var t unix.Timespec
	err := unix.ClockGettime(int32(^pid<<3|scheduledTime), &t) // the clock that clock_getcpuclockid returns
	return time.Duration(t.Nano()), err
}

func suspendProcess(p *os.Process) error { return p.Signal(syscall.SIGSTOP) }
func resumeProcess(p *os.Process) error  { return p.Signal(syscall.SIGCONT) }
