package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/savepoint"
)

// neverSaved returns nil if the location of scheduled savepoints has none of the pipeline. After the loss of a Kafka
// cluster that held the journal, the consumer group and the sinks, only those show that the pipeline has run.
func (g guard) neverSaved(ctx context.Context) error {
	if g.savepoints == "" {
		return nil
	}
	where := bucket.Redacted(g.savepoints)
	all, err := listSavepoints(ctx, g.savepoints, g.pipeline)
	for _, info := range slices.Backward(all) {
		if info.Txid > 0 {
			return g.missingSaved(where, &info)
		}
	}
	if err == nil || errors.Is(err, syscall.ENOTDIR) { // a file holds no savepoints, and the saver reports it
		return nil
	}
	return g.unlisted(where, err)
}

// listSavepoints returns the readable savepoints in a location, oldest first, and the errors of the others.
func listSavepoints(ctx context.Context, where, pipeline string) ([]savepoint.Info, error) {
	place, err := savepoint.Open(ctx, where, pipeline)
	if err != nil {
		return nil, err
	}
	defer place.Close() //nolint:errcheck // it was only read
	return place.List(ctx)
}

// missingSaved returns the error for an empty store of a pipeline that has a savepoint.
func (g guard) missingSaved(where string, newest *savepoint.Info) error {
	restore := cmdline.RestoreNamed(newest.Name).With(cmdline.Replace)
	e := phrase.NewError(batch.Permanent, batch.CodeStoreMissing, "start",
		fmt.Errorf("the data directory %s is empty, but savepoint %s in %s shows that the pipeline has reached txid %d",
			g.dir, newest.Name, where, newest.Txid),
		phrase.Of("pass the directory that holds the pipeline's data with %s; if that is lost, stop all processes of "+
			"the pipeline and %s; to recompute from what the sources still hold, %s",
			cmdline.Data, restore.Run(), cmdline.Run.With(cmdline.Fresh).Run()))
	e.Pipeline = g.pipeline
	return e
}

// unlisted explains why a start needs to list the savepoints. It keeps the kind and the code of err.
func (g guard) unlisted(where string, err error) error {
	e := batch.Error{Kind: batch.KindOf(err), Code: batch.CodeOf(err), Err: err}
	if coded, ok := errors.AsType[*batch.Error](err); ok {
		e = *coded
	}
	e.Op = "start"
	e.Pipeline = g.pipeline
	e.Err = fmt.Errorf("the data directory %s is empty, and whether the pipeline has run before can't be determined "+
		"from the savepoints in %s: %w", g.dir, where, e.Err)
	return phrase.AdviseAlso(&e,
		phrase.Of("if the pipeline has never run or should start over, pass %s to skip this check", cmdline.Fresh))
}
