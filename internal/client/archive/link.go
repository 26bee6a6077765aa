package archive

import (
	"context"

	"github.com/tridentd/tridentd/batch"
)

// Source is an emitter whose partitions can disappear. Only the goroutine that plans batches calls it.
//
// If a partition returns, the emitter offers it again through Open or Discovered, at its saved offset, and reads it only
// after Admit. That applies whether its position is current or archived.
type Source interface {
	// Due reports whether enough partitions have disappeared to archive them. It is called for every batch.
	Due() bool
	// Gone returns the partitions to archive, and resets Due. None of them is admitted.
	Gone() []batch.Partition
	// IsFinished reports whether a partition that is not listed has disappeared after all its known records committed.
	IsFinished(batch.Position) bool
	// Lost returns those positions of unlisted partitions that have certainly disappeared with unread records. The error
	// refuses the start, and is nil if there are none or the source accepts such losses.
	Lost(unlisted []batch.Position) ([]batch.Position, error)
	// Tags returns Entry.Tags for a position.
	Tags(batch.Position) []string
	// Forget lets the emitter drop partitions from its memory, because their positions have been archived.
	Forget([]batch.Partition)
}

// Unread is a partition of a source that had bytes at an offset, which had not committed.
type Unread struct {
	Topic  string `json:"topic"`
	Number int32  `json:"partition"`
	Offset int64  `json:"offset"`
}

// Link connects an emitter to the archive of its store. Its fields are nil if there is none, as in a replay.
type Link struct {
	// Reader returns the archive. The result must not be kept, because the store can be reopened.
	Reader func() Reader
	// Attach is called by the Open of an emitter that uses the archive. It is nil in a survey, which only reads.
	Attach func(Source)
	// SaveUnread replaces the stored list of the source's unread partitions. It can be called at any time until the
	// emitter has been closed, also during a pause.
	SaveUnread func(context.Context, []Unread) error
	// Unread is that list when the emitter is opened.
	Unread []Unread
}

type linkKey struct{}

// NewContext returns the context for an emitter's Open, or for a survey.
func NewContext(ctx context.Context, l Link) context.Context {
	return context.WithValue(ctx, linkKey{}, l)
}

// FromContext returns the link of NewContext, or the zero Link.
func FromContext(ctx context.Context) Link {
	l, _ := ctx.Value(linkKey{}).(Link)
	return l
}
