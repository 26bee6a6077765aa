//go:build !record

package compat

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan/released"
	"github.com/tridentd/tridentd/spec"
)

func init() { programs["initial"] = initialMain }

// initialMain runs p.yaml with the semantics of the first release, also on an empty store.
func initialMain() {
	p, err := spec.Load("p.yaml", spec.Options{})
	if err != nil {
		panic(err)
	}
	pl, err := releasedPlan(firstRelease, p)
	if err != nil {
		panic(err)
	}
	os.Args[slices.Index(os.Args, "p.yaml")] = pl.Name
	daemon.Main(engine.Wrap(released.Of(pl)))
}

// initialStore returns a store with the given streams, in which the untyped field v has been 2, 2.0 and 3.
func initialStore(t *testing.T, streams string) *workspace {
	w := &workspace{t: t, root: t.TempDir(), manifest: manifest{Program: "initial", Pipeline: "p.yaml"}}
	writeFile(t, w.path("in.jsonl"), []byte(`{"v":2}`+"\n"+`{"v":2.0}`+"\n"+`{"v":3}`+"\n"))
	writeFile(t, w.path("p.yaml"), []byte("pipeline: p\nbatch: {max_records: 1}\n"+
		"sources: {in: {file: {paths: [in.jsonl]}, decode: json}}\nstreams:\n"+streams))
	w.do(runLine)
	w.Program = "tridentd"
	return w
}

// migrateCommand matches the advice to migrate. Its group has the flags.
const migrateCommand = "run `tridentd migrate \\S+ ([^`]+?)(?: --data \\S+)?`"

var migrateRemedy = regexp.MustCompile(migrateCommand)

// advisedFlags returns the flags of the first migration that a log advises, or "" if it advises none.
func advisedFlags(log string) string {
	if m := migrateRemedy.FindStringSubmatch(log); m != nil {
		return m[1]
	}
	return ""
}

// remedy runs the pipeline, and returns the flags that its warning recommends for migrate, or "" if it has none.
func (w *workspace) remedy() string {
	w.t.Helper()
	_, log := w.exits(0, runLine)
	return advisedFlags(log)
}

func (w *workspace) expectRemedy(want string) {
	w.t.Helper()
	if got := w.remedy(); got != want {
		w.t.Fatalf("the remedy is %q, want %q", got, want)
	}
}

const (
	untypedDistinct = "  values: {from: in, steps: [{aggregate: {n: distinct(v)}}]}\n"
	untypedKey      = "  by_value: {from: in, steps: [{group_by: v}, {aggregate: {n: count()}}]}\n"
	chained         = "  groups: {from: by_value, steps: [{aggregate: {n: count()}}]}\n"
)

func TestFollowingTheRemedyOfACorrectionEndsItsWarning(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ streams, remedy, state, want string }{
		"an untyped distinct": {untypedDistinct, "--rebuild values", "values", `[{"n":2}]`},
		"an untyped key":      {untypedKey, "--rebuild by_value", "by_value", `[{"v":2,"n":3},{"v":3,"n":1}]`},
		"two corrections": {
			untypedDistinct + untypedKey + chained, "--rebuild by_value --rebuild groups --rebuild values", "groups", `[{"n":2}]`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := initialStore(t, c.streams)
			w.expectRemedy(c.remedy)
			w.do("migrate PIPELINE " + c.remedy)
			w.expectRemedy("") // without a batch
			w.grow("in.jsonl", []byte(`{"v":2.0}`+"\n"))
			w.expectRemedy("")
			if d := difference(w.read("state "+c.state), parseRows(t, []byte(c.want)), nil); d != "" {
				t.Error(d)
			}
			w.verify()
		})
	}
}

// A batch that runs while another state is still uncorrected has the old semantics, and so undoes the correction.
func TestStatesCanBeCorrectedOneByOneBetweenBatches(t *testing.T) {
	t.Parallel()
	w := initialStore(t, untypedDistinct+strings.Replace(untypedDistinct, "values", "others", 1))
	w.do("migrate PIPELINE --rebuild values")
	w.grow("in.jsonl", []byte(`{"v":2.0}`+"\n"))
	w.expectRemedy("--rebuild others")
	w.expectRemedy("--rebuild others --rebuild values")
	w.do("migrate PIPELINE --rebuild values")
	w.do("migrate PIPELINE --rebuild others")
	w.expectRemedy("")
}
