// Package admin gives a program that embeds the engine the operator's tools: migrations, savepoints, verification and
// recovery as functions, and the HTTP API and web console as an [net/http.Handler].
//
//	h, err := engine.Start(ctx, p, engine.Options{DataDir: dir})
//	if batch.CodeOf(err) == batch.CodePlanChanged {
//		_, err = admin.Migrate(ctx, admin.Target{Pipeline: p, DataDir: dir}, admin.MigrateOptions{RebuildAll: true})
//		...
//	}
//
// Each function does what the corresponding command does (docs/reference/commands.md), and never prompts. The other
// commands are available through cli.Execute.
package admin

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/operate/datadir"
)

// Target identifies a pipeline and its data. Only Pipeline is required.
type Target struct {
	Pipeline *engine.Pipeline
	// DataDir is the value of engine.Options.DataDir, with the same default. It is ignored if Running is set.
	DataDir string
	// Running is the pipeline's run in this process, if there is one. While it runs, [Verify], [CreateSavepoint] and a
	// dry run of [Migrate] work on a checkpoint of its store, [DeleteKeys] works in the run, and the other functions
	// that change the store fail.
	Running *engine.Handle
	// MemoryLimit bounds the memory of replays, in bytes. The default is that of engine.Options.MemoryLimit.
	MemoryLimit int64
	// Timeout bounds the requests to sources and sinks. Default: 10 s.
	Timeout time.Duration
	// Logger receives warnings and intermediate steps. Default: none.
	Logger hclog.Logger
}

func (t *Target) timeout() time.Duration { return cmp.Or(t.Timeout, datadir.DefaultTimeout) }

func (t *Target) resolve() (*datadir.Target, error) {
	if t.Pipeline == nil {
		return nil, cmdline.UsageErrorf("Target.Pipeline is nil")
	}
	target, err := datadir.NewTarget(t.Pipeline, cmdline.DataDir(t.DataDir))
	if err != nil {
		return nil, err
	}
	if h := t.Running; h != nil {
		if name := filepath.Base(h.Dir()); name != t.Pipeline.Name() {
			return nil, cmdline.UsageErrorf("Target.Running runs pipeline %s, not %s", name, t.Pipeline.Name())
		}
		target.Root, target.Dir = filepath.Dir(h.Dir()), h.Dir()
		select {
		case <-h.Done():
		default:
			target.Live = h
		}
	}
	target.Plan.Caller = cmdline.Program
	target.MemoryLimit = t.MemoryLimit
	if t.Logger != nil {
		target.Notify = func(text string) { t.Logger.Info(text, "pipeline", t.Pipeline.Name()) }
	}
	return target, nil
}

// access says what an operation does with the store.
type access int

const (
	reads    access = iota // the current store, or a checkpoint of the running one
	changes                // the store of a stopped pipeline, and its journal
	restores               // like changes, but the store is replaced
	local                  // the data directory as it is, without the journal
)

// do runs one operation.
func (t *Target) do(ctx context.Context, a access, f func(*datadir.Target) error) error {
	target, err := t.resolve()
	switch {
	case err != nil:
		return adapt(err)
	case a == reads:
		err = target.Reading(ctx, func() error { return f(target) })
	case target.Live != nil:
		err = batch.NewError(batch.Permanent, batch.CodeStoreInUse, "", errors.New("the pipeline is running"),
			"call Handle.Drain and Handle.Wait first")
	case a == changes:
		err = target.Changing(ctx, func() error { return f(target) })
	case a == restores:
		err = target.Restoring(ctx, func() error { return f(target) })
	default:
		err = f(target)
	}
	return adapt(target.Plan.Speller().Error(err))
}

// adapt words an error for Go callers. A usage error without a code gets batch.CodeConfiguration.
func adapt(err error) error {
	if _, coded := errors.AsType[*batch.Error](err); !coded && cmdline.IsUsageError(err) {
		err = batch.NewError(batch.Permanent, batch.CodeConfiguration, "", err, "")
	}
	return phrase.Speller{Caller: cmdline.Program}.Error(err)
}
