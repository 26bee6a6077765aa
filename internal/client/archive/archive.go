// Package archive keeps the positions of partitions that no longer exist, such as deleted files, on disk only. A source
// may have had millions of them, and must still recognize one that returns.
//
// A position is either current or archived. txstate.Store.Load returns only the current ones. Moving a position between
// the two changes no result, so it takes no txid and the ledger does not record it.
//
// For each source, three positions always stay current: the one with the latest event time, the one that moved last,
// and the one that joined first. Code that needs only these extremes can therefore ignore the archive.
package archive

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/txstate"
)

// Entry is a position to archive.
type Entry struct {
	txstate.SavedPosition
	// Tags are the keys under which an Index finds the partition. Only the source knows their meaning.
	Tags []string
}

// Reader looks up archived positions. It is safe for concurrent use. An archived position is out of date while the
// partition has a current one, so the caller must check for that first.
type Reader interface {
	// Archived returns the position of a partition.
	Archived(ctx context.Context, p batch.Partition) (_ txstate.SavedPosition, found bool, _ error)
	// LastArchived returns the position of a topic's partition with the highest number.
	LastArchived(ctx context.Context, source, topic string) (_ txstate.SavedPosition, found bool, _ error)
	// NextArchived returns the first position of a source whose topic is not below from.
	NextArchived(ctx context.Context, source, from string) (_ txstate.SavedPosition, found bool, _ error)
	// OpenIndex returns the tags of a source. The caller closes it.
	OpenIndex(ctx context.Context, source string) (Index, error)
}

// Index is a snapshot of the tags of one source. After an error it finds nothing, and Close returns the error.
type Index interface {
	// Next returns the lowest tag that is not below from.
	Next(from string) (tag string, found bool)
	// Tagged returns the partitions that have a tag.
	Tagged(tag string) []batch.Partition
	Close() error
}

// Store is a txstate.Store with an archive. Its writes are atomic and synced.
type Store interface {
	Reader
	// Archive replaces current positions by archived ones.
	Archive(ctx context.Context, entries []Entry) error
	// SetCurrent writes current positions, whether their partitions are archived, current or new.
	SetCurrent(ctx context.Context, positions []txstate.SavedPosition) error
	// HasArchive reports whether a position of the source has ever been archived.
	HasArchive(ctx context.Context, source string) (bool, error)
	// AllArchived returns the archived positions of all sources.
	AllArchived(ctx context.Context) ([]txstate.SavedPosition, error)
}

// Lookup returns the archived position of a partition that has no current one.
func Lookup(ctx context.Context, s txstate.Store, p batch.Partition) (_ txstate.SavedPosition, found bool, _ error) {
	if a, ok := s.(Store); ok {
		return a.Archived(ctx, p)
	}
	return txstate.SavedPosition{}, false, nil
}

// LoadAll is s.Load with the archived positions among the current ones. Its cost grows with the archive.
func LoadAll(ctx context.Context, s txstate.Store) (txstate.Snapshot, error) {
	snap, err := s.Load(ctx)
	a, ok := s.(Store)
	if err != nil || !ok {
		return snap, err
	}
	archived, err := a.AllArchived(ctx)
	if err != nil || len(archived) == 0 {
		return snap, err
	}
	all := slices.Concat(snap.Positions, archived)
	sorting.Stable(all, func(a, b txstate.SavedPosition) int { return a.Compare(b.Partition) })
	snap.Positions = slices.CompactFunc(all, func(a, b txstate.SavedPosition) bool { return a.Partition == b.Partition })
	return snap, nil
}
