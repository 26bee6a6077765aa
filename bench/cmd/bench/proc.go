package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// tick is what /proc counts processor time in: a hundredth of a second on every Linux that Go runs on.
const tick = 10 * time.Millisecond

// machine is what the processors have done since the machine started.
type machine struct{ busy, all time.Duration }

// readMachine reads /proc/stat. Interrupts and I/O wait do not count as busy, because they belong to no particular
// process. Steal time does.
func readMachine() (machine, error) {
	b, err := os.ReadFile("/proc/stat")
	if err != nil {
		return machine{}, err
	}
	return parseMachine(string(b))
}

func parseMachine(stat string) (machine, error) {
	line, _, _ := strings.Cut(stat, "\n")
	f := strings.Fields(line)
	if len(f) < 9 || f[0] != "cpu" {
		return machine{}, fmt.Errorf("/proc/stat begins with %q", line)
	}
	var m machine
	for i, s := range f[1:9] {
		n, err := strconv.ParseInt(s, 10, 64)
		if err != nil {
			return machine{}, fmt.Errorf("/proc/stat: %w", err)
		}
		t := time.Duration(n) * tick
		m.all += t
		switch i {
		case 0, 1, 2, 7: // user, nice, system, stolen
			m.busy += t
		}
	}
	return m, nil
}

// processorTime is what a process has used so far, its ended children left out.
func processorTime(pid int) (time.Duration, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	return parseProcess(string(b))
}

// familyTime is what a process and its children have used so far, ended ones too: PostgreSQL has one for each connection.
func familyTime(pid int) (time.Duration, error) {
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid)) // where the kernel doesn't tell, they count as others' work
	var sum time.Duration
	for child := range strings.FieldsSeq(string(children)) {
		if n, err := strconv.Atoi(child); err == nil {
			t, _ := familyTime(n) // one that has ended meanwhile is in its parent's figures
			sum += t
		}
	}
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	own, err := parseTimes(string(b), 4)
	return sum + own, err
}

// compilerTime is what the just-in-time compilers of a JVM have used so far.
func compilerTime(pid int) (sum time.Duration, _ error) {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	if err != nil {
		return 0, err
	}
	for _, name := range threads {
		stat, _ := os.ReadFile(name) // other threads may have ended meanwhile
		if !strings.Contains(string(stat), " CompilerThre") {
			continue
		}
		t, err := parseProcess(string(stat))
		if err != nil {
			return 0, err
		}
		sum += t
	}
	return sum, nil
}

func parseProcess(stat string) (time.Duration, error) { return parseTimes(stat, 2) }

// parseTimes adds up the first n of a process' times: its own as user and in the system, then those of its ended children.
func parseTimes(stat string, n int) (time.Duration, error) {
	// The second field is the program's name in brackets, and may hold anything.
	f := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	const first = 11
	if len(f) < first+n {
		return 0, fmt.Errorf("/proc/PID/stat is %q", stat)
	}
	var sum int64
	for _, s := range f[first : first+n] {
		n, err := strconv.ParseInt(s, 10, 64)
		if err != nil {
			return 0, fmt.Errorf("/proc/PID/stat: %w", err)
		}
		sum += n
	}
	return time.Duration(sum) * tick, nil
}

// peakMemory is the most that a process has had in memory, in bytes.
func peakMemory(pid int) (int64, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(b)) {
		if f := strings.Fields(line); len(f) == 3 && f[0] == "VmHWM:" {
			kb, err := strconv.ParseInt(f[1], 10, 64)
			return kb << 10, err
		}
	}
	return 0, fmt.Errorf("process %d has no VmHWM", pid)
}

// cpuModel names the processor.
func cpuModel() string {
	b, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		return "unknown"
	}
	for line := range strings.Lines(string(b)) {
		if name, v, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
			return strings.TrimSpace(v)
		}
	}
	return "unknown"
}

// memoryTotal is the machine's memory in bytes; 0 if unknown.
func memoryTotal() int64 {
	b, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return 0
	}
	f := strings.Fields(string(b))
	if len(f) < 2 {
		return 0
	}
	kb, _ := strconv.ParseInt(f[1], 10, 64)
	return kb << 10
}
