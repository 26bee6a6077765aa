// The race detector keeps several bytes of its own for each one, so a process's memory says nothing under it.

//go:build !race

package memory

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/base/logging"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// limitVar makes the test binary act as tridentd, under the cap for a memory limit of that many bytes.
const limitVar = "TRIDENTD_TEST_MEMORY_LIMIT"

// peakFile is where a process that has acted as tridentd writes its peak memory, in bytes.
func peakFile(pid int) string { return fmt.Sprint("peak-", pid) }

// margin is how far a process may exceed its memory limit.
const margin = 1.5

// reserved is address space that a process takes without using it: the stacks of its threads, and the rest of the heap's
// last arena.
const reserved = 192 << 20

func TestMain(m *testing.M) {
	limit, err := strconv.ParseFloat(os.Getenv(limitVar), 64)
	if err != nil {
		os.Exit(m.Run())
	}
	var pages uint64
	_, err = fmt.Sscan(string(must(os.ReadFile("/proc/self/statm"))), &pages)
	size := must(pages, err)*uint64(os.Getpagesize()) + uint64(margin*limit) + reserved
	must(0, syscall.Setrlimit(syscall.RLIMIT_AS, &syscall.Rlimit{Cur: size, Max: size}))
	logging.SilenceLibraries()
	code := daemon.Execute(context.Background(), os.Args[1:], os.Stdout, os.Stderr)
	must(0, os.WriteFile(peakFile(os.Getpid()), fmt.Append(nil, must(testenv.PeakMemory())), 0o600))
	os.Exit(code)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// pipeline is a pipeline's file, input and data in a directory.
type pipeline struct {
	t               testing.TB
	name, dir, text string
	file            string
	limit           int
	pad             string        // makes the few rows of an ordinary run large enough to spill
	cpu             time.Duration // of the last command
}

func newPipeline(t testing.TB, text string) *pipeline {
	dir := must(os.MkdirTemp("", "memory")) //nolint:usetesting // t.TempDir has the test's name, which can be too long for a socket
	t.Cleanup(func() { must(0, os.RemoveAll(dir)) })
	p := &pipeline{t: t, name: "test", file: "test.yaml", dir: dir, text: text}
	p.pad = strings.Repeat("p", p.size(20, 2000))
	p.setLimit(p.size(256<<20, 64<<20))
	return p
}

func (p *pipeline) size(full, ordinary int) int {
	if testenv.Full() {
		return full
	}
	return ordinary
}

func (p *pipeline) setLimit(bytes int) {
	p.limit = bytes
	text := fmt.Sprintf("pipeline: %s\nmemory_limit: %dMiB%s", p.name, bytes>>20, p.text)
	must(0, os.WriteFile(filepath.Join(p.dir, p.file), []byte(text), 0o600))
}

// add appends n lines to a file.
func (p *pipeline) add(name string, n int, line func(i int) string) {
	f := must(os.OpenFile(filepath.Join(p.dir, name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600))
	w := bufio.NewWriter(f)
	for i := range n {
		must(w.WriteString(line(i) + "\n"))
	}
	must(0, w.Flush())
	must(0, f.Close())
}

func (p *pipeline) prepare(name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(p.t.Context(), must(os.Executable()), append([]string{name, p.file, "--data", "data"}, args...)...)
	// Each further arena of the C library reserves 64 MiB, and each thread its stack.
	cmd.Env = []string{fmt.Sprint(limitVar, "=", p.limit), "MALLOC_ARENA_MAX=1", "GOMAXPROCS=2", "TMPDIR=" + p.dir, "HOME=" + p.dir}
	cmd.Dir = p.dir
	return cmd
}

// command runs a command on the pipeline, and checks its peak memory.
func (p *pipeline) command(name string, args ...string) (output string, _ error) {
	p.t.Helper()
	cmd := p.prepare(name, args...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		p.t.Fatal(err)
	}
	p.checkPeak(name, cmd)
	return string(out), err
}

// checkPeak checks the peak memory of a process that has ended.
func (p *pipeline) checkPeak(name string, cmd *exec.Cmd) {
	p.t.Helper()
	written, missing := os.ReadFile(filepath.Join(p.dir, peakFile(cmd.Process.Pid)))
	if missing != nil {
		p.t.Errorf("%s has died: %v", name, cmd.ProcessState)
		return
	}
	peak := must(strconv.ParseInt(string(written), 10, 64))
	report := p.t.Logf
	if testenv.Full() && float64(peak) > margin*float64(p.limit) { // under the lowest limit, the code alone takes most of it
		report = p.t.Errorf
	}
	p.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	report("%s: a peak of %d MiB, %.2f times the limit; %s of CPU", name, peak>>20, float64(peak)/float64(p.limit),
		p.cpu.Round(time.Millisecond))
}

func (p *pipeline) succeeds(name string, args ...string) string {
	p.t.Helper()
	out, err := p.command(name, args...)
	if err != nil {
		p.t.Fatalf("%s: %v\n%s", name, err, out[max(len(out)-4000, 0):])
	}
	return out
}

var runArgs = []string{"--until", "caught-up", "--listen", "off", "--log-level", "debug"}

// run processes the input, and checks that no temporary file is left.
func (p *pipeline) run(args ...string) (log string) {
	p.t.Helper()
	log = p.succeeds("run", append(args, runArgs...)...)
	data := filepath.Join(p.dir, "data", p.name)
	must(os.Stat(data))
	for _, pattern := range []string{"spill-*", "*/staged*"} {
		if left := must(filepath.Glob(filepath.Join(data, pattern))); len(left) > 0 {
			p.t.Errorf("files are left: %q", left)
		}
	}
	return log
}

// spills is run for input that does not fit in memory.
func (p *pipeline) spills(args ...string) {
	p.t.Helper()
	if !strings.Contains(p.run(args...), "the batch has spilled to disk") {
		p.t.Error("no batch has spilled")
	}
}

// killWhileSpilling starts a run, and kills it once it has a spill file.
func (p *pipeline) killWhileSpilling() {
	p.t.Helper()
	cmd := p.prepare("run", runArgs...)
	must(0, cmd.Start())
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for {
		for _, fd := range must(filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", cmd.Process.Pid))) {
			if name, _ := os.Readlink(fd); strings.Contains(filepath.Base(name), "spill-") {
				must(0, cmd.Process.Kill())
				<-ended
				return
			}
		}
		select {
		case err := <-ended:
			p.t.Fatalf("the run has ended without a spill file: %v", err)
		case <-time.After(time.Millisecond):
		}
	}
}

// has checks the only row of a state.
func (p *pipeline) has(state, want string) {
	p.t.Helper()
	out := must(p.prepare("query", state, "--format", "csv").Output())
	if _, got, _ := strings.Cut(strings.TrimSpace(string(out)), "\n"); got != want {
		p.t.Errorf("state %s has %s, want %s", state, got, want)
	}
}

// sent checks the number of records in the sink's files, and the sum of their fields x.
func (p *pipeline) sent(records, sum int) {
	p.t.Helper()
	var n int
	var total float64
	for _, name := range must(filepath.Glob(filepath.Join(p.dir, "out", "*.jsonl"))) {
		f := must(os.Open(name))
		lines := bufio.NewScanner(f)
		for lines.Buffer(nil, 1<<20); lines.Scan(); n++ {
			_, x, _ := bytes.Cut(lines.Bytes(), []byte(`"x":`))
			total += must(strconv.ParseFloat(string(x[:bytes.IndexAny(x, ",}")]), 64))
		}
		must(0, f.Close())
	}
	if n != records || total != float64(sum) {
		p.t.Errorf("the sink has %d records with a sum of %.0f, want %d with %d", n, total, records, sum)
	}
}

// replays verifies the ledger under another limit: a lower one in a full run, otherwise one under which nothing spills.
func (p *pipeline) replays() {
	p.t.Helper()
	p.setLimit(p.size(128<<20, 1<<30))
	p.succeeds("replay", "--verify")
}
