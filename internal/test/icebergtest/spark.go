package icebergtest

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// Spark is a process of Apache Spark, whose catalog "lake" is a REST catalog.
type Spark struct {
	statements io.Writer
	answers    *bufio.Scanner
	cmd        *exec.Cmd
	log        bytes.Buffer // it may be read once the process has ended
}

// StartSpark starts a process that ends with the test.
func StartSpark(tb testing.TB, catalog string) *Spark {
	tb.Helper()
	check := func(err error) {
		if err != nil {
			tb.Fatalf("Spark did not start: %v", err)
		}
	}
	root, err := testenv.Root()
	check(err)
	s := &Spark{cmd: exec.CommandContext(tb.Context(), filepath.Join(root, "scripts", "spark"), catalog)}
	s.cmd.Dir = tb.TempDir()
	s.cmd.Stderr = &s.log
	s.statements, err = s.cmd.StdinPipe()
	check(err)
	answers, err := s.cmd.StdoutPipe()
	check(err)
	s.answers = bufio.NewScanner(answers)
	check(s.cmd.Start())
	tb.Cleanup(func() { _ = s.cmd.Wait() }) // the test's context has killed it
	return s
}

// Run runs a statement of one line, and returns its rows as JSON objects.
func (s *Spark) Run(tb testing.TB, statement string) (rows []string) {
	tb.Helper()
	_, _ = fmt.Fprintln(s.statements, statement) // if that fails, the answers end
	for s.answers.Scan() {
		if s.answers.Text() == "done" {
			return rows
		}
		rows = append(rows, s.answers.Text())
	}
	err := s.cmd.Wait()
	tb.Fatalf("Spark failed on\n%s\n%v\n%s", statement, err, &s.log)
	return nil
}
