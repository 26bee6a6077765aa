package engine

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/usercode"
)

// Batch gives a function access to the batch that it runs in. Everything in it is recorded, and is the same when the
// batch is rerun. It is valid until the function returns.
type Batch struct {
	rc   *rec
	b    *batch.Batch // set instead of rc in PartitionPersist, which has no current record
	part batch.Partition
	step string
}

func (b *Batch) values() *batch.Batch {
	if b.rc != nil {
		return b.rc.tc.Batch
	}
	return b.b
}

// Txid returns the batch's transaction id.
func (b *Batch) Txid() batch.Txid { return b.values().Txid }

// Time returns the batch timestamp, in UTC and whole milliseconds. It never decreases from one txid to the next.
func (b *Batch) Time() time.Time { return b.values().Time }

// Partition returns the source partition that is being processed. After a BatchAggregate it holds the aggregate's name
// and the shard. After a lookup in a state it holds the lookup's name and the task's number.
func (b *Batch) Partition() batch.Partition {
	if b.rc != nil {
		return b.rc.tc.Partition
	}
	return b.part
}

// Offset returns the record's offset in its partition. After a BatchAggregate it is the row's number in its shard. In
// PartitionPersist it is -1.
func (b *Batch) Offset() int64 {
	if b.rc != nil {
		return b.rc.offset
	}
	return batch.NoOffset
}

// Rand returns random numbers for this step and record. Each call restarts the same sequence, so all values that a
// FlatMap made from one record get the same numbers. To give them different ones, draw the numbers in the [Each] that
// makes the values.
func (b *Batch) Rand() *batch.Rand {
	return b.values().Rand(b.step, b.Partition(), b.Offset())
}

// Transient marks a function's error as temporary: the whole batch is retried with backoff, and the record is not a bad
// record. Transient(nil) is nil.
func Transient(err error) error { return usercode.MarkTransient(err) }

// IsTransient reports whether err was marked by [Transient].
func IsTransient(err error) bool { return usercode.IsTransient(err) }

// asTransient converts an error marked by Transient to a batch.Error. It returns nil for any other error.
func asTransient(err error, step string) *batch.Error {
	if !IsTransient(err) {
		return nil
	}
	return batch.NewError(batch.Transient, batch.CodeUserError, step, err, "")
}

// panicError is the cause of a bad record whose function panicked. Call it in the deferred function that recovers.
func panicError(v any) error {
	if err, ok := v.(error); ok {
		return fmt.Errorf("panic: %w%s", err, panicSite())
	}
	return fmt.Errorf("panic: %v%s", v, panicSite())
}

// catch calls a user's function, and returns its panic as an error.
func catch(f func()) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = panicError(v)
		}
	}()
	f()
	return nil
}
