// Package datadir implements the operations on a pipeline's data directory: query, time travel, replay, migrate, restore,
// import, offset reset and export, and diagnosis.
//
// An operation is a function of a [Target] and an options value, and returns a result value. It does not parse flags,
// prompt, print or change settings of the process. An operation that needs consent has two steps: a Plan function
// returns what would change, and the Apply method of its result writes it. Operations that only read also work while
// the pipeline runs, through its control socket.
//
// Errors that the caller must fix are usage errors of package cmdline. A replay that differs from the ledger returns a
// *replay.Different. If the pipeline has a journal, call an operation inside [Target.Reading] or [Target.Changing].
package datadir

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// Target is a compiled pipeline and the location of its data.
type Target struct {
	// Pipeline is what Plan was compiled from, for a command that starts it. No operation needs it, and it may be nil.
	Pipeline *engine.Pipeline

	Plan *plan.Plan
	Root string // holds the data directories of pipelines
	Dir  string // this pipeline's data directory

	// Live is the pipeline's run in this process, or nil. Operations that need a copy of the running store use it instead
	// of the control socket.
	Live Checkpointer

	// MemoryLimit bounds replays, migrations and the caches of stores, in bytes. Zero means the default.
	MemoryLimit int64
	// Notify receives warnings and intermediate steps as they happen, one sentence at a time. It may be nil.
	Notify func(text string)

	journal txstate.Journal // set inside Changing, which holds its lock
}

// Checkpointer copies the store of a running pipeline to a new directory, as engine.Handle does.
type Checkpointer interface {
	Checkpoint(ctx context.Context, dir string) (batch.Txid, error)
}

// NewTarget compiles p, whose data directory is in root.
func NewTarget(p *engine.Pipeline, root string) (*Target, error) {
	pl, err := p.Plan()
	if err != nil {
		return nil, cmdline.UsageError(err)
	}
	return &Target{Pipeline: p, Plan: pl, Root: root, Dir: filepath.Join(root, p.Name())}, nil
}

func (t *Target) notef(format string, args ...any) {
	if t.Notify != nil {
		t.Notify(t.Plan.Speller().Sprintf(format, args...))
	}
}

// bounded returns the options of a store within the memory limit.
func (t *Target) bounded(o pebblestate.Options) pebblestate.Options {
	limit := t.MemoryLimit
	if t.Plan != nil && t.Plan.Memory != 0 {
		limit = t.Plan.Memory
	}
	return exec.NewBudget(limit, 0, 0).BoundStore(o)
}

// open opens a store of the pipeline for writing.
func (t *Target) open(ctx context.Context, dir string) (*pebblestate.DB, error) {
	return pebblestate.Open(ctx, t.bounded(pebblestate.Options{Dir: dir, Pipeline: t.Plan.Name}))
}

// Lock keeps other processes from opening the data directory until unlock is called. It does nothing if the directory
// does not exist.
func (t *Target) Lock(ctx context.Context) (unlock func() error, err error) {
	if _, err := os.Stat(t.Dir); err != nil {
		return func() error { return nil }, nil
	}
	lock, err := pebblestate.LockDir(ctx, t.Dir)
	if err != nil {
		return nil, err
	}
	return lock.Close, nil
}

// sources returns the source with the given ID, or all sources if id is empty.
func (t *Target) sources(id string) ([]*plan.Source, error) {
	all := slices.DeleteFunc(slices.Clone(t.Plan.Sources), func(s *plan.Source) bool { return id != "" && s.ID != id })
	if len(all) == 0 {
		return nil, cmdline.UsageErrorf("%s: the pipeline has no such source", cmdline.Source.Set(id))
	}
	return all, nil
}

// quiet is the environment for connectors that an operation opens briefly.
func quiet() plan.Env { return plan.Env{Logger: hclog.NewNullLogger()} }

// FindDir returns data if it is a data directory, or else the only data directory in it.
func FindDir(data string) (string, error) {
	if pebblestate.Present(data) {
		return data, nil
	}
	entries, err := os.ReadDir(data)
	if err != nil {
		return "", cmdline.UsageErrorf("--data: %w", err)
	}
	var found []string
	for _, e := range entries {
		// Pipeline names contain no dot, so a directory with one is a copy that was moved aside.
		if dir := filepath.Join(data, e.Name()); e.IsDir() && !strings.ContainsRune(e.Name(), '.') && pebblestate.Present(dir) {
			found = append(found, dir)
		}
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return "", cmdline.UsageErrorf("--data %s: no pipeline's data is in it", data)
	}
	return "", cmdline.UsageErrorf("--data %s: several pipelines' data are in it; name one of %v", data, found)
}
