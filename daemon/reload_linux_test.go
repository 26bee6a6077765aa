package daemon_test

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// inTerminal starts a command as the leader of a session with a terminal of its own, and returns the function that closes
// that.
func inTerminal(j *e2e.Job, name string, args ...string) (_ *e2e.Process, hangUp func()) {
	j.T.Helper()
	master, tty := openTerminal(j.T)
	hangUp = func() { _ = master.Close() } // nothing was written
	defer tty.Close()
	cmd := exec.Command(name, args...)
	cmd.Stdin = tty
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	return j.StartProcess(cmd), hangUp
}

func TestSIGHUPReloadsUnlessTheTerminalIsClosed(t *testing.T) {
	t.Parallel()
	j := e2e.ShopJob(t)
	// The test itself may run under nohup, which its children would inherit.
	p, hangUp := inTerminal(j, "env", append([]string{"--default-signal=HUP", "tridentd"}, j.Args(j.RunArgs()...)...)...)
	j.AwaitNext(3)
	j.Add(e2e.LargeView)
	p.Signal(syscall.SIGHUP)
	j.AwaitState("large", "2")

	j.Add("CREATE MATERIALIZED VIEW unfinished AS TABLE orders;")
	hangUp()
	if code := p.Exit(e2e.Patience); code != 0 || len(j.Migrations()) != 1 {
		t.Errorf("exit %d, with the migrations %q\n%s", code, j.Migrations(), p.Log.String())
	}
}

func TestARunUnderNohupOutlivesItsTerminal(t *testing.T) {
	t.Parallel()
	j := e2e.ShopJob(t)
	p, hangUp := inTerminal(j, "env", append([]string{"--ignore-signal=HUP", "tridentd"}, j.Args(j.RunArgs()...)...)...)
	j.AwaitNext(3)
	hangUp()
	j.Eventually(func() bool { return strings.Contains(p.Log.String(), "the terminal has been closed") })
	j.Add(e2e.LargeView)
	p.Signal(syscall.SIGHUP)
	j.AwaitState("large", "2")
}
