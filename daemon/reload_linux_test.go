package daemon_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// inTerminal starts a command as the leader of a session with a terminal of its own, and returns the function that closes
// that.
func (j *job) inTerminal(name string, args ...string) (_ *process, hangUp func()) {
	j.t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		j.t.Fatal(err)
	}
	hangUp = sync.OnceFunc(func() { _ = master.Close() }) // nothing was written
	j.t.Cleanup(hangUp)
	number, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	if err := errors.Join(err, unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0)); err != nil {
		j.t.Fatal(err)
	}
	tty, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		j.t.Fatal(err)
	}
	defer tty.Close()
	cmd := exec.Command(name, args...)
	cmd.Stdin = tty
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	return j.startProcess(cmd), hangUp
}

func TestSIGHUPReloadsUnlessTheTerminalIsClosed(t *testing.T) {
	t.Parallel()
	j := shopJob(t)
	// The test itself may run under nohup, which its children would inherit.
	p, hangUp := j.inTerminal("env", append([]string{"--default-signal=HUP", "tridentd"}, j.args(j.runArgs()...)...)...)
	j.awaitNext(3)
	j.add(largeView)
	p.signal(syscall.SIGHUP)
	j.awaitState("large", "2")

	j.add("CREATE MATERIALIZED VIEW unfinished AS TABLE orders;")
	hangUp()
	if code := p.exit(patience); code != 0 || len(j.migrations()) != 1 {
		t.Errorf("exit %d, with the migrations %q\n%s", code, j.migrations(), p.errs.String())
	}
}

func TestARunUnderNohupOutlivesItsTerminal(t *testing.T) {
	t.Parallel()
	j := shopJob(t)
	p, hangUp := j.inTerminal("env", append([]string{"--ignore-signal=HUP", "tridentd"}, j.args(j.runArgs()...)...)...)
	j.awaitNext(3)
	hangUp()
	j.eventually(func() bool { return strings.Contains(p.errs.String(), "the terminal has been closed") })
	j.add(largeView)
	p.signal(syscall.SIGHUP)
	j.awaitState("large", "2")
}
