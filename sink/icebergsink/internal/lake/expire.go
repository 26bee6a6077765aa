package lake

import (
	"context"
	"errors"
	"maps"
	"path"
	"time"

	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
)

// expireProperty is "true" in a table that the sink has created.
const expireProperty = "tridentd.expire-snapshots"

// MayExpire reports whether the table's snapshots may be expired and its files deleted. asked says that the user has
// requested that.
func (t *Table) MayExpire(asked bool) bool {
	properties := t.current.Properties()
	return properties.GetBool(table.GCEnabledKey, true) && (asked || properties.GetBool(expireProperty, false))
}

// retention is how long the table keeps a snapshot.
func (t *Table) retention() time.Duration {
	const century = 100 * 365 * 24 * time.Hour // a larger value could overflow
	age := t.current.Properties().GetInt64(table.MaxSnapshotAgeMsKey, table.MaxSnapshotAgeMsDefault)
	return time.Duration(min(age, century.Milliseconds())) * time.Millisecond
}

// fileBudget is the number of files that a step of maintenance may read or delete after a commit. It grows with the
// commit, so that maintenance keeps up.
func (t *Table) fileBudget() int {
	budget := 256
	if head := t.current.CurrentSnapshot(); head != nil && head.Summary != nil {
		for _, kind := range []int{dataFiles, deleteFiles} {
			budget += 2 * head.Summary.Properties.GetInt(summaryNames[kind].added, 0)
		}
	}
	return budget
}

// Expiry removes the snapshots that a table's retention settings do not keep, and deletes unused files. Its zero value
// is ready for use.
type Expiry struct {
	lastExpiry time.Time
	lastSweep  time.Time // when the data files were last listed, to find orphans
	cleanup    *cleanup  // nil unless files remain to be examined or deleted
	hasFailed  bool      // the cleanup's last step has failed
}

// HasFilesLeft reports whether files remain to be examined or deleted.
func (e *Expiry) HasFilesLeft() bool { return e.cleanup != nil }

// Advance does a limited amount of the work that is due. Call it only if the last commit is known to have succeeded, so
// that no earlier change can be applied any more.
//
// confirm checks the loaded table. It must fail after a rollback, which an expiry could hide. It must also fail if a
// later run has claimed the table, because that run's uncommitted files look like orphans.
func (e *Expiry) Advance(ctx context.Context, t *Table, confirm func() error) (err error) {
	const perRetention = 8
	isDue := time.Since(e.lastExpiry) >= min(t.retention()/perRetention, time.Hour)
	if isDue && (e.cleanup == nil || e.hasFailed) {
		err = e.expire(ctx, t, confirm)
	}
	if e.cleanup == nil {
		return err
	}
	isDone, failure := e.cleanup.advance(t)
	e.hasFailed = failure != nil
	if isDone {
		e.cleanup = nil
	}
	return errors.Join(err, failure)
}

// expire removes snapshots, and plans the cleanup of their files.
func (e *Expiry) expire(ctx context.Context, t *Table, confirm func() error) error {
	if err := confirm(); err != nil {
		return err
	}
	e.cleanup = nil
	e.lastExpiry = time.Now()
	cutoff := e.lastExpiry.Add(-t.retention())
	dirs := []string{t.metadataDir()}
	if !e.lastSweep.After(cutoff) {
		dirs = append(dirs, t.dataDir())
	}
	found, listFailure := t.list(dirs, cutoff)
	if listFailure != nil && batch.KindOf(listFailure) != batch.Permanent { // credentials need not permit listings
		return listFailure
	}
	before := t.Metadata()
	for entry := range before.PreviousFiles() { // the commit may drop them from the log, and delete them
		name := path.Base(entry.MetadataFile)
		maps.DeleteFunc(found.versions, func(location string, _ time.Time) bool { return path.Base(location) == name })
	}
	commitFailure := t.expireSnapshots(ctx) // the next load shows whether it was applied
	if err := t.Load(ctx); err != nil {
		return err
	}
	if err := confirm(); err != nil {
		return err
	}
	if t.Metadata().TableUUID() != before.TableUUID() {
		return nil
	}
	if err := t.checkOtherCatalogs(ctx, found.versions, cutoff); err != nil {
		return err
	}
	if len(dirs) > 1 {
		e.lastSweep = e.lastExpiry
	}
	e.cleanup = t.newCleanup(before, found.oldFiles)
	return errors.Join(listFailure, commitFailure)
}

func (t *Table) expireSnapshots(ctx context.Context) error {
	tx := t.current.NewTransaction()
	if err := tx.ExpireSnapshots(table.WithPostCommit(false)); err != nil {
		return err
	}
	request, err := tx.TableCommit()
	if err != nil || len(request.Updates) == 0 {
		return err
	}
	return t.commit(ctx, request.Requirements, request.Updates)
}
