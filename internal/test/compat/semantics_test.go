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
	"github.com/tridentd/tridentd/internal/plan/released"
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
)

// planOf compiles a fixture's pipeline, given by its file or by the name of a Go pipeline.
func planOf(pipeline string) (*plan.Plan, error) {
	for _, p := range []*engine.Pipeline{
		flights.Flights(), operators.Letters(), operators.Operators(), orders.Orders(), reach.Reach(),
		ownsink.Stock(&ownsink.File{Path: "stock.bolt"}), readings.Readings("out"), sessions.Sessions(), trending.Trending(),
	} {
		if p.Name() == pipeline {
			return released.Unwrap(p.Plan())
		}
	}
	p, err := spec.Load(pipeline, spec.Options{Env: func(string) (string, bool) { return "", false }})
	if err != nil {
		return nil, err
	}
	return released.Unwrap(p.Plan())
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
	if _, declared := pl.Correction(plan.Retractions); declared { // the store continues with that plan
		if pl, err = pl.UnderInitialSemantics(releasedStore{}); err != nil {
			panic(err)
		}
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
	daemon.Main(engine.Wrap(released.Of(pl)))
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

// The release digested the text of rejected rows and dead letters, and hashed the plan's text. Its ledgers must still
// verify, and its recorded batches commit, after that text has changed.
func TestLedgersOfTheReleaseSurviveARewording(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"operators-yaml", "operators-go", "recorded-yaml", "delivered-go"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := unpack(t, "f7d0d45/"+name)
			w.Program, w.env = "reworded", []string{rewordedVar + "=" + w.Pipeline}
			if out := w.do("replay PIPELINE --verify"); !strings.Contains(out, "semantics version 1") || strings.Contains(out, "byte for byte") {
				t.Errorf("the replay does not report the older semantics:\n%s", out)
			}
			w.checkStored()
			w.checkResumes()
		})
	}
}

// Every task output is encoded and decoded on its way, and each batch must reach the release's digest.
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
			want, err := scripted.Entries(ctx, stored)
			check(t, err)

			db, err := scripted.OpenMemory(ctx, pl)
			check(t, err)
			defer db.Close()
			open := func(id string) (emitter.Emitter, error) {
				i := slices.IndexFunc(pl.Sources, func(s *plan.Source) bool { return s.ID == id })
				return pl.Sources[i].Open(plan.Env{Logger: hclog.NewNullLogger()})
			}
			in := scripted.Input{Batches: want}
			check(t, in.Run(ctx, pl, db, scripted.Circumstances{Pending: 2, Wire: true, Open: open}))
			got, err := scripted.Entries(ctx, db)
			check(t, err)
			if len(got) != len(want) || len(want) == 0 {
				t.Fatalf("%d batches, the release has %d", len(got), len(want))
			}
			for i := range want {
				if got[i].Chain != want[i].Chain {
					t.Fatalf("txid %d:\n     got: %+v\n release: %+v", want[i].Txid, got[i], want[i])
				}
			}
		})
	}
}
