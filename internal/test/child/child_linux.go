package child

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/tridentd/tridentd/server"
)

// Process is a command that has been started.
type Process struct {
	Cmd    *exec.Cmd
	Exited chan struct{} // closed once Cmd.ProcessState is set
	log    string
}

// Start starts a command, and appends its output to the file log. The process does not outlive the test binary.
func Start(t testing.TB, cmd *exec.Cmd, log string) *Process {
	t.Helper()
	out, err := os.OpenFile(log, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close() //nolint:errcheck // the process has its own descriptor
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	p := &Process{Cmd: cmd, Exited: make(chan struct{}), log: log}
	go func() {
		defer close(p.Exited)
		cmd.Wait() //nolint:errcheck // ProcessState has the result
	}()
	return p
}

// Running reports whether the process has not exited yet.
func (p *Process) Running() bool {
	select {
	case <-p.Exited:
		return false
	default:
		return true
	}
}

// Kill sends SIGKILL, and waits until the process has exited.
func (p *Process) Kill() {
	p.Cmd.Process.Kill() //nolint:errcheck // it may have exited already
	<-p.Exited
}

// Output returns the content of the log.
func (p *Process) Output() string {
	text, err := os.ReadFile(p.log)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// Tail returns the end of the log.
func (p *Process) Tail() string {
	text := p.Output()
	return text[max(0, len(text)-4000):]
}

// Call uses the API of the process. dir is the directory of its pipeline's store.
func (p *Process) Call(dir string, f func(*server.Client) error) error {
	if !p.Running() {
		return fmt.Errorf("the process of %s has exited: %v", dir, p.Cmd.ProcessState)
	}
	client, err := server.Dial(dir)
	if err != nil {
		return err
	}
	defer client.Close()
	return f(client)
}
