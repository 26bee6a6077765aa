package daemon_test

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/daemon"
)

// The tests named TestRemedyFor… provoke an error, do what it says, and check the totals. internal/test/lint requires one for
// each code that can stop a pipeline.

// advice is the last line that a failed command printed.
type advice struct {
	j    *job
	log  string // all of standard error
	line string
}

// haltsWith runs the job, which must fail with the code and report nothing that is only a consequence of its stop.
func (j *job) haltsWith(code batch.Code, flags ...string) advice {
	j.t.Helper()
	return j.failsWith(code, j.runArgs(append([]string{"--until", "caught-up"}, flags...)...)...)
}

// failsWith is like haltsWith for any command.
func (j *job) failsWith(code batch.Code, args ...string) advice {
	j.t.Helper()
	exit, _, log := j.command(args...)
	return j.adviceIn(code, exit, log)
}

func (j *job) adviceIn(code batch.Code, exit int, log string) advice {
	j.t.Helper()
	log = strings.TrimSuffix(log, "\n")
	line := log[strings.LastIndexByte(log, '\n')+1:]
	if exit == 0 || !strings.HasSuffix(line, " [code="+string(code)+"]") {
		j.t.Fatalf("exit %d, want a failure with the code %s in its last line\n%s", exit, code, log)
	}
	if strings.Contains(log, "context canceled") {
		j.t.Errorf("a cancellation is reported as an error:\n%s", log)
	}
	return advice{j, log, line}
}

// says checks that the advice contains the texts.
func (a advice) says(texts ...string) advice {
	a.j.t.Helper()
	a.j.tells(a.line, texts...)
	return a
}

var quotedCommand = regexp.MustCompile("`tridentd ([^`]+)`")

// follow runs the advised command that begins with the given words, and returns its output. fill holds pairs of a
// placeholder and its value. A run ends when it has caught up, and a request for --yes is granted.
func (a advice) follow(words string, fill ...string) string {
	j := a.j
	j.t.Helper()
	for _, m := range quotedCommand.FindAllStringSubmatch(a.line, -1) {
		if !strings.HasPrefix(m[1], words) {
			continue
		}
		args := strings.Fields(strings.NewReplacer(fill...).Replace(m[1]))
		if args[0] == "run" {
			args = append(args, "--until", "caught-up", "--listen", "off")
		}
		var out lockedBuffer
		exit := daemon.Execute(j.t.Context(), args, &out, &out, j.goes...)
		if exit == 2 && strings.Contains(out.String(), "--yes") {
			exit = daemon.Execute(j.t.Context(), slices.Concat(args, []string{"--yes"}), &out, &out, j.goes...)
		}
		if exit != 0 {
			j.t.Fatalf("the advised command %q: exit %d\n%s", args, exit, out.String())
		}
		return out.String()
	}
	j.t.Fatalf("no command %q in the advice: %s", words, a.line)
	return ""
}

// startOver follows the advice to move the data directory away and run with --fresh.
func (a advice) startOver() {
	a.j.t.Helper()
	a.says("move the data directory away")
	a.j.moveStoreAway()
	a.follow("run")
}

// moveStoreAway moves the job's data directory, and returns a value for --data that finds it.
func (j *job) moveStoreAway() (data string) {
	j.t.Helper()
	data = j.t.TempDir()
	if err := os.Rename(j.store(), filepath.Join(data, j.name)); err != nil {
		j.t.Fatal(err)
	}
	return data
}

// copyOfData copies the job's data, and returns a value for --data that finds the copy.
func (j *job) copyOfData() (data string) {
	j.t.Helper()
	data = j.t.TempDir()
	if err := os.CopyFS(data, os.DirFS(j.data)); err != nil {
		j.t.Fatal(err)
	}
	return data
}

// replace edits the pipeline's file.
func (j *job) replace(old, with string) {
	j.t.Helper()
	text, err := os.ReadFile(j.file)
	if err != nil || !strings.Contains(string(text), old) {
		j.t.Fatalf("no %q in the pipeline (%v):\n%s", old, err, text)
	}
	j.put(filepath.Base(j.file), strings.Replace(string(text), old, with, 1))
}

// removes deletes files or directories.
func (j *job) removes(paths ...string) {
	j.t.Helper()
	for _, path := range paths {
		if err := os.RemoveAll(path); err != nil {
			j.t.Fatal(err)
		}
	}
}

// resumesWith runs the job, and checks the rows of its state counts.
func (j *job) resumesWith(rows ...string) {
	j.t.Helper()
	j.run(0)
	j.holds("counts", rows...)
}

// countingFile counts the lines of in.txt by their text. more is appended to the pipeline.
func countingFile(more string) string {
	return `pipeline: counting
sources:
  lines:
    file: {paths: [in.txt]}
    decode: string
streams:
  counts:
    from: lines
    steps:
      - group_by: [value]
      - aggregate: {n: count()}
` + more + "\n"
}

// appendLine adds a line to in.txt without rewriting it, for a job that is running.
func (j *job) appendLine(line string) {
	j.t.Helper()
	f, err := os.OpenFile(filepath.Join(j.dir, "in.txt"), os.O_APPEND|os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteString(line + "\n")
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		j.t.Fatal(err)
	}
}
