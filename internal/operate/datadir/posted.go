package datadir

import (
	"context"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
)

// The store has the only copy of the records that clients have posted. So replacing it needs the user's decision if it has
// acknowledged records that its successor lacks.

// postedCounts is the result of inbox.CountPosted.
type postedCounts map[string]int64

func countPosted(ctx context.Context, db *pebblestate.DB) (counts postedCounts, err error) {
	err = withSnapshot(db, func(snap *pebblestate.Snapshot) (err error) {
		counts, err = inbox.CountPosted(ctx, snap)
		return err
	})
	return counts, err
}

// missingFrom returns how many of the records another store lacks.
func (c postedCounts) missingFrom(other postedCounts) (records int64) {
	for log, n := range c { // order: a sum
		records += max(n-other[log], 0)
	}
	return records
}

func discardError(records int64, remedy phrase.Phrase) error {
	cause := phrase.Errorf("this would discard the posted records that the store has acknowledged, of which there may be no other copy")
	if records > 0 {
		cause = phrase.Errorf("this would discard %s that clients have posted, of which there may be no other copy", phrase.Records(records))
	}
	return cmdline.UsageError(phrase.NewError(batch.Permanent, batch.CodeConfiguration, "", cause, remedy))
}

// checkStartOver refuses to move a store aside that has acknowledged posted records. A journal may have more of them than
// the local store, and one that cannot be read may have any.
func checkStartOver(ctx context.Context, t *Target) error {
	var counts postedCounts
	isKnown := t.Plan.Journal == nil
	if pebblestate.Present(t.Dir) {
		db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: t.Dir, ReadOnly: true, CacheBytes: offlineCache})
		if err == nil {
			counts, err = countPosted(ctx, db)
			_ = db.Close() // nothing was written
		}
		isKnown = isKnown && err == nil
	}
	records := counts.missingFrom(nil)
	if records == 0 && (isKnown || !t.Plan.TakesPosts()) {
		return nil
	}
	return discardError(records, phrase.Of("to start over without them, also pass %s", cmdline.DiscardPosted))
}

// HasPositions reports whether the data directory has a store that has begun to read a source. A refused start leaves one
// that has not.
func HasPositions(ctx context.Context, t *Target) bool {
	head, err := ReadHead(ctx, t)
	return err == nil && len(head.Positions) > 0
}

// checkPosted refuses the restored store in dir if it may lack posted records of the store that it replaces.
func (r *restore) checkPosted(ctx context.Context, dir string) error {
	if r.o.DiscardPosted {
		return nil
	}
	var old *pebblestate.DB
	if r.swap.Held() != nil { // a corrupt store must not prevent a restore
		old, _ = pebblestate.Open(ctx, pebblestate.Options{Dir: r.Dir, ReadOnly: true, CacheBytes: offlineCache, Lock: r.swap.Held()})
	}
	var had postedCounts
	if old != nil {
		defer old.Close() //nolint:errcheck // nothing was written
		had, _ = countPosted(ctx, old)
	}
	mayDiscard := discardError(0, phrase.Of("to accept the loss of any that the restored store lacks, pass %s", cmdline.RestoreWithoutPosted))
	isUnknown := r.Plan.Journal != nil || had == nil && r.swap.Held() != nil
	if isUnknown && r.Plan.TakesPosts() {
		return mayDiscard
	}
	if len(had) == 0 {
		return nil
	}
	// The counts of two histories say nothing about their records.
	if isSameHistory, _ := replay.InHistory(ctx, old, &r.from); !isSameHistory && r.from.Txid > 0 {
		return mayDiscard
	}
	restored, err := r.open(ctx, dir)
	if err != nil {
		return err
	}
	defer restored.Close() //nolint:errcheck // nothing was written
	has, err := countPosted(ctx, restored)
	lost := had.missingFrom(has)
	if err != nil || lost == 0 {
		return err
	}
	_, last := old.Ledger()
	return discardError(lost, phrase.Of("to keep them, restore with %s; to accept the loss, pass %s",
		cmdline.ToTxid.Set(last), cmdline.RestoreWithoutPosted))
}
