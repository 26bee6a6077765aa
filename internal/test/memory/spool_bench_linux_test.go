//go:build !race

package memory

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// spoolCosts is what a running pipeline takes after some files have been read and deleted.
type spoolCosts struct {
	memory  float64 // resident MiB
	private float64 // the part of that which is not the executable
	idle    float64 // CPU time, in percent of the elapsed time
	newFile float64 // milliseconds of CPU time
}

// BenchmarkDeletedFiles reports how many times the memory, the idle CPU and the CPU for a new file a pipeline takes after
// 100,000 deleted files, compared with 1,000. It measures the process that has read them, and then one after a restart.
// It fails if any of them is more than twice as high.
func BenchmarkDeletedFiles(b *testing.B) {
	for b.Loop() {
		few, fewRestarted := costsAfter(b, 1_000)
		many, manyRestarted := costsAfter(b, 100_000)
		reportRatios(b, "", few, many)
		reportRatios(b, "restarted-", fewRestarted, manyRestarted)
	}
}

func reportRatios(b *testing.B, prefix string, few, many spoolCosts) {
	b.Logf("%s1,000: %+.3v; 100,000: %+.3v", prefix, few, many)
	report := func(ratio float64, unit string) {
		const most = 2
		b.ReportMetric(ratio, prefix+unit)
		if ratio > most {
			b.Errorf("%s%s is %.3f, want at most %d", prefix, unit, ratio, most)
		}
	}
	report(many.memory/few.memory, "memory-times")
	report(many.idle/few.idle, "idle-times")
	report(many.newFile/few.newFile, "file-times")
}

func costsAfter(b *testing.B, deleted int) (running, restarted spoolCosts) {
	const together = 1_000
	s := newSpool(b)
	s.start()
	for from := 0; from < deleted; from += together {
		s.deliver(from, from+together)
		s.awaitRecords(upload(from+together-1), 1)
		s.remove(from, from+together)
	}
	s.awaitArchiving()
	running = s.measure(deleted)
	s.stop()
	s.start()
	restarted = s.measure(deleted + measuredFiles)
	s.stop()
	s.hasOrders(deleted + 2*measuredFiles)
	return running, restarted
}

// measuredFiles is enough for the cost of a new file to include that of archiving it.
const measuredFiles = 200

// measure leaves the pipeline idle, and then delivers and deletes files one by one, from the given number on.
func (s *spool) measure(next int) (c spoolCosts) {
	const settling, idling = 5 * time.Second, 20 * time.Second
	time.Sleep(settling)
	before := s.cpuTime()
	time.Sleep(idling)
	c.idle = 100 * float64(s.cpuTime()-before) / float64(idling)
	c.memory = s.statusMiB("VmRSS")
	c.private = s.statusMiB("RssAnon")

	floor := filepath.Join(s.store(), "floor") // it has the last txid, and reading it costs the process nothing
	before = s.cpuTime()
	for i := next; i < next+measuredFiles; i++ {
		was := must(os.ReadFile(floor))
		s.deliver(i, i+1)
		for bytes.Equal(must(os.ReadFile(floor)), was) {
			if !s.process.Running() {
				s.t.Fatal(s.process.Tail())
			}
			time.Sleep(5 * time.Millisecond)
		}
		if i > next { // the commit may have been that of a window, so the latest file stays
			s.remove(i-1, i)
		}
	}
	c.newFile = (s.cpuTime() - before).Seconds() * 1e3 / measuredFiles
	last := next + measuredFiles - 1
	s.awaitRecords(upload(last), 1)
	s.remove(last, last+1)
	return c
}

// cpuTime returns the user and system time of all threads of the process.
func (s *spool) cpuTime() time.Duration {
	const schedulerClock = 2
	clock := int32(^s.process.Cmd.Process.Pid<<3 | schedulerClock) // as clock_getcpuclockid returns it
	var now unix.Timespec
	must(0, unix.ClockGettime(clock, &now))
	return time.Duration(now.Nano())
}

func (s *spool) statusMiB(field string) float64 {
	status := must(os.ReadFile(fmt.Sprintf("/proc/%d/status", s.process.Cmd.Process.Pid)))
	_, rest, _ := strings.Cut(string(status), field+":")
	var kib float64
	must(fmt.Sscan(rest, &kib))
	return kib / 1024
}
