package e2e

import (
	"bytes"
	"context"
	"encoding/csv"
	"slices"
	"strings"
	"sync"

	"github.com/tridentd/tridentd/daemon"
)

// Command runs a command of tridentd on the job: args[0] is the command, the others follow the file.
func (j *Job) Command(args ...string) (code int, out, errs string) {
	var stdout, stderr LockedBuffer
	code = daemon.Execute(j.T.Context(), j.Args(args...), &stdout, &stderr, j.Pipelines...)
	return code, stdout.String(), stderr.String()
}

// Args returns the command line that Command would run.
func (j *Job) Args(args ...string) []string {
	all := []string{args[0], j.File}
	if args[0] != "validate" {
		all = append(all, "--data", j.Data)
	}
	return append(all, args[1:]...)
}

// RunArgs returns the arguments for Command or Spawn that run the job without an HTTP port.
func (j *Job) RunArgs(flags ...string) []string {
	return append(append([]string{"run", "--listen", "off"}, j.RunFlags...), flags...)
}

// Succeeds runs a command, and returns all that it has printed.
func (j *Job) Succeeds(args ...string) string {
	j.T.Helper()
	return j.ExitsWith(0, args...)
}

// ExitsWith runs a command that must end with an exit code, and returns all that it has printed.
func (j *Job) ExitsWith(want int, args ...string) string {
	j.T.Helper()
	code, out, errs := j.Command(args...)
	if code != want {
		j.T.Fatalf("%s: exit %d, want %d\n%s%s", args, code, want, out, errs)
	}
	return out + errs
}

// Does runs a command, of one word or two, that must succeed, and returns all that it printed.
func (j *Job) Does(command string, args ...string) string {
	j.T.Helper()
	var out LockedBuffer
	if code := daemon.Execute(j.T.Context(), append(append(strings.Fields(command), j.File, "--data", j.Data), args...), &out, &out); code != 0 {
		j.T.Fatalf("%s: exit %d\n%s", command, code, out.String())
	}
	return out.String()
}

// Must runs a command of two words and checks its exit code.
func (j *Job) Must(want int, command, sub string, rest ...string) string {
	j.T.Helper()
	var stdout, stderr LockedBuffer
	args := slices.Concat([]string{command, sub, j.File}, rest, []string{"--data", j.Data})
	if code := daemon.Execute(j.T.Context(), args, &stdout, &stderr, j.Pipelines...); code != want {
		j.T.Fatalf("%s: exit %d, want %d\n%s%s", strings.Join(args, " "), code, want, stdout.String(), stderr.String())
	}
	return stderr.String()
}

// Run runs the job until it has caught up, and returns what was logged.
func (j *Job) Run(want int, flags ...string) string {
	j.T.Helper()
	code, out, errs := j.Command(j.RunArgs(append([]string{"--until", "caught-up"}, flags...)...)...)
	if code != want {
		j.T.Fatalf("run: exit %d, want %d\n%s", code, want, errs)
	}
	if out != "" {
		j.T.Errorf("run printed to standard output: %q", out)
	}
	return errs
}

// Refused runs the job, which must end with the code and name all of texts.
func (j *Job) Refused(code int, texts ...string) string {
	j.T.Helper()
	errs := j.Run(code)
	j.Tells(errs, texts...)
	return errs
}

// Start runs the job in this process until stop is called, which returns the exit code and what was logged.
func (j *Job) Start(flags ...string) (stop func() (int, string)) {
	j.T.Helper()
	ctx, cancel := context.WithCancel(j.T.Context())
	var errs LockedBuffer
	done := make(chan int, 1)
	go func() { done <- daemon.Execute(ctx, j.Args(j.RunArgs(flags...)...), &errs, &errs, j.Pipelines...) }()
	stop = sync.OnceValues(func() (int, string) {
		cancel()
		return <-done, errs.String()
	})
	j.T.Cleanup(func() { stop() })
	return stop
}

// Verify runs replay --verify and returns its exit code and what it said.
func (j *Job) Verify(flags ...string) (int, string) {
	j.T.Helper()
	code, out, errs := j.Command(append([]string{"replay", "--verify"}, flags...)...)
	return code, out + errs
}

// Offsets runs a command of offsets, which must end with the code.
func (j *Job) Offsets(want int, sub string, flags ...string) (out, errs string) {
	j.T.Helper()
	var stdout, stderr LockedBuffer
	args := append([]string{"offsets", sub, j.File, "--data", j.Data}, flags...)
	if code := daemon.Execute(j.T.Context(), args, &stdout, &stderr, j.Pipelines...); code != want {
		j.T.Fatalf("offsets %s %v: exit %d, want %d\n%s%s", sub, flags, code, want, stdout.String(), stderr.String())
	}
	return stdout.String(), stderr.String()
}

// Lag runs lag, which must end with the code, and checks the figures of each partition: committed, end, lag and what is
// held back, then texts that must be told as well.
func (j *Job) Lag(want int, figures string, texts ...string) {
	j.T.Helper()
	code, out, errs := j.Command("lag", "--format", "csv")
	if code != want {
		j.T.Fatalf("lag: exit %d, want %d\n%s%s", code, want, out, errs)
	}
	rows, err := csv.NewReader(strings.NewReader(out)).ReadAll()
	if err != nil {
		j.T.Fatal(err)
	}
	var got []string
	for _, r := range rows[1:] {
		got = append(got, strings.Join(r[3:7], ","))
	}
	if g := strings.Join(got, " "); g != figures {
		j.T.Errorf("lag: %q, want %q\n%s", g, figures, out)
	}
	j.Tells(out+errs, texts...)
}

// Tells checks that a text contains all of texts, and no panic.
func (j *Job) Tells(got string, texts ...string) {
	j.T.Helper()
	for _, want := range texts {
		if !strings.Contains(got, want) {
			j.T.Errorf("%q is missing in\n%s", want, got)
		}
	}
	if strings.Contains(got, "panic:") || strings.Contains(got, "goroutine ") {
		j.T.Errorf("a panic:\n%s", got)
	}
}

// Lacks checks that a text contains none of texts.
func (j *Job) Lacks(got string, texts ...string) {
	j.T.Helper()
	for _, text := range texts {
		if strings.Contains(got, text) {
			j.T.Errorf("%q should not be in\n%s", text, got)
		}
	}
}

// LockedBuffer may be written to by many goroutines.
type LockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *LockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *LockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}
