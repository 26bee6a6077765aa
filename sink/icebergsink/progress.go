package icebergsink

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/sink"
)

// The starts of the names of each sink's table properties.
const (
	progressPrefix = "tridentd.progress."
	columnsPrefix  = "tridentd.columns."
)

func (c *Config) property(prefix string) string {
	return prefix + url.PathEscape(c.Pipeline) + "/" + url.PathEscape(c.Sink)
}

// progress is the value of the sink's table property. The summary of each of its snapshots has a copy.
type progress struct {
	Txid  batch.Txid  `json:"txid"`
	Epoch batch.Epoch `json:"epoch"`
	Chain uint64      `json:"chain,string"`
	// Snapshot and Sequence identify the snapshot that was committed with it. A rollback does not change properties.
	Snapshot int64 `json:"snapshot,string"`
	Sequence int64 `json:"sequence"`
	// Key has the field IDs of the sink's key. If there is one, Rows is the number of rows in the table.
	Key  []int `json:"key,omitempty"`
	Rows int64 `json:"rows,omitempty"`
}

func (p *progress) public() sink.Progress {
	return sink.Progress{Txid: p.Txid, Epoch: p.Epoch, Chain: p.Chain}
}

func (p *progress) text() string {
	b, _ := json.Marshal(p) // it has only numbers
	return string(b)
}

// parseProgress reads the value of a property. An empty one means no progress.
func (s *Sink) parseProgress(property, text string) (p progress, _ error) {
	if text == "" {
		return p, nil
	}
	if err := json.Unmarshal([]byte(text), &p); err != nil {
		return p, s.table.Refusal("restore the property from the summary of the sink's last snapshot",
			"has a corrupt property %s: %w", property, err)
	}
	return p, nil
}

// tableState says how far the rows of the loaded table have come.
type tableState struct {
	progress
	// lastSnapshot is the last one that the sink has committed. If it has committed A and then B, and the table was rolled
	// back to A, then lastSnapshot is B, and Snapshot is A.
	lastSnapshot int64
	// mismatch says why the progress is not the one in the table's property, or is empty. It completes a sentence that
	// begins with the table's name, such as "has been rolled back or replaced".
	mismatch string
	// isUntrusted says that the key or the number of rows differs from the stored one, so that no progress applies.
	isUntrusted bool
	hasOtherKey bool
}

// state reads the progress, and checks that it applies to the table's current snapshot and key.
func (s *Sink) state() (at tableState, err error) {
	metadata := s.table.Metadata()
	if at.progress, err = s.parseProgress(s.property, metadata.Properties()[s.property]); err != nil {
		return at, err
	}
	at.lastSnapshot = at.Snapshot
	if at.Snapshot != 0 && isRolledBack(metadata, at.Snapshot, at.Sequence) {
		earlier, err := s.parseProgress(s.property, lastInSummaries(metadata, s.property))
		if err != nil {
			return at, err
		}
		at.fallBack(earlier, "has been rolled back or replaced")
	}
	if at.Txid > 0 && !slices.Equal(at.Key, s.table.ColumnIDs(s.cfg.Key)) {
		at.distrust("was written with another key")
		at.hasOtherKey = true
	}
	return at, nil
}

func (at *tableState) fallBack(to progress, mismatch string) {
	to.Epoch = at.Epoch
	at.progress = to
	at.mismatch = mismatch
}

func (at *tableState) distrust(mismatch string) {
	at.fallBack(progress{}, mismatch)
	at.isUntrusted = true
}

// countedState is like state, but also compares the number of rows if the sink has a key. That finds changes by
// other writers, and a rollback that expiry has hidden.
func (s *Sink) countedState(ctx context.Context) (tableState, error) {
	at, err := s.state()
	if err != nil || !s.upserts() {
		return at, err
	}
	rows, err := s.table.CountRows(ctx)
	if err == nil && at.Txid > 0 && rows != at.Rows {
		at.distrust(fmt.Sprintf("has %d rows, but the sink has left %d in it", rows, at.Rows))
	}
	at.Rows = rows
	return at, err
}

