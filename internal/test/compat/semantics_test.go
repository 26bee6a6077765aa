//go:build !record

package compat

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/flights"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/operators"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/orders"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/ownsink"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/reach"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/readings"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/sessions"
	"github.com/tridentd/tridentd/internal/test/compat/testdata/f7d0d45/programs/trending"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/txstate"
)

// planOf compiles a fixture's pipeline, given by its file or by the name of a Go pipeline.
func planOf(pipeline string) (*plan.Plan, error) {
	for _, p := range []*engine.Pipeline{
		rejectingFuture(operators.Letters()), rejectingFuture(operators.Operators()),
		flights.Flights(), orders.Orders(), reach.Reach(),
		ownsink.Stock(&ownsink.File{Path: "stock.bolt"}), readings.Readings("out"), sessions.Sessions(), trending.Trending(),
	} {
		if p.Name() == pipeline {
			return p.Plan()
		}
	}
	p, err := spec.Load(pipeline, spec.Options{Env: func(string) (string, bool) { return "", false }})
	if err != nil {
		return nil, err
	}
	return p.Plan()
}

const (
	// rewordedVar names the pipeline of rewordedMain.
	rewordedVar = "TRIDENTD_COMPAT_REWORDED"
	newWording  = "in other words: "
)

func init() { programs["reworded"] = rewordedMain }

// rewordedMain is a later release, in which the plan's text and the cause of every rejected record are reworded.
func rewordedMain() {
	pl, err := planOf(os.Getenv(rewordedVar))
	if err != nil {
		panic(err)
	}
	pl.Text = newWording + pl.Text
	for _, s := range pl.Sources {
		newTask := s.NewTask
		s.NewTask = func() plan.Task { return &rewording{Task: newTask()} }
	}
	for i, arg := range os.Args {
		if arg == os.Getenv(rewordedVar) {
			os.Args[i] = pl.Name
		}
	}
	daemon.Main(engine.Wrap(pl))
}

type rewording struct {
	plan.Task
	tc *plan.TaskContext
}

func (r *rewording) Begin(tc *plan.TaskContext) error {
	r.tc = tc
	return r.Task.Begin(tc)
}

func (r *rewording) End() error {
	err := r.Task.End()
	for i := range r.tc.Rejected {
		r.tc.Rejected[i].Cause = newWording + r.tc.Rejected[i].Cause
	}
	return err
}

// The release digested the text of rejected rows and dead letters, and hashed the plan's text. Its stores must still
// open, and its recorded batches commit, after that text has changed.
func TestLedgersOfTheReleaseSurviveARewording(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"operators-yaml", "operators-go", "recorded-yaml", "delivered-go"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := unpack(t, "f7d0d45/"+name)
			w.Program, w.env = "reworded", []string{rewordedVar + "=" + w.Pipeline}
			w.checkStored()
			w.checkResumes()
		})
	}
}

// Every task output is encoded and decoded on its way, which must change no digest.
func TestExamplesThroughAnEncodedExchange(t *testing.T) {
	for _, name := range []string{
		"flights-go", "flights-yaml", "orders-go", "orders-yaml", "ownsink-go", "reach-go",
		"readings-go", "readings-yaml", "sessions-go", "sessions-yaml", "trending-go", "trending-yaml",
	} {
		t.Run(name, func(t *testing.T) {
			ctx, w := t.Context(), unpack(t, "f7d0d45/"+name)
			t.Chdir(w.path())
			pl, err := planOf(w.Pipeline)
			check(t, err)
			stored, err := pebblestate.Open(ctx, pebblestate.Options{Dir: w.path(dataDir, pl.Name), Pipeline: pl.Name, ReadOnly: true})
			check(t, err)
			defer stored.Close()
			recorded, err := scripted.Entries(ctx, stored)
			check(t, err)

			open := func(id string) (emitter.Emitter, error) {
				i := slices.IndexFunc(pl.Sources, func(s *plan.Source) bool { return s.ID == id })
				return pl.Sources[i].Open(plan.Env{Logger: hclog.NewNullLogger()})
			}
			run := func(encoded bool) []txstate.Entry {
				db, err := scripted.OpenMemory(ctx, pl)
				check(t, err)
				defer db.Close()
				in := scripted.Input{Batches: recorded}
				check(t, in.Run(ctx, pl, db, scripted.Circumstances{Pending: 2, Wire: encoded, Open: open}))
				entries, err := scripted.Entries(ctx, db)
				check(t, err)
				return entries
			}
			got, want := run(true), run(false)
			if len(got) != len(recorded) || len(got) == 0 {
				t.Fatalf("%d batches, the release has %d", len(got), len(recorded))
			}
			for i := range want {
				if got[i].Chain != want[i].Chain {
					t.Fatalf("txid %d:\n encoded: %+v\n  direct: %+v", want[i].Txid, got[i], want[i])
				}
			}
		})
	}
}

func TestAReplayOfTheFirstTwoReleasesSaysWhatItHasNotCompared(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"f7d0d45/flights-yaml", "7c4376b5/half-delivered"} {
		w := unpack(t, name)
		report := w.do("replay PIPELINE --verify")
		if !strings.Contains(report, "an earlier release (semantics version 1 or 2)") || strings.Contains(report, "byte for byte") {
			t.Errorf("%s: the report does not say what was left out:\n%s", name, report)
		}
	}
}
