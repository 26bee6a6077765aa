package migrate

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// archivingStore is a store that notes whether its whole archive has been loaded.
type archivingStore struct {
	txstate.Store
	archiveMethods
	loaded bool
}

type archiveMethods = archive.Store

func (s *archivingStore) AllArchived(ctx context.Context) ([]txstate.SavedPosition, error) {
	s.loaded = true
	return s.archiveMethods.AllArchived(ctx)
}

// storeWithTimes returns a store with a position for each event time. Only the first is current.
func storeWithTimes(t *testing.T, source string, times []int64) (*pebblestate.DB, []txstate.SavedPosition) {
	options := pebblestate.Options{Dir: t.TempDir(), Pipeline: "p", CreateIfMissing: true, Shards: 1, MinFreeBytes: -1}
	db, err := pebblestate.Open(t.Context(), options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	var entries []archive.Entry
	for i, at := range times {
		p := txstate.AdmittedAt(batch.Position{Partition: batch.Partition{Source: source, Topic: fmt.Sprint("file-", i)}})
		p.EventTime = at
		entries = append(entries, archive.Entry{SavedPosition: p})
	}
	current := []txstate.SavedPosition{entries[0].SavedPosition}
	store := db.Store().(archive.Store)
	if err := store.Archive(t.Context(), entries); err != nil {
		t.Fatal(err)
	}
	if err := store.SetCurrent(t.Context(), current); err != nil {
		t.Fatal(err)
	}
	return db, current
}

func TestFillLeavesUnchangedPositionsInTheArchive(t *testing.T) {
	const none = txstate.NoTime
	for name, c := range map[string]struct {
		was, is            []int64
		isRetimed, hasMark bool
		loads              bool
		want               []string
	}{
		"no event time": {was: []int64{none, none}, is: []int64{none, none}},
		"a watermark":   {was: []int64{3, 2}, is: []int64{9, 8}, hasMark: true},
		"the same":      {was: []int64{3, 2}, is: []int64{3, 2}, loads: true},
		"a new time":    {was: []int64{none, none}, is: []int64{1, 2}, loads: true, want: []string{"file-0 1", "file-1 2"}},
		"a removed time": {
			was: []int64{3, none}, is: []int64{none, none}, isRetimed: true, hasMark: true, loads: true,
			want: []string{fmt.Sprint("file-0 ", int64(none))},
		},
		"another is the latest": {
			was: []int64{9, 2, 5}, is: []int64{1, 2, 5}, isRetimed: true, hasMark: true, loads: true,
			want: []string{"file-0 1", "file-2 5"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			db, current := storeWithTimes(t, "old", c.was)
			m := Edits{Sources: map[string]string{"old": "new"}}
			m.Replayed, _ = storeWithTimes(t, "new", c.is)
			if c.isRetimed {
				m.Retimed = []string{"new"}
			}
			var e txstate.Entry
			if c.hasMark {
				e.Watermarks = []txstate.Watermark{{Source: "new", Time: 1}}
			}
			store := &archivingStore{Store: db.Store(), archiveMethods: db.Store().(archive.Store)}
			positions, err := m.retime(t.Context(), &e, store, current)
			var got []string
			for _, p := range positions {
				got = append(got, fmt.Sprint(p.Topic, " ", p.EventTime))
			}
			if err != nil || !slices.Equal(got, c.want) || store.loaded != c.loads {
				t.Errorf("writes %q, %v, and loads the archive: %t; want %q, %t", got, err, store.loaded, c.want, c.loads)
			}
		})
	}
}
