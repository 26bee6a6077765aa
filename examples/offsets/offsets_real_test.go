//go:build realkafka && realzk

package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestScriptPrintsWhatItsPageShows(t *testing.T) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("./run")
	cmd.Env = append(os.Environ(), "PROGRAM="+program, asProgram+"=1")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	_, shown, _ := strings.Cut(read(t, "README.md"), "```text\n")
	shown, _, _ = strings.Cut(shown, "```")
	parts := strings.Split(shown, "…") // which stands for the number of batches, and for the speed
	if len(parts) != 3 || !strings.Contains(string(out), parts[0]) || !strings.Contains(string(out), parts[1]) {
		t.Errorf("the script prints\n%s\nand its page shows\n%s", out, shown)
	}
}
