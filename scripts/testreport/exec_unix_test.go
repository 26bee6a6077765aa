//go:build unix

package main

import (
	"strings"
	"testing"
)

func TestExecuteSaysHowTheBinaryEnded(t *testing.T) {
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