// confirm checks that the loaded table is where the sink expects it.
func (s *Sink) confirm(ctx context.Context) error {
	at, err := s.countedState(ctx)
	switch {
	case err != nil:
		return err
	case at.Epoch > s.epoch:
		return sink.Deposed(s.table.String(), at.Epoch, s.epoch)
	case at.Txid == s.progress.Txid && at.Chain == s.progress.Chain:
		s.progress = at.progress
		return nil
	case at.mismatch != "":
		return s.behind(at)
	}
	// This error is transient on purpose. The engine then claims the table again, and compares the progress with its store.
	return fmt.Errorf("the %s holds txid %d instead of %d", s.table, at.Txid, s.progress.Txid)
}

// behind returns the error for a table with a mismatch.
func (s *Sink) behind(at tableState) error {
	if at.hasOtherKey { // a reset would be refused, because the sink has been edited
		return batch.NewError(batch.Permanent, batch.CodeSinkBehind, operation, fmt.Errorf("the %s %s", s.table, at.mismatch),
			"give the sink a new name and a new table, or restore its key")
	}
	return s.behindUnless("undo that", at.mismatch)
}

// behindUnless returns the error for a table that has lost rows. undo tells the user how to get them back.
func (s *Sink) behindUnless(undo, mismatch string) error {
	return phrase.NewError(batch.Permanent, batch.CodeSinkBehind, operation, fmt.Errorf("the %s %s", s.table, mismatch),
		phrase.Of("%s, or %s, which fills a sink that upserts, and shows what any other would miss",
			undo, cmdline.ResetSink(s.cfg.Sink).Run()))
}

func parentOf(m table.Metadata, s *table.Snapshot) *table.Snapshot {
	if s.ParentSnapshotID == nil {
		return nil
	}
	return m.SnapshotByID(*s.ParentSnapshotID)
}

// isRolledBack reports whether the main branch is known not to descend from a snapshot. Ancestry that expiry has cut is
// no rollback.
func isRolledBack(m table.Metadata, snapshot, sequence int64) bool {
	var oldest *table.Snapshot
	for s := m.CurrentSnapshot(); s != nil; s = parentOf(m, s) {
		if s.SequenceNumber <= sequence {
			return s.SnapshotID != snapshot
		}
		oldest = s
	}
	// All that is left of the branch is newer than the snapshot.
	switch {
	case oldest == nil: // the branch has been removed
		return true
	case oldest.ParentSnapshotID == nil: // the table was replaced, or an expiry has also removed the link
		return m.SnapshotByID(snapshot) != nil
	case *oldest.ParentSnapshotID == snapshot: // the branch continues from the snapshot, which has expired
		return false
	case oldest.SequenceNumber == sequence+1: // the very next commit had another parent
		return true
	}
	for s := m.SnapshotByID(snapshot); s != nil; s = parentOf(m, s) {
		if s.ParentSnapshotID != nil && *s.ParentSnapshotID == *oldest.ParentSnapshotID { // the histories fork there
			return true
		}
	}
	return false
}

// lastInSummaries returns a property of the newest snapshot on the main branch that has it.
func lastInSummaries(m table.Metadata, property string) string {
	for s := m.CurrentSnapshot(); s != nil; s = parentOf(m, s) {
		if s.Summary != nil && s.Summary.Properties[property] != "" {
			return s.Summary.Properties[property]
		}
	}
	return ""
}

// checkOtherSinks refuses to share the table with another sink, unless both append.
func (s *Sink) checkOtherSinks() error {
	properties := s.table.Metadata().Properties()
	for _, name := range slices.Sorted(maps.Keys(properties)) {
		if name == s.property || !strings.HasPrefix(name, progressPrefix) {
			continue
		}
		other, err := s.parseProgress(name, properties[name])
		if err != nil {
			return err
		}
		if s.upserts() || len(other.Key) > 0 {
			return s.table.Refusal("give each sink its own table; if the other one no longer exists, remove that property",
				"has another sink's property %s, but only sinks without a key can share a table", name)
		}
	}
	return nil
}
