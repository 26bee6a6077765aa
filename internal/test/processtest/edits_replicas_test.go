//go:build realkafka && realsql

package processtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/server"
)

// The exit statuses of tridentd.
const (
	exitUsage     = 2
	exitDifferent = 3
	exitPermanent = 4
)

// replica is a data directory and a copy of the file, which outlast the processes that use them.
type replica struct {
	worker   // its cmd is nil while no process should run
	file     string
	logStart int // where the log of the latest process begins
}

// deploy starts the replicas of the scenario's mode.
func (s *scenario) deploy() {
	names := []string{"a", "b"}
	if s.mode == alone {
		names = names[:1]
	}
	root := s.t.TempDir()
	s.t.Cleanup(s.tearDown)
	for _, name := range names {
		r := &replica{worker: worker{name: name, dir: filepath.Join(root, name)}, file: filepath.Join(root, name+".sql")}
		r.log = filepath.Join(cmp.Or(*logDir, root), s.data.name+"-"+name+".log")
		s.replicas = append(s.replicas, r)
		s.must(s.start(r, s.file))
	}
}

func (s *scenario) tearDown() {
	for _, r := range s.replicas {
		if r.cmd != nil {
			r.cmd.Process.Kill()
			<-r.exited
		}
		if s.t.Failed() {
			s.t.Logf("the log of %s ends:\n%s", r.name, r.tail())
		}
	}
}

func (s *scenario) install(r *replica, f *sqlFile) {
	s.watch.addVersion(f)
	s.must(os.WriteFile(r.file, []byte(f.String()), 0o644))
}

// start runs a version of the file, and waits until the process is ready or stands by. It returns an error if the
// process refuses the file as an incompatible change.
func (s *scenario) start(r *replica, f *sqlFile) (refusal error) {
	s.t.Helper()
	s.t.Logf("starting %s", r.name)
	s.install(r, f)
	s.spawn(r)
	s.await(r.name+" to be ready", func() error {
		if r.running() {
			return s.probe(r)
		}
		refusal = errors.New(s.reap(r, exitPermanent))
		return nil
	})
	s.watch.readAll(r) // during a rollout, its file is not the version of its store
	return refusal
}

func (s *scenario) spawn(r *replica) {
	args := []string{"run", r.file, "--data", r.dir, "--listen", "127.0.0.1:0", "--pg-listen", "127.0.0.1:0"}
	if s.mode == withStandby {
		args = append(args, "--standby")
	}
	self, err := os.Executable()
	s.must(err)
	log, err := os.OpenFile(r.log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	s.must(err)
	defer log.Close()
	r.logStart = len(r.output())
	cmd := exec.Command(self, args...)
	cmd.Env = append(os.Environ(), commandVar+"=1", "GOGC=") // the command tunes its collector
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Stdout, cmd.Stderr = log, log
	s.must(cmd.Start())
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		cmd.Wait()
	}()
	r.cmd, r.exited = cmd, exited
}

// reap waits until a process exits with one of the given statuses, and returns the end of its log. The only permanent
// failure that it accepts is plan_changed.
func (s *scenario) reap(r *replica, statuses ...int) string {
	s.t.Helper()
	select {
	case <-r.exited:
	case <-time.After(patience):
		s.t.Fatalf("%s has not exited within %s", r.name, patience)
	}
	code := r.cmd.ProcessState.ExitCode()
	r.cmd = nil
	log := r.output()[r.logStart:]
	if !slices.Contains(statuses, code) || code == exitPermanent && !strings.Contains(log, "[code=plan_changed]") {
		s.t.Fatalf("%s exits with status %d", r.name, code)
	}
	return log[max(0, len(log)-800):]
}

func (s *scenario) kill(r *replica) {
	s.t.Helper()
	s.t.Logf("killing %s", r.name)
	s.must(r.cmd.Process.Kill())
	s.reap(r, -1)
}

func (s *scenario) stop(r *replica) {
	s.t.Helper()
	s.t.Logf("stopping %s", r.name)
	s.must(r.cmd.Process.Signal(syscall.SIGTERM))
	s.reap(r, 0)
}

// stopOutdated stops a process that also stops on its own once another version has changed the store.
func (s *scenario) stopOutdated(r *replica) {
	s.t.Helper()
	s.t.Logf("stopping %s", r.name)
	if err := r.cmd.Process.Signal(syscall.SIGTERM); !errors.Is(err, os.ErrProcessDone) {
		s.must(err)
	}
	s.reap(r, 0, exitPermanent)
}

func (s *scenario) status(r *replica) (server.Status, error) {
	client, err := server.Dial(filepath.Join(r.dir, s.data.name))
	if err != nil {
		return server.Status{}, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	return client.Status(ctx)
}

// probe is the readiness probe of a rolling update.
func (s *scenario) probe(r *replica) error {
	st, err := s.status(r)
	if err != nil {
		return err
	}
	client := http.Client{Timeout: patience}
	response, err := client.Get("http://" + st.Listen + "/readyz?standby=ok")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	reasons, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", response.Status, reasons)
	}
	return err
}

// checkRunning fails if a process has exited that the test has not stopped.
func (s *scenario) checkRunning() {
	s.t.Helper()
	for _, r := range s.replicas {
		if r.cmd != nil && !r.running() {
			s.t.Fatalf("%s has exited: %v", r.name, r.cmd.ProcessState)
		}
	}
}

// leader waits until a process runs batches, and returns it.
func (s *scenario) leader() (leader *replica) {
	s.t.Helper()
	s.await("a leader", func() (failed error) {
		s.checkRunning()
		for _, r := range s.replicas {
			st, err := s.status(r)
			if err == nil && st.Ready && st.Role != "standby" {
				leader = r
				return nil
			}
			failed = errors.Join(failed, err, fmt.Errorf("%s has the role %q: %q", r.name, st.Role, st.Reasons))
		}
		return failed
	})
	return leader
}

// command runs a command on a replica's file and directory. It does so in this process, which costs much less.
func (s *scenario) command(r *replica, name string, flags ...string) (code int, output string) {
	out, err := os.CreateTemp(filepath.Dir(r.file), "out") // unlike a buffer, it may be written concurrently
	s.must(err)
	defer out.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	code = daemon.Execute(ctx, slices.Concat(strings.Fields(name), []string{r.file, "--data", r.dir}, flags), out, out)
	text, err := os.ReadFile(out.Name())
	s.must(err)
	return code, string(text)
}
