package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/daemon"
)

// Advice is the last line that a failed command printed or, if that ends a list of choices, the whole error.
//
// The tests named TestRemedyFor… provoke an error, follow its advice, and check the totals. internal/test/lint requires
// one for each code that can stop a pipeline.
type Advice struct {
	j    *Job
	Log  string // all of standard error
	Line string
}

// HaltsWith runs the job, which must fail with the code and report nothing that is only a consequence of its stop.
func (j *Job) HaltsWith(code batch.Code, flags ...string) Advice {
	j.T.Helper()
	return j.FailsWith(code, j.RunArgs(append([]string{"--until", "caught-up"}, flags...)...)...)
}

// FailsWith is like HaltsWith for any command.
func (j *Job) FailsWith(code batch.Code, args ...string) Advice {
	j.T.Helper()
	exit, _, log := j.Command(args...)
	return j.AdviceIn(code, exit, log)
}

// AdviceIn returns the advice in the log of a command, which must have failed with the code.
func (j *Job) AdviceIn(code batch.Code, exit int, log string) Advice {
	j.T.Helper()
	log = strings.TrimSuffix(log, "\n")
	line := log[strings.LastIndexByte(log, '\n')+1:]
	if exit == 0 || !strings.HasSuffix(line, " [code="+string(code)+"]") {
		j.T.Fatalf("exit %d, want a failure with the code %s in its last line\n%s", exit, code, log)
	}
	if choices := strings.LastIndex(log, "\nUndo the change"); choices >= 0 {
		line = log[startOfError(log[:choices]):]
	}
	if strings.Contains(log, "context canceled") {
		j.T.Errorf("a cancellation is reported as an error:\n%s", log)
	}
	return Advice{j, log, line}
}

// startOfError returns the offset of the last line of a log that is not indented.
func startOfError(log string) int {
	for {
		start := strings.LastIndexByte(log, '\n') + 1
		if start == 0 || !strings.HasPrefix(log[start:], " ") {
			return start
		}
		log = log[:start-1]
	}
}

// Says checks that the advice contains the texts.
func (a Advice) Says(texts ...string) Advice {
	a.j.T.Helper()
	a.j.Tells(a.Line, texts...)
	return a
}

// quotedCommand matches an advised command. A job in Go names its own executable, which is the test's.
func (j *Job) quotedCommand() *regexp.Regexp {
	program := "tridentd"
	if len(j.Pipelines) > 0 {
		program = strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
	}
	return regexp.MustCompile("`" + regexp.QuoteMeta(program) + " ([^`]+)`")
}

// Follow runs the advised command that begins with the given words, and returns its output. fill holds pairs of a
// placeholder and its value. A run ends when it has caught up, and a request for --yes is granted.
func (a Advice) Follow(words string, fill ...string) string {
	j := a.j
	j.T.Helper()
	for _, m := range j.quotedCommand().FindAllStringSubmatch(a.Line, -1) {
		if !strings.HasPrefix(m[1], words) {
			continue
		}
		args := strings.Fields(strings.NewReplacer(fill...).Replace(m[1]))
		if args[0] == "run" {
			args = append(args, "--until", "caught-up", "--listen", "off")
		}
		var out LockedBuffer
		exit := daemon.Execute(j.T.Context(), args, &out, &out, j.Pipelines...)
		if exit == 2 && strings.Contains(out.String(), "--yes") {
			exit = daemon.Execute(j.T.Context(), slices.Concat(args, []string{"--yes"}), &out, &out, j.Pipelines...)
		}
		if exit != 0 {
			j.T.Fatalf("the advised command %q: exit %d\n%s", args, exit, out.String())
		}
		return out.String()
	}
	j.T.Fatalf("no command %q in the advice: %s", words, a.Line)
	return ""
}

// StartOver follows the advice to move the data directory away and run with --fresh.
func (a Advice) StartOver() {
	a.j.T.Helper()
	a.Says("move the data directory away")
	a.j.MoveStoreAway()
	a.Follow("run")
}

// Declaration returns the migration that the advice says to declare.
func (a Advice) Declaration() string {
	a.j.T.Helper()
	m := regexp.MustCompile("declare `([^`]+)`").FindStringSubmatch(a.Line)
	if m == nil {
		a.j.T.Fatalf("no declaration in the advice: %s", a.Line)
	}
	return m[1]
}
