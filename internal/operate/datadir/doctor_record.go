package datadir

import (
	"context"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// checkRecord compares the status document in ZooKeeper with the store, as the start of a run does. It writes nothing.
// A running pipeline does this itself and reports the result in its status.
func checkRecord(ctx context.Context, k *plan.Coordination, standing *txstate.Standing) []doctor.Finding {
	if standing == nil || k.Record == nil {
		return nil
	}
	speller := phrase.FromContext(ctx)
	m, err := k.Record(quiet())
	if err != nil {
		return []doctor.Finding{doctor.Of("zookeeper record", err)}
	}
	defer closeMirror(ctx, m) //nolint:errcheck // nothing was written
	r, ok := m.(txstate.Recorder)
	if !ok {
		return nil
	}
	f := doctor.Finding{Subject: "zookeeper record"}
	held, err := m.Carried(ctx)
	var last batch.Txid
	for _, c := range held {
		last = max(last, c.Txid)
	}
	unread := err
	switch {
	case err != nil && batch.KindOf(err) != batch.Permanent:
		return nil // the findings about the servers give the cause
	case err != nil && standing.Empty:
		return []doctor.Finding{doctor.Of(f.Subject, speller.Error(err))}
	case err == nil && len(held) == 0:
		f.Text = "nothing yet: it is written when the pipeline runs"
		return []doctor.Finding{f}
	case standing.Empty:
		f.Level = doctor.Error
		f.Code = batch.CodeStoreMissing
		f.Text = fmt.Sprintf("says that this pipeline has run up to txid %d, and the data directory is empty", last)
		f.Remedy = remedy.StoreMissing.Spell(speller)
		return []doctor.Finding{f}
	}
	if err := r.Reconcile(ctx, *standing); err != nil {
		if batch.KindOf(err) != batch.Permanent {
			return nil
		}
		return []doctor.Finding{doctor.Of(f.Subject, speller.Error(err))}
	}
	switch {
	case unread != nil:
		f.Level = doctor.Warn
		f.Code = batch.CodeOf(unread)
		f.Text = "can't be read, and the next run overwrites it: " + doctor.Of("", unread).Text
		f.Remedy = "find out who has written it"
	case last < standing.Txid:
		f.Text = fmt.Sprintf("says txid %d, the store is at %d: the next run updates it", last, standing.Txid)
	default:
		f.Text = fmt.Sprintf("says txid %d, as the store", last)
	}
	return []doctor.Finding{f}
}
