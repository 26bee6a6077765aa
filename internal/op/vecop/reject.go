package vecop

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
)

// rejection is a row of the current block that a step could not process.
type rejection struct {
	record int32
	kind   plan.RejectKind
	step   string
	cause  string
	code   pgerror.Code  // of an expression in SQL
	err    error         // returned by a decoder or a user's function; may be nil
	remedy phrase.Phrase // replaces that of err; may be nil
	delay  time.Duration // see plan.Rejected.Delay
	// showsRow reports the fields of a row that comes from no single record as its value.
	showsRow bool
	// to lists the operators that an updating row was going to. It is empty for other rows: see blame.
	to []*stages.Operator
}

func (t *task) reject(record int32, kind plan.RejectKind, step, cause string) {
	t.rejected = append(t.rejected, rejection{record: record, kind: kind, step: step, cause: cause})
}

// rejectLate rejects a row for an operator whose watermark has passed it by delay.
func (t *task) rejectLate(to *stages.Operator, record int32, step string, delay time.Duration, cause string) {
	if t.tc.ReportsLate(to.Slot) {
		t.rejected = append(t.rejected, rejection{record: record, kind: plan.RejectLate, step: step, cause: cause, delay: delay})
	}
}

// noteLateVersion adds the origin of a record to row, and reports it.
func (t *task) noteLateVersion(record int32, row *plan.Rejected) {
	row.Offset = t.records[record].Offset
	row.From, _ = t.feeder.origin(record)
	t.tc.NoteLateVersion(row)
}

// rejectUndecodable rejects a record that the decoder failed on.
func (t *task) rejectUndecodable(record int, err error) {
	t.rejected = append(t.rejected, rejection{
		record: int32(record), kind: plan.RejectBad, step: decodeStep, cause: err.Error(), err: err,
	})
}

// evaluating prepares the expression context for a step over the rows of f. After the evaluation, the step calls
// withoutFailed or rejectFailed.
func (t *task) evaluating(f *frame, step string) *scalar.Context {
	t.ctx.Step = step
	t.ctx.Offsets = f.offsets
	t.ctx.Records = f.records
	return &t.ctx
}

// withoutFailed rejects the rows for which the last evaluation failed, and returns the other rows of sel.
func (t *task) withoutFailed(f *frame, sel []int32) []int32 {
	errs := t.ctx.Errs
	if len(errs) == 0 {
		return sel
	}
	kept := sel[:0:0]
	for _, i := range sel {
		if len(errs) > 0 && errs[0].Row == i {
			errs = errs[1:]
		} else {
			kept = append(kept, i)
		}
	}
	if len(errs) > 0 {
		panic(fmt.Sprintf("vecop: %s: an error for row %d, which was not evaluated", t.ctx.Step, errs[0].Row))
	}
	return t.rejectFailed(f, kept)
}

// rejectFailed rejects the rows for which the last evaluation failed. A record that has exceeded the memory limit is
// rejected once and as a whole, so rejectFailed removes its other rows from kept, and returns the rest.
func (t *task) rejectFailed(f *frame, kept []int32) []int32 {
	var tooLarge []int32 // records, in order
	for i := range t.ctx.Errs {
		e := &t.ctx.Errs[i]
		if errors.Is(e.Err, scalar.ErrTooLarge) {
			if n := len(tooLarge); n > 0 && tooLarge[n-1] == f.records[e.Row] {
				continue
			}
			tooLarge = append(tooLarge, f.records[e.Row])
		}
		t.rejected = append(t.rejected, rejection{
			record: f.records[e.Row], kind: plan.RejectBad, step: t.ctx.Step, cause: e.Msg, code: e.Code, err: e.Err,
		})
	}
	t.ctx.Errs = t.ctx.Errs[:0]
	if tooLarge == nil {
		return kept
	}
	return slices.DeleteFunc(kept, func(row int32) bool {
		_, found := slices.BinarySearch(tooLarge, f.records[row])
		return found
	})
}

// isTransient reports whether a rejection fails the attempt instead of the row.
func (t *task) isTransient(r *rejection) bool {
	return r.step != decodeStep && t.catalog.IsTransient != nil && t.catalog.IsTransient(r.err)
}

