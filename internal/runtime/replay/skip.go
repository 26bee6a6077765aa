package replay

import (
	"context"
	"errors"
	"os"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/pebblestate"
)

// A replay runs the batches before Options.From to build the state. Where their input is gone, as it usually is after
// an offset reset, it starts at a later copy of the store instead. A reset leaves a base snapshot for that purpose.

// LostInput returns the error in err's chain that says that input can no longer be read, or nil. Its Txid is 0 if the
// source could not even be opened.
func LostInput(err error) *batch.Error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Partition == (batch.Partition{}) || !isLoss(e.Code) {
		return nil
	}
	return e
}

// adviseLostInput replaces the remedy of a LostInput for a reader of history. That of the source is meant for a batch
// that has not committed.
func adviseLostInput(err error, remedy phrase.Phrase) error {
	if lost := LostInput(err); lost != nil {
		*lost = *phrase.Advise(lost, remedy)
	}
	return err
}

const restoreInput = "restore the input as it was"

var remedyLostHistory = phrase.Of("%s; %s", restoreInput, remedyKeepChanges)

// isLoss reports whether a source gives a code for records that it no longer has.
func isLoss(code batch.Code) bool {
	switch code {
	case batch.CodeUnreplayable, batch.CodeOutOfRange, batch.CodeLogTruncated, batch.CodeTopicChanged,
		batch.CodeTopicMissing, batch.CodeFileChanged, batch.CodeFileMissing, batch.CodeFileDamaged:
		return true
	}
	return false
}

// verifyPastLostInput calls verify. If input before Options.From is gone, it tries again from a later starting point.
// It does not do so if resumed is set, which means that the caller has supplied the starting point.
func (r *run) verifyPastLostInput(ctx context.Context, resumed bool) (Report, error) {
	var skipped batch.Txid
	for {
		rep, err := r.verify(ctx)
		rep.Skipped = skipped
		lost := LostInput(err)
		if lost == nil || lost.Txid == 0 || resumed {
			return rep, err
		}
		bases, berr := r.bases(r.o.To)
		if berr != nil {
			return rep, errors.Join(err, berr)
		}
		bases = slices.DeleteFunc(bases, func(b pebblestate.Base) bool { return b.Txid < lost.Txid })
		switch ok, rerr := r.restartAfter(ctx, lost.Txid, bases); {
		case rerr != nil:
			return rep, errors.Join(err, rerr)
		case !ok:
			*lost = *phrase.Advise(lost, remedyLostInput(bases, r.o.To))
			return rep, err
		}
		skipped = lost.Txid
	}
}

// restartAfter restores a base snapshot or savepoint that includes txid and precedes Options.From, and reports whether
// there is one. bases are those that include txid.
func (r *run) restartAfter(ctx context.Context, txid batch.Txid, bases []pebblestate.Base) (bool, error) {
	if txid >= r.o.From {
		return false, nil
	}
	if err := os.RemoveAll(r.o.Dir); err != nil {
		return false, err
	}
	r.outline = outline{}
	r.tables = nil
	r.before = nil
	r.begun = 0
	r.adopted = 0
	r.kept.Store(0)
	for _, b := range slices.Backward(bases) {
		if b.Txid < r.o.From {
			return true, r.beginAt(ctx, b)
		}
	}
	return r.beginAtSavepoint(ctx, txid, r.o.From-1)
}

// remedyLostInput says which batches up to txid to can still be verified. bases are those after the lost input.
func remedyLostInput(bases []pebblestate.Base, to batch.Txid) phrase.Phrase {
	if len(bases) == 0 || bases[0].Txid >= to {
		return phrase.Of("%s; or create a savepoint %s, and verify the batches after it with %s",
			restoreInput, cmdline.CreateSavepoint.By(), cmdline.From)
	}
	return phrase.Of("%s, or verify the later batches %s", restoreInput, cmdline.Verify.With(cmdline.From.Set(bases[0].Txid+1)).By())
}
