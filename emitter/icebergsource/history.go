package icebergsource

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// This file turns the snapshots of a table into spans.

// firstSpan returns the span with which a new source begins.
func (t *lakeTable) firstSpan(ctx context.Context) (span, error) {
	loaded, err := t.load(ctx)
	if err != nil {
		return span{}, err
	}
	schema, err := json.Marshal(loaded.Schema())
	if err != nil {
		return span{}, err
	}
	empty := span{Table: loaded.Metadata().TableUUID().String(), FirstSchema: string(schema)}
	if loaded.CurrentSnapshot() == nil {
		return empty, nil
	}
	return t.spanAfter(ctx, empty, loaded.CurrentSnapshot())
}

// checkColumns checks the declared columns against the metadata from which firstSpan has made a span.
func (t *lakeTable) checkColumns(first span) error {
	_, _, err := t.chooseColumns(t.latest.Load().Metadata(), first, nil)
	return err
}

// snapshotsAfter loads the table, and returns the snapshots that follow a span, oldest first.
func (t *lakeTable) snapshotsAfter(ctx context.Context, last span) (later []*table.Snapshot, _ error) {
	loaded, err := t.load(ctx)
	if err != nil {
		return nil, err
	}
	head := loaded.CurrentSnapshot()
	switch {
	case loaded.Metadata().TableUUID().String() != last.Table:
		return nil, t.diverged(batch.CodeTopicChanged, "has been dropped and created again")
	case last.Snapshot == 0 && head != nil:
		return []*table.Snapshot{head}, nil
	case last.Snapshot == 0:
		return nil, nil
	}
	for s := head; s != nil; s = loaded.SnapshotByID(*s.ParentSnapshotID) {
		if s.SnapshotID == last.Snapshot {
			return later, nil
		}
		later = slices.Insert(later, 0, s)
		if s.ParentSnapshotID == nil {
			break
		}
		if *s.ParentSnapshotID == last.Snapshot { // which may have expired
			return later, nil
		}
	}
	// Some writers also remove the ID of an expired parent. Sequence numbers then show whether a snapshot is missing.
	if len(later) > 0 {
		switch oldest := later[0]; {
		case oldest.SequenceNumber > last.Sequence+1:
			return nil, t.diverged(batch.CodeOutOfRange, "has lost snapshots to an expiry before they were read")
		case oldest.SequenceNumber <= last.Sequence || oldest.ParentSnapshotID != nil || loaded.SnapshotByID(last.Snapshot) != nil:
		case hasEarlierRows(oldest), last.IsFullScan && last.Rows == 0: // otherwise CREATE OR REPLACE has begun a new history
			return later, nil
		}
	}
	return nil, t.diverged(batch.CodeTopicChanged, fmt.Sprintf("has been rolled back or replaced, and no longer descends from the snapshot %d", last.Snapshot))
}

// hasEarlierRows reports whether a snapshot's summary shows that the table had rows before it.
func hasEarlierRows(s *table.Snapshot) bool {
	if s.Summary == nil {
		return false
	}
	count := func(name string) int64 { return s.Summary.Properties.GetInt64(name, 0) }
	return count("total-records")-count("added-records")+count("deleted-records") > 0
}

func (t *lakeTable) diverged(code batch.Code, what string) error {
	return phrase.NewError(batch.Permanent, code, operation, fmt.Errorf("the table %s %s", t.cfg.Table, what),
		phrase.Of("to keep the results and read no further, %s; to read the table as it is now, %s", phrase.Set(followOff), cmdline.StartOver))
}

var (
	followOff     = phrase.Option("follow", "false").Where("under iceberg").InGo("icebergsource.Source.Follow(false)")
	ignoreChanges = phrase.Option("ignore_changes", "true").Where("under iceberg").InGo("icebergsource.Source.IgnoreChanges")
)

// spanAfter returns the span of the snapshot that follows a span.
func (t *lakeTable) spanAfter(ctx context.Context, last span, next *table.Snapshot) (span, error) {
	s := last
	s.Snapshot = next.SnapshotID
	s.Sequence = next.SequenceNumber
	s.IsFullScan = last.Snapshot == 0
	s.Rows = 0
	s.Start = last.End
	s.End = s.Start + 1
	snap, err := t.snapshotOf(ctx, s)
	if err != nil {
		return s, err
	}
	if !s.IsFullScan {
		if hasNewRows, err := snap.hasNewRows(ctx); !hasNewRows {
			return s, err
		}
	}
	files, err := snap.files(ctx, s.IsFullScan)
	s.Rows = rowsOf(files)
	s.End = s.Start + max(s.Rows, 1)
	return s, err
}

// hasNewRows reports whether the files that a snapshot has added hold new rows. It fails for one that changes rows, unless
// the source ignores that. Writers also call a snapshot an overwrite if it happens to remove nothing.
func (s *snapshot) hasNewRows(ctx context.Context) (bool, error) {
	var summary table.Summary
	if s.Summary != nil {
		summary = *s.Summary
	}
	switch summary.Operation {
	case table.OpAppend:
		return true, nil
	case table.OpReplace:
		return false, nil
	case table.OpOverwrite, table.OpDelete: // the manifests decide
	}
	manifests, err := s.Manifests(s.storage)
	if err != nil {
		return false, s.classify(ctx, err)
	}
	removesRows := func(m iceberg.ManifestFile) bool {
		addsDeletes := m.ManifestContent() == iceberg.ManifestContentDeletes && m.HasAddedFiles()
		return m.SnapshotID() == s.SnapshotID && (addsDeletes || m.DeletedDataFiles() != 0)
	}
	if !slices.ContainsFunc(manifests, removesRows) && summary.Properties.GetInt64("deleted-data-files", 0) == 0 {
		return true, nil
	}
	if s.of.ignoresChanges {
		return false, nil
	}
	cause := fmt.Errorf("the snapshot %d of the table %s changes or deletes rows, and the source follows only appends",
		s.SnapshotID, s.of.cfg.Table)
	return false, phrase.NewError(batch.Permanent, batch.CodeFileChanged, operation, cause,
		phrase.Of("to pass over such snapshots, so that deleted rows still count and their new rows do not, %s; "+
			"to read the table as it is now, %s", phrase.Set(ignoreChanges), cmdline.StartOver))
}