// flushRejected reports the block's rejections in record order. It returns an error for the first one that fails the
// batch, or else the error of a step that cannot continue.
func (t *task) flushRejected() error {
	slices.SortStableFunc(t.rejected, func(a, b rejection) int { return cmp.Compare(a.record, b.record) })
	t.sendFailures()
	record, copied := int32(-1), 0
	for _, r := range t.rejected {
		rec := &t.records[r.record]
		key := rec.Key
		val := rec.Value
		at := plan.Origin{Partition: t.tc.Partition, Offset: rec.Offset}
		name, unnamed := "", r.cause
		from, row := t.feeder.origin(r.record)
		if from != nil {
			key = nil
			val = row
			at = *from
		} else if t.feeder != nil && !(t.arguments != nil && len(key) == 0) {
			key = []byte(value.KeyText(key))
			name = "key " + string(key)
			r.cause = name + ": " + unnamed
			if r.showsRow || t.feeder.showsRows {
				val = t.feeder.document(r.record)
			}
		}
		policy, remedy := t.tc.Policy(r.kind, r.step), t.tc.Speller.RemedyOf(r.err)
		if r.remedy != nil {
			remedy = r.remedy.Spell(t.tc.Speller)
		}
		switch {
		case t.isTransient(&r):
			return batch.NewError(batch.Transient, batch.CodeUserError, r.step, errors.New(r.cause), "").At(at.Partition, at.Offset)
		case t.vacant && t.vacancyMayFail:
			t.tc.Warn(plan.Warning{
				Subject: "the empty total before " + r.step, Text: "the step drops the row of a total without input: " + r.cause,
				Remedy: "give it a default, such as total ?? 0, or filter that row out",
			})
			continue
		case t.arguments != nil:
			return batch.NewError(batch.Permanent, batch.CodeBadRecord, r.step, errors.New(r.cause),
				cmp.Or(remedy, "call the query with other arguments, or fix the step"))
		case r.kind == plan.RejectBad && policy == plan.Stop:
			return t.stopAt(&r, unnamed, at)
		case t.tc.Silent:
			continue
		case t.tc.Shard < 0: // each shard runs again in a task of its own: see plan.Exchange.SharesTasks
			return batch.NewError(batch.Permanent, batch.CodeInternal, r.step, errors.New(r.cause), "")
		}
		if r.record != record {
			record, copied = r.record, 0
		}
		if copied > maxRecordOutput { // each failed row of a flat_map holds a copy of the record
			continue
		}
		copied += len(key) + len(val) + len(r.cause)
		var headers []batch.Header
		if policy == plan.DeadLetter {
			headers = batch.CloneHeaders(rec.Headers)
		}
		t.tc.Rejected = append(t.tc.Rejected, plan.NameRow(name, plan.Rejected{
			Kind: r.kind, Offset: rec.Offset, Timestamp: rec.Timestamp, Step: r.step, Cause: unnamed, Remedy: remedy,
			Key: slices.Clone(key), Value: slices.Clone(val), Headers: headers, From: from, Delay: r.delay,
		}))
	}
	if len(t.rejected) > 0 {
		t.fail(t.tc.CheckRejected())
	}
	return t.unusable
}

// stopAt returns the error for a row that stops the run. unnamed is its cause without the key in front.
func (t *task) stopAt(r *rejection, unnamed string, at plan.Origin) error {
	cause := phrase.ByLanguage{YAML: r.cause, SQL: unnamed}
	if from, _ := t.feeder.origin(r.record); from == nil && t.feeder != nil {
		// SQL does not show the stage to which that key belongs.
		if row := t.feeder.namerFor(t.feeder.vectors)(r.record); row != "" {
			cause.SQL = row + ": " + unnamed
		}
	}
	remedy := t.stopRemedy(phrase.Of("the record or the %s", phrase.Step), r.to...)
	if own := r.err; batch.RemedyOf(own) != "" {
		remedy = phrase.Func(func(s phrase.Speller) string { return s.RemedyOf(own) })
	}
	if r.remedy != nil {
		remedy = r.remedy
	}
	err := phrase.NewError(batch.Permanent, t.stopCode(), r.step, phrase.Errorf("%s", cause), remedy)
	return err.At(at.Partition, at.Offset)
}
