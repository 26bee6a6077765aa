package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
)

// execute runs a test binary, and returns the exit status for this process. If the binary fails, it prints its exit
// status or signal. go test omits the exit status of a binary that has written anything.
func execute(command []string, out io.Writer) int {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdin = os.Stdin
	cmd.Stdout = out
	cmd.Stderr = out

	dir, err := os.Getwd() // go test runs a binary in the directory of its package
	if err == nil {
		err = runAndRecord(cmd, kindTest, dir)
	}
	if err != nil {
		fmt.Fprintln(out, "the test binary failed:", err)
		return 1
	}
	return 0
}

// executeTool runs the compiler or another tool of the go command, and returns the exit status for this process.
func executeTool(command []string) int {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr

	kind := kindCompile
	if filepath.Base(command[0]) == "link" {
		kind = kindLink
	}
	if err := runAndRecord(cmd, kind, os.Getenv("TOOLEXEC_IMPORTPATH")); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", filepath.Base(command[0]), err)
		return 1
	}
	return 0
}

// run runs a command, and passes SIGQUIT on to it. go test sends that signal to a binary that hangs, so that it prints
// its goroutines.
func run(cmd *exec.Cmd) error {
	quit := make(chan os.Signal, 1)
	signal.Notify(quit, syscall.SIGQUIT)
	defer signal.Stop(quit)

	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	select {
	case err := <-ended:
		return err
	case s := <-quit:
		_ = cmd.Process.Signal(s) // it fails only if the process has ended
		return <-ended
	}
}
