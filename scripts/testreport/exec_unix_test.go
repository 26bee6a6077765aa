//go:build unix

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestExecuteSaysHowTheBinaryEnded(t *testing.T) {
	t.Setenv(cpuVar, "")
	for _, c := range []struct {
		script, want string
		status       int
	}{
		{"echo PASS", "PASS\n", 0},
		{"echo last words >&2; exit 3", "last words\nthe test binary failed: exit status 3\n", 1},
		{"kill -KILL $$", "the test binary failed: signal: killed\n", 1},
	} {
		var out strings.Builder
		if status := execute([]string{"sh", "-c", c.script}, &out); status != c.status || out.String() != c.want {
			t.Errorf("%s: status %d and output %q, want %d and %q", c.script, status, &out, c.status, c.want)
		}
	}
}

func TestTheCPUTimeOfEachProcessIsRecorded(t *testing.T) {
	dir := t.TempDir()
	times := filepath.Join(dir, "times")
	linker := filepath.Join(dir, "link")
	if err := os.Symlink("/bin/sh", linker); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	t.Setenv(cpuVar, times)
	t.Setenv("TOOLEXEC_IMPORTPATH", "module/a")

	// A child does the work, and the process then fails. Its time must still count.
	const script = `(i=0; while [ $i -lt 20000 ]; do i=$((i + 1)); done); exit 1`
	execute([]string{"sh", "-c", script}, new(strings.Builder))
	for _, tool := range []string{"sh", linker} {
		if status := executeTool([]string{tool, "-c", script}); status != 1 {
			t.Errorf("%s: the status is %d, want 1", tool, status)
		}
	}

	file, err := os.Open(times)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	kinds, err := readUsage(file)
	if err != nil {
		t.Fatal(err)
	}
	for kind, name := range map[string]string{kindTest: dir, kindCompile: "module/a", kindLink: "module/a"} {
		if u := kinds[kind][name]; u.processes != 1 || u.seconds == 0 {
			t.Errorf("%s %s: %+v, want the time of one process", kind, name, u)
		}
	}
}
