package e2e

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/server"
)

// StopLimit is how long a stop may take, whichever server is down.
const StopLimit = 20 * time.Second

// Process is tridentd in a process of its own, for signals.
type Process struct {
	T    *testing.T
	Cmd  *exec.Cmd
	Log  LockedBuffer  // standard output and standard error
	Done chan struct{} // closed when the process has ended
}

// Spawn runs a command of tridentd in a process of its own.
func (j *Job) Spawn(args ...string) *Process {
	j.T.Helper()
	return j.StartProcess(exec.Command("tridentd", j.Args(args...)...))
}

// StartProcess starts a command, collects its output, and kills it when the test ends.
func (j *Job) StartProcess(cmd *exec.Cmd) *Process {
	j.T.Helper()
	p := &Process{T: j.T, Cmd: cmd, Done: make(chan struct{})}
	p.Cmd.Stdout, p.Cmd.Stderr = &p.Log, &p.Log
	if err := p.Cmd.Start(); err != nil {
		j.T.Fatal(err)
	}
	go func() {
		defer close(p.Done)
		_ = p.Cmd.Wait() // Exit reports the result
	}()
	j.T.Cleanup(func() {
		_ = p.Cmd.Process.Kill() // it may have ended
		<-p.Done
	})
	return p
}

// Signal sends a signal to the process.
func (p *Process) Signal(s os.Signal) {
	p.T.Helper()
	if err := p.Cmd.Process.Signal(s); err != nil {
		p.T.Fatal(err)
	}
}

// Exit waits for the end of the process and returns its exit code, -1 if a signal ended it.
func (p *Process) Exit(limit time.Duration) int {
	p.T.Helper()
	select {
	case <-p.Done:
	case <-time.After(limit):
		p.T.Fatalf("still running after %s\n%s", limit, p.Log.String())
	}
	return p.Cmd.ProcessState.ExitCode()
}

// InOrder checks that the process has ended without running out of any of the times that a stop has.
func (p *Process) InOrder() {
	p.T.Helper()
	for _, sign := range []string{"didn't finish in time", "shutdown timed out", "still running", "didn't close cleanly", "panic:"} {
		if log := p.Log.String(); strings.Contains(log, sign) {
			p.T.Errorf("%q in the log of a stop that nothing holds up:\n%s", sign, log)
		}
	}
}

var listening = regexp.MustCompile(`url=(http://127\.0\.0\.1:\d+)`)

// URL is where a process serves HTTP.
func (p *Process) URL() string {
	p.T.Helper()
	for deadline := time.Now().Add(Patience); ; time.Sleep(10 * time.Millisecond) {
		if m := listening.FindStringSubmatch(p.Log.String()); m != nil {
			return m[1]
		}
		if time.Now().After(deadline) {
			p.T.Fatalf("it doesn't say where it listens\n%s", p.Log.String())
		}
	}
}

// Get requests a path over HTTP, and returns the status code and the body.
func (p *Process) Get(path string) (int, string) {
	p.T.Helper()
	req, err := http.NewRequestWithContext(p.T.Context(), http.MethodGet, p.URL()+path, http.NoBody)
	if err != nil {
		p.T.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		p.T.Fatalf("%s: %v\n%s", path, err, p.Log.String())
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		p.T.Fatal(err)
	}
	return resp.StatusCode, string(body)
}

// State requests the status over HTTP.
func (p *Process) State() (st server.Status) {
	p.T.Helper()
	_, body := p.Get("/api/v1/status")
	if err := json.Unmarshal([]byte(body), &st); err != nil {
		p.T.Fatalf("%s: %v", body, err)
	}
	return st
}

// Becomes waits until a process's status is as wanted, and returns it with how long that took.
func (p *Process) Becomes(what string, ok func(st *server.Status) bool) (server.Status, time.Duration) {
	p.T.Helper()
	began := time.Now()
	for {
		st := p.State()
		if ok(&st) {
			return st, time.Since(began)
		}
		if time.Since(began) > Patience {
			p.T.Fatalf("not within %s: %s; status %+v\n%s", Patience, what, st, p.Log.String())
		}
		select {
		case <-p.Done:
			p.T.Fatalf("ended before: %s\n%s", what, p.Log.String())
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// Gauge is a metric of a process.
func (p *Process) Gauge(name string) float64 {
	p.T.Helper()
	_, body := p.Get("/metrics")
	for line := range strings.Lines(body) {
		if f := strings.Fields(line); len(f) == 2 && strings.SplitN(f[0], "{", 2)[0] == name {
			v, err := strconv.ParseFloat(f[1], 64)
			if err != nil {
				p.T.Fatal(err)
			}
			return v
		}
	}
	p.T.Fatalf("no metric %s in\n%s", name, body)
	return 0
}

// Kill ends the process at once, and waits for that.
func (p *Process) Kill() {
	p.T.Helper()
	p.Signal(os.Kill)
	<-p.Done
}
