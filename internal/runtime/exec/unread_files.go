package exec

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/txstate"
)

// unreadMark is the number of the marker whose Identity has the archive.Unread files of a source, as JSON. Unlike the other
// markers, it is overwritten.
const unreadMark = firstLostMark - 1

// savedUnread returns the content of that marker.
func savedUnread(source string, saved []txstate.SavedPosition) (files []archive.Unread, _ error) {
	mark := batch.Partition{Source: source, Number: unreadMark}
	i := slices.IndexFunc(saved, func(at txstate.SavedPosition) bool { return at.Partition == mark })
	if i < 0 {
		return nil, nil
	}
	if err := json.Unmarshal([]byte(saved[i].Identity), &files); err != nil {
		return nil, batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "open",
			fmt.Errorf("the list of the unread files of source %s: %w", source, err), "restore a savepoint")
	}
	return files, nil
}

// saveUnread overwrites that marker.
func (e *env) saveUnread(ctx context.Context, source string, files []archive.Unread) error {
	encoded, err := json.Marshal(files)
	if err != nil {
		return err
	}
	mark := batch.Position{Partition: batch.Partition{Source: source, Number: unreadMark}, LeaderEpoch: batch.NoEpoch}
	mark.Identity = string(encoded)
	return e.archive().SetCurrent(ctx, []txstate.SavedPosition{txstate.AdmittedAt(mark)})
}
