//go:build realkafka || realzk || realsql

package outage

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/server"
)

var program = flag.String("program", "", "a tridentd to test instead of this build")

// commandVar makes the test binary act as tridentd.
const commandVar = "TRIDENTD_TEST_AS_COMMAND"

func TestMain(m *testing.M) {
	if os.Getenv(commandVar) == "" {
		os.Exit(m.Run())
	}
	daemon.Program{}.Main()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// process is a running tridentd with a data directory of its own.
type process struct {
	program, pipeline, file, data, log string
	flags                              []string

	cmd    *exec.Cmd
	exited chan struct{}
}

// start runs the pipeline of the given name in a file until the test ends. go test -artifacts keeps its log.
func start(t *testing.T, pipeline, file string, flags ...string) *process {
	t.Helper()
	self, err := os.Executable()
	must(t, err)
	log, err := os.CreateTemp(t.ArtifactDir(), pipeline+"-*.log")
	must(t, err)
	must(t, log.Close())
	p := &process{
		program: cmp.Or(*program, self), pipeline: pipeline, file: file, data: t.TempDir(), log: log.Name(),
		flags: flags,
	}
	p.run(t)
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			text := p.output()
			t.Logf("%s ends:\n%s", filepath.Base(p.log), text[max(0, len(text)-4000):])
		}
	})
	return p
}

// run starts the process, also again after kill.
func (p *process) run(t *testing.T) {
	t.Helper()
	log, err := os.OpenFile(p.log, os.O_WRONLY|os.O_APPEND, 0)
	must(t, err)
	defer log.Close()
	p.cmd = p.command(context.Background(), "run", append([]string{"--listen", "127.0.0.1:0"}, p.flags...)...)
	p.cmd.Stdout, p.cmd.Stderr = log, log
	must(t, p.cmd.Start())
	p.exited = make(chan struct{})
	go func() {
		defer close(p.exited)
		p.cmd.Wait()
	}()
}

// command prepares a tridentd command on the process's file and data directory.
func (p *process) command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, p.program, append([]string{name, p.file, "--data", p.data}, args...)...)
	cmd.Env = append(os.Environ(), commandVar+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

func (p *process) kill() {
	p.cmd.Process.Kill()
	<-p.exited
}

// output returns the process's log.
func (p *process) output() string {
	text, err := os.ReadFile(p.log)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// call uses the process's API.
func (p *process) call(f func(*server.Client) error) error {
	select {
	case <-p.exited:
		return fmt.Errorf("%s has exited: %v", p.pipeline, p.cmd.ProcessState)
	default:
	}
	client, err := server.Dial(filepath.Join(p.data, p.pipeline))
	if err != nil {
		return err
	}
	defer client.Close()
	return f(client)
}

func (p *process) status(ctx context.Context) (st server.Status, err error) {
	err = p.call(func(client *server.Client) error {
		st, err = client.Status(ctx)
		return err
	})
	return st, err
}

// names returns a check that the output of tridentd status contains a server's address.
func (p *process) names(addr string) check {
	return func(ctx context.Context) error {
		out, err := p.command(ctx, "status").CombinedOutput()
		if strings.Contains(string(out), addr) {
			return nil // whatever the exit status
		}
		return fmt.Errorf("status does not name %s (%v):\n%s", addr, err, out)
	}
}
