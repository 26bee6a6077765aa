package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// shownPositions bounds the list of partitions in an error message.
const shownPositions = 8

// guard compares the store with its mirrors before a term opens its sources. It does not trust an empty store while a
// mirror or a savepoint shows that the pipeline has run: the data directory was then lost, or is the wrong one.
type guard struct {
	mirrors  mirrors
	dir      string
	entries  func(ctx context.Context, from, to batch.Txid) iter.Seq2[txstate.Entry, error] // of the ledger
	pipeline string
	fresh    bool // the user has asked to start over
	log      hclog.Logger
	// mustKeepPosted says that the pipeline takes posted records, and that the user has not agreed to discard them.
	mustKeepPosted bool

	savepoints string // the location of scheduled savepoints; empty if they are not checked
}

// identified is the part of a pebblestate.DB that says which store it is and what it has committed.
type identified interface {
	Identity(ctx context.Context) (string, error)
	Store() txstate.Store
}

// check returns an error if the pipeline must not start from db.
func (g guard) check(ctx context.Context, db identified) error {
	snap, err := db.Store().Load(ctx)
	if err != nil {
		return err
	}
	empty := snap.Txid == 0 && len(snap.Positions) == 0 && len(snap.Recorded) == 0
	switch {
	case g.fresh && empty && g.mustKeepPosted && batch.CodeOf(g.neverRan(ctx)) == batch.CodeStoreMissing:
		return phrase.NewError(batch.Permanent, batch.CodeStoreMissing, "start",
			errors.New("the pipeline has run before, and a fresh start would discard the records that were posted to it"),
			phrase.Of("restore a savepoint, or bring the data directory back; to begin without those records, also pass %s",
				cmdline.DiscardPosted))
	case g.fresh && snap.Txid == 0:
		// The store need not be empty: an earlier fresh start may have ended before its first commit, and the mirrors
		// may still hold the run before that one.
		for _, m := range g.mirrors {
			m.Rewind()
		}
	case g.fresh:
		g.log.Warn("the data directory is not empty: the pipeline resumes from its committed offsets instead of starting over",
			"data", g.dir, "txid", uint64(snap.Txid))
	case empty:
		if err := g.neverRan(ctx); err != nil {
			return err
		}
	}
	for r := range only[txstate.Recorder](g.mirrors) {
		id, err := db.Identity(ctx)
		if err != nil {
			return err
		}
		if err := r.Reconcile(ctx, txstate.Standing{
			Store: id, Empty: empty, Txid: snap.Txid, Chain: snap.Chain, Epoch: snap.Epoch, Positions: snap.Positions,
			ChainAt: g.chainAt,
		}); err != nil {
			return err
		}
	}
	return nil
}

// chainAt returns the digest chain as of txid, if the ledger holds that entry.
func (g guard) chainAt(ctx context.Context, txid batch.Txid) (chain uint64, ok bool, err error) {
	for e, err := range g.entries(ctx, txid, txid) {
		return e.Chain, err == nil, err
	}
	return 0, false, nil
}

// neverRan returns nil if no mirror holds a txid of the pipeline, and no savepoint does.
func (g guard) neverRan(ctx context.Context) error {
	// A savepoint's error comes first, because its remedy names the savepoint. Savepoints that cannot be listed must
	// not hide a mirror's answer.
	saved := g.neverSaved(ctx)
	if batch.CodeOf(saved) == batch.CodeStoreMissing {
		return saved
	}
	return cmp.Or(g.neverMirrored(ctx), saved)
}

// neverMirrored returns nil if no mirror holds a txid of the pipeline.
func (g guard) neverMirrored(ctx context.Context) error {
	for _, m := range g.mirrors {
		carried, err := m.Carried(ctx)
		if err != nil {
			return g.unreadable(m.Name(), err)
		}
		if err := g.missing(m.Name(), carried); err != nil {
			return err
		}
	}
	return nil
}

// unreadable explains why a missing permission to read a mirror stops the start: the permission may have been revoked
// after the pipeline wrote there. It returns other errors unchanged.
func (g guard) unreadable(mirror string, err error) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Code != batch.CodeUnauthorized {
		return err
	}
	c := *e
	c.Op, c.Pipeline = "start", g.pipeline
	c.Err = fmt.Errorf("the data directory %s is empty, and whether the pipeline has run before can't be determined from %s: %w",
		g.dir, mirror, e.Err)
	return phrase.AdviseAlso(&c, phrase.Of("or, if it has never run or should start over, pass %s to skip this check",
		cmdline.Fresh))
}

// missing returns the error for an empty store whose mirror holds the given positions; nil if none has a txid.
func (g guard) missing(mirror string, carried []txstate.Carried) error {
	var txid batch.Txid
	for _, c := range carried {
		txid = max(txid, c.Txid)
	}
	if txid == 0 {
		return nil
	}
	carried = slices.DeleteFunc(carried, func(c txstate.Carried) bool {
		return c.Txid == 0 || c.Partition == batch.Partition{}
	})
	var at []string
	for i, c := range carried {
		switch {
		case i < shownPositions:
			at = append(at, fmt.Sprintf("%s-%d at %d", c.Topic, c.Number, c.Next))
		case i == shownPositions:
			at = append(at, fmt.Sprintf("%d more partitions", len(carried)-i))
		}
	}
	e := phrase.NewError(batch.Permanent, batch.CodeStoreMissing, "start",
		fmt.Errorf("the data directory %s is empty (txid 0, no positions), "+
			"but %s says that the pipeline has reached txid %d (%s)",
			g.dir, mirror, txid, cmp.Or(strings.Join(at, ", "), "without a position")),
		remedy.StoreMissing)
	e.Pipeline = g.pipeline
	return e
}

// guardJournal refuses to begin an empty journal with a new store while a mirror or a savepoint shows that the pipeline
// has run. The term's guard would refuse that store too, but by then the journal would hold it, and would reject the
// real store.
func (s *Supervisor) guardJournal(ctx context.Context) error {
	journal := s.store.options.Journal
	if journal == nil || s.cfg.Fresh || pebblestate.Present(s.cfg.Dir) {
		return nil
	}
	if err := s.store.checkAside(ctx); err != nil {
		return err
	}
	var head txstate.JournalHead
	err := journal.Read(ctx, func(v txstate.JournalView) error {
		head = v.Head()
		return nil
	})
	if err != nil || !head.Empty() || head.End.Txid > 0 { // opening the store reports an interrupted image
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, directoryCheckLimit)
	defer cancel()
	ms, err := openMirrors(ctx, s.Plan(), nil, s.log)
	if err != nil {
		return err
	}
	defer ms.close(ctx, s.log)
	g := guard{mirrors: ms, dir: s.cfg.Dir, pipeline: s.cfg.Plan.Name, savepoints: s.cfg.Plan.Savepoints.To, log: s.log}
	err = g.neverRan(ctx)
	if code := batch.CodeOf(err); code == batch.CodeStoreMissing || code == batch.CodeUnauthorized {
		return err
	}
	return nil // the term retries an unreachable mirror or bucket, within the pipeline's limits
}
