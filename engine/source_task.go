package engine

import (
	"cmp"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/format/schemaid"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// anyDecode is a codec.Decode of any type.
type anyDecode interface {
	Begin(fields []string) error
}

// sourceTask decodes the records of one partition and pushes them through its chain.
type sourceTask struct {
	chains
	dec anyDecode
	// decode and push are the generic part: they decode a record into a variable, and pass that to the chain.
	decode func(r *batch.Record) error
	push   func()

	fields []string
	header bool         // fields have been given to dec
	inPath hive.Columns // the partition columns that dec was last given

	skipTombstones bool
}

// newSourceTask returns a task that has only its decoder.
//
//go:noinline
func newSourceTask[T any](dec codec.Decode[T]) *sourceTask {
	t := &sourceTask{dec: dec}
	var v T
	t.decode = func(r *batch.Record) error {
		var zero T
		v = zero
		return dec.Decode(r, &v)
	}
	t.push = func() { forward(&t.chains, v) }
	return t
}

func (t *sourceTask) Begin(tc *plan.TaskContext) error {
	if d, ok := t.dec.(interface{ SetTopic(string) }); ok {
		d.SetTopic(tc.Partition.Topic)
	}
	schemaid.Announce(t.dec, &tc.Lookups)
	if !slices.Equal(t.inPath, tc.PartitionColumns) {
		t.inPath = tc.PartitionColumns
		t.header = false
		hive.Announce(t.dec, t.inPath)
	}
	return t.start(tc)
}

// readHeader passes the fields of a chunk to the decoder, if they have changed.
func (t *sourceTask) readHeader(c *batch.Chunk) error {
	if t.header && slices.Equal(t.fields, c.Fields) {
		return nil
	}
	t.fields = slices.Clone(c.Fields)
	err := beginDecoding(t.dec, t.fields)
	t.header = err == nil
	return err
}

// CheckRecords implements plan.RecordChecker.
func (t *sourceTask) CheckRecords(c *batch.Chunk) error {
	if err := t.readHeader(c); err != nil {
		return plan.UndecodableAt(batch.NoOffset, err)
	}
	for i := range c.Records {
		if err := decodeCarefully(func() error { return t.decode(&c.Records[i]) }); err != nil {
			return plan.UndecodableAt(c.Records[i].Offset, err)
		}
	}
	return nil
}

func (t *sourceTask) Process(c *batch.Chunk) error {
	if err := t.readHeader(c); err != nil {
		return batch.NewError(batch.Permanent, batch.CodeBadRecord, "decode", err, batch.RemedyOf(err)).
			At(t.rc.tc.Partition, batch.NoOffset)
	}
	rc := &t.rc
	for i := range c.Records {
		rc.tc.Meter.Tick()
		r := &c.Records[i]
		if r.Value == nil && t.skipTombstones {
			rc.tc.Rows.Emitted++
			rc.tc.Filtered++
			continue
		}
		rc.r = r
		rc.offset = r.Offset
		rc.time = txstate.NoTime
		var err error
		if rc.tc.Careful {
			err = decodeCarefully(func() error { return t.decode(r) })
		} else {
			err = t.decode(r)
		}
		if err != nil {
			if e, ok := errors.AsType[*batch.Error](err); ok && e.Code != batch.CodeBadRecord {
				return e.At(rc.tc.Partition, r.Offset)
			}
			if r.Value == nil {
				err = batch.WithRemedy(err, "the record is a tombstone: pass engine.SkipTombstones to engine.From, "+
					"or decode it with codec.Nullable")
			}
			rc.bad("decode", err)
		} else {
			t.push()
		}
		if rc.err != nil {
			return rc.err
		}
	}
	return nil
}

// beginDecoding calls d.Begin, and returns a panic as an error.
func beginDecoding(d anyDecode, fields []string) (err error) {
	panicked := catch(func() { err = d.Begin(fields) })
	return cmp.Or(panicked, err)
}

// decodeCarefully calls a decoder, and returns a panic as an error.
func decodeCarefully(decode func() error) (err error) {
	panicked := catch(func() { err = decode() })
	return cmp.Or(panicked, err)
}

func (t *sourceTask) End() error {
	checkEventTime(t.rc.tc)
	if d := t.ChangeDecoder(); d != nil {
		cdc.WarnOfHex(t.rc.tc, d)
	}
	return t.finish()
}

// ChangeDecoder implements cdc.ChangeTask.
func (t *sourceTask) ChangeDecoder() *debezium.Decoder {
	if d, ok := t.dec.(changeDecoder); ok {
		return d.ChangeDecoder()
	}
	return nil
}
