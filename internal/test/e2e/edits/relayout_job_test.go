package edits

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// job is a pipeline that reads the files in-*.jsonl. Each has one round of input.
type job struct {
	t      *testing.T
	file   string
	rounds int
}

func newJob(t *testing.T, name, text string) *job {
	j := &job{t: t, file: filepath.Join(t.TempDir(), name)}
	j.edit(text)
	return j
}

func (j *job) write(path, text string) {
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		j.t.Fatal(err)
	}
}

func (j *job) edit(text string) { j.write(j.file, text) }

func (j *job) try(command string, args ...string) (code int, out, log string) {
	var stdout, stderr e2e.LockedBuffer
	code = daemon.Execute(j.t.Context(), slices.Concat(strings.Fields(command), []string{j.file}, args), &stdout, &stderr)
	return code, stdout.String(), stderr.String()
}

func (j *job) do(command string, args ...string) string {
	j.t.Helper()
	code, out, log := j.try(command, args...)
	if code != 0 {
		j.t.Fatalf("%s %v after %d rounds: status %d\n%s%s", command, args, j.rounds, code, out, log)
	}
	return out
}

func (j *job) isRefused(args ...string) string {
	j.t.Helper()
	code, out, log := j.try("migrate", args...)
	if code == 0 {
		j.t.Fatalf("migrate %v has succeeded after %d rounds:\n%s%s", args, j.rounds, out, log)
	}
	return out + log
}

// accept migrates, after it has checked that the decision is needed and is offered.
func (j *job) accept() {
	j.t.Helper()
	if refusal := j.isRefused(); !strings.Contains(refusal, "--accept") {
		j.t.Errorf("the refusal does not offer --accept:\n%s", refusal)
	}
	j.do("migrate", "--accept")
}

func (j *job) input(round int) string {
	return filepath.Join(filepath.Dir(j.file), fmt.Sprintf("in-%d.jsonl", round))
}

const recordsPerRound = 600

// run processes one more round.
func (j *job) run() {
	j.t.Helper()
	var text strings.Builder
	for i := range recordsPerRound {
		text.WriteString(record(j.rounds, i))
	}
	j.write(j.input(j.rounds), text.String())
	j.rounds++
	j.do("run", "--until", "caught-up", "--listen", "off")
}

// record gives every second record the key 0. The field y1 equals y, but is null in the first round, while gap is null only
// there and hole only later.
func record(round, i int) string {
	n := round*recordsPerRound + i
	y := n * 37 % 1009
	unless := func(isNull bool) any {
		if isNull {
			return "null"
		}
		return y
	}
	at := time.Date(2026, 1, 1, 0, 0, n, 0, time.UTC).Format(time.RFC3339)
	return fmt.Sprintf(`{"round":%d,"id":%d,"k":%d,"x":%d,"y":%d,"y1":%v,"gap":%v,"hole":%v,"price":%d.%03d,`+
		`"size":%q,"note":"%060d","at":%q}`+"\n",
		round, n%700, i%2*(n%97), n*13%811, y, unless(round == 0), unless(round == 0 && i%3 == 0),
		unless(round > 0 && i%3 == 0), n%50, y%1000, []string{"s", "l", "m"}[n%7%min(2+round, 3)], n%900, at)
}

func (j *job) deleteInput() {
	if err := os.Remove(j.input(j.rounds - 1)); err != nil {
		j.t.Fatal(err)
	}
}

// equals verifies the last round, and compares states with those of a pipeline that has always had the given text.
func (j *job) equals(text string, states ...string) {
	j.t.Helper()
	j.do("replay", "--verify")
	judge := newJob(j.t, filepath.Base(j.file), text)
	judge.run()
	for judge.rounds < j.rounds {
		judge.deleteInput() // a file that stays would hold the watermark back
		judge.run()
	}
	for _, name := range states {
		got, want := j.rows(name), judge.rows(name)
		if len(got) != len(want) || len(want) < 2 {
			j.t.Fatalf("%s has %d lines, want %d", name, len(got), len(want))
		}
		for i := range got {
			if got[i] != want[i] {
				j.t.Fatalf("%s has the row\n%.300s, want\n%.300s", name, got[i], want[i])
			}
		}
	}
}

func (j *job) rows(name string) []string {
	return slices.Sorted(strings.Lines(j.do("query", name, "--format", "csv")))
}
