// Package custom applies the bad-record policy to the aggregates that users write in Go: agg.Combine, agg.Reduce and
// agg.Fold.
//
// Their functions run where the state is, after the values have left their records. Each delta therefore lists the
// origins of its values. That list is neither stored nor digested, and it is decoded only after a function has failed.
// The delta is then applied in halves until the failing value is alone. Each attempt starts from an encoded
// accumulator, so a failed call leaves nothing behind.
//
// The delta of an agg.Combine cannot be halved. If it has several values and fails, so does the batch. The executor then
// runs the batch again with a delta for each value: see plan.TaskContext.Uncombined.
package custom

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/usercode"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Functions is what the custom aggregations of package agg implement. Merge and Update are those of agg.Aggregation.
type Functions interface {
	Merge(dst, a, b []byte) ([]byte, error)
	Update(dst, old, delta []byte) ([]byte, error)
	// MergeAll merges one or more deltas from left to right, and UpdateAll applies them to old in that order. Both encode
	// only the final result.
	MergeAll(dst []byte, deltas [][]byte) ([]byte, error)
	UpdateAll(dst, old []byte, deltas [][]byte) ([]byte, error)
	// HalveDelta divides a delta after its first n values. n is 0 if the delta has one value, or has combined several.
	HalveDelta(delta []byte) (first, second []byte, n int)
	// DeltaJSON returns the value of a delta that cannot be halved.
	DeltaJSON(delta []byte) []byte
}

// Aggregate is one step's use of a custom aggregation. It is safe for concurrent use.
type Aggregate struct {
	Functions
	// Step is the label of the values that it rejects.
	Step string
	// Combines says that it is an agg.Combine, and that a batch can run again with its values uncombined.
	Combines bool
}

// CombinesIn implements plan.CustomAggregate.
func (a *Aggregate) CombinesIn(step string) bool { return a.Combines && a.Step == step }

// Failed reports whether an error of Merge or Update is the fault of a user's function: it has panicked, or its result
// cannot be stored.
func Failed(err error) bool { return err != nil && batch.CodeOf(err) == batch.CodeUserError }

// ErrHalve asks Sift for the halves of a delta, which must have several values.
var ErrHalve = errors.New("the values of a delta must be applied separately")

// Sift calls apply with a delta. If a user's function fails, it continues with the halves of the delta, and treats each
// value that fails alone as a bad record. apply must change nothing when it fails. Sift reports whether any call has
// succeeded.
func (a *Aggregate) Sift(c *plan.KeyContext, d Delta, apply func(Delta) error) (applied bool, _ error) {
	failure := apply(d)
	if !Failed(failure) && !errors.Is(failure, ErrHalve) {
		return failure == nil, failure
	}
	if usercode.IsTransient(failure) {
		return false, a.reject(c, d, failure)
	}
	c.Meter.Examine(d.values)
	first, second, ok := d.halve(c.Batch, a)
	if !ok {
		return false, a.reject(c, d, failure)
	}
	appliedFirst, err := a.Sift(c, first, apply)
	if err != nil {
		return false, err
	}
	appliedSecond, err := a.Sift(c, second, apply)
	return appliedFirst || appliedSecond, err
}

func (a *Aggregate) reject(c *plan.KeyContext, d Delta, failure error) error {
	if d.values > 1 && a.Combines {
		return a.Stop(c.Key, failure) // the batch runs again with single values
	}
	cause := causeOf(failure)
	row := plan.Rejected{Step: a.Step, Value: a.DeltaJSON(d.Cells)}
	from := d.firstOrigin(c.Batch)
	switch {
	case d.values == 1:
		row.From = from
	case from != nil:
		cause = fmt.Errorf("%d values, the first from %s at offset %d: %w", d.values, from.Partition, from.Offset, cause)
	default:
		cause = fmt.Errorf("%d values: %w", d.values, cause)
	}
	if from != nil {
		row.Offset = from.Offset
	}
	return Reject(c, row, cause)
}

// Stop adds the step and the key to a failure that no new value has caused, and that no policy can therefore skip. It
// returns any other error unchanged.
func (a *Aggregate) Stop(key []byte, err error) error {
	if !Failed(err) {
		return err
	}
	cause := withKey(key, causeOf(err))
	if usercode.IsTransient(err) {
		return batch.NewError(batch.Transient, batch.CodeUserError, a.Step, cause, "")
	}
	return batch.NewError(batch.Permanent, batch.CodeUserError, a.Step, cause, batch.RemedyOf(err))
}

// Reject applies the policy of row.Step to a row of the current key, on which a user's function has failed. It returns
// nil if the batch continues without the row.
func Reject(c *plan.KeyContext, row plan.Rejected, cause error) error {
	isSkipped := row.From != nil && slices.Contains(c.Skipped, txstate.Location(*row.From))
	var stop *batch.Error
	switch {
	case usercode.IsTransient(cause):
		stop = batch.NewError(batch.Transient, batch.CodeUserError, row.Step, withKey(c.Key, cause), "")
	case c.StepPolicies.Of(plan.RejectBad, row.Step, c.OnBad) == plan.Stop && !isSkipped:
		stop = batch.NewError(batch.Permanent, batch.CodeBadRecord, row.Step, withKey(c.Key, cause),
			"fix the record or the function, or set OnBadRecord to Skip or DeadLetter")
	default:
		row.Kind = plan.RejectBad
		row.Cause = cause.Error()
		if len(c.Key) > 0 {
			row.Key = []byte(value.KeyText(c.Key))
		}
		c.Reject(row)
		return nil
	}
	if row.From != nil {
		return stop.At(row.From.Partition, row.From.Offset)
	}
	return stop
}

func withKey(key []byte, cause error) error {
	if len(key) == 0 {
		return cause
	}
	return fmt.Errorf("key %s: %w", value.KeyText(key), cause)
}

func causeOf(failure error) error {
	if e, ok := errors.AsType[*batch.Error](failure); ok {
		return e.Err
	}
	return failure
}
