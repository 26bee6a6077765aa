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
	"github.com/tridentd/tridentd/internal/test/child"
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

	*child.Process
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
		p.Kill()
		if t.Failed() {
			t.Logf("%s ends:\n%s", filepath.Base(p.log), p.Tail())
		}
	})
	return p
}

// run starts the process, also again after Kill.
func (p *process) run(t *testing.T) {
	t.Helper()
	cmd := p.command(context.Background(), "run", append([]string{"--listen", "127.0.0.1:0"}, p.flags...)...)
	p.Process = child.Start(t, cmd, p.log)
}

// command prepares a tridentd command on the process's file and data directory.
func (p *process) command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, p.program, append([]string{name, p.file, "--data", p.data}, args...)...)
	cmd.Env = append(os.Environ(), commandVar+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// call uses the process's API.
func (p *process) call(f func(*server.Client) error) error {
	return p.Call(filepath.Join(p.data, p.pipeline), f)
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
