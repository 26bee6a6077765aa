package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
)

// execute runs a test binary, and returns the exit status for this process. If the binary fails, it prints its exit
// status or signal. go test omits the exit status of a binary that has written anything.
func execute(command []string, out io.Writer) int {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdin = os.Stdin
	cmd.Stdout = out
	cmd.Stderr = out

	// go test sends SIGQUIT to a binary that hangs, so that it prints its goroutines.
	quit := make(chan os.Signal, 1)
	signal.Notify(quit, syscall.SIGQUIT)
	defer signal.Stop(quit)

	err := cmd.Start()
	if err == nil {
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		select {
		case err = <-ended:
		case s := <-quit:
			_ = cmd.Process.Signal(s) // it fails only if the binary has ended
			err = <-ended
		}
	}
	if err != nil {
		fmt.Fprintln(out, "the test binary failed:", err)
		return 1
	}
	return 0
}
