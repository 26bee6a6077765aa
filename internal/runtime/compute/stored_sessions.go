package compute

import (
	"context"
	"sync"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/pebblestate"
)

// StoredSessions compares the sessions in a store with those that their readers have. It is safe for concurrent use.
type StoredSessions struct {
	ctx      context.Context
	snapshot func() (*pebblestate.Snapshot, error)
	answers  sync.Map // by the arguments of HasAllOf
}

// NewStoredSessions returns a StoredSessions that can be used as long as ctx lasts.
func NewStoredSessions(ctx context.Context, snapshot func() (*pebblestate.Snapshot, error)) *StoredSessions {
	return &StoredSessions{ctx: ctx, snapshot: snapshot}
}

// HasAllOf reports whether a state of sessions is known to have each session that a reader still has. copied names the
// copy of that reader's input. If the store cannot be read, nothing is known.
func (s *StoredSessions) HasAllOf(sessions, copied string) bool {
	compare := sync.OnceValue(func() bool { return s.compare(sessions, copied) })
	answer, _ := s.answers.LoadOrStore([2]string{sessions, copied}, compare)
	return answer.(func() bool)()
}

func (s *StoredSessions) compare(sessions, copied string) bool {
	snap, err := s.snapshot()
	if err != nil {
		return false
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for row, err := range snap.Scan(s.ctx, copied, nil, nil) {
		if err != nil {
			return false
		}
		tracked, _, err := value.DecodeKey(row.Key)
		if err != nil {
			return false
		}
		identity := enc.NewReader(tracked.Bytes())
		identity.Uvarint() // the number of the producer
		key := keyedwindow.SessionKeyOf(identity.Rest())
		if _, exists, err := snap.Get(s.ctx, sessions, key); err != nil || !exists {
			return false
		}
	}
	return true
}
