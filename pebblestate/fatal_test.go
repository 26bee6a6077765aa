package pebblestate

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestFatalErrorIsPrintedWithoutALogger(t *testing.T) {
	const childVar = "TRIDENTD_TEST_FATAL_DIR"
	if dir := os.Getenv(childVar); dir != "" {
		db, err := Open(t.Context(), Options{Dir: dir, Pipeline: "test", CreateIfMissing: true})
		if err != nil {
			t.Fatal(err)
		}
		db.fatal(errors.New("the injected cause"))
		t.Fatal("the process has not exited")
	}
	executable, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	child := exec.CommandContext(t.Context(), executable, "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), childVar+"="+t.TempDir())
	out, err := child.CombinedOutput()
	if child.ProcessState.ExitCode() != 1 || !strings.Contains(string(out), "the injected cause") {
		t.Errorf("the process ended with %v and printed %q", err, out)
	}
}
