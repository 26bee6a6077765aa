package backend

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/rowchange"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/inbox"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink/deadletter"
)

const (
	rereadBuffer = 4 << 20
	// rereadTimeout ends before the request does, so that the source can say what it was waiting for.
	rereadTimeout = 20 * time.Second
	closeTimeout  = 5 * time.Second
)

// Records implements server.Auditor. It reads each range that it shows to its end, to compare its digest.
func (b *Backend) Records(
	ctx context.Context, txid batch.Txid, in server.PartitionFilter, offset int64, limit int,
) (server.Records, error) {
	out := server.Records{Txid: txid, Records: []server.Record{}}
	e, err := b.Entry(ctx, txid)
	if err != nil || e.Reset {
		return out, err
	}
	ctx, cancel := context.WithTimeout(ctx, rereadTimeout)
	defer cancel()
	sources := openSources{plan: b.target().Plan, store: b.h.Snapshot, open: map[string]emitter.Emitter{}}
	defer sources.close(ctx)
	bytes := 0
	full := func() bool {
		out.More = len(out.Records) == limit || bytes > server.MaxResultBytes
		return out.More
	}
	for i := range e.Ranges {
		r := &e.Ranges[i]
		if !in.Matches(r.Partition) || r.Records == 0 || r.End <= offset || full() {
			continue
		}
		if b.current().answers.Hides(r.Source) { // its records have what the imported views leave out
			continue
		}
		em, err := sources.get(ctx, r.Source)
		if err != nil {
			return out, err
		}
		err = compute.Reread(ctx, em, txid, r, func(c *batch.Chunk) error {
			for k := range c.Records {
				if c.Records[k].Offset >= offset && !full() {
					record := server.RecordOf(r.Partition, sources.forPeople(r.Source, c, k))
					out.Records = append(out.Records, record)
					bytes += record.Size()
				}
			}
			return nil
		})
		if err != nil {
			return out, err
		}
	}
	return out, nil
}

// openSources opens sources on demand, apart from those of the run.
type openSources struct {
	plan  *plan.Plan
	store inbox.Snapshots
	open  map[string]emitter.Emitter
}

func (s openSources) get(ctx context.Context, id string) (emitter.Emitter, error) {
	if em := s.open[id]; em != nil {
		return em, nil
	}
	i := slices.IndexFunc(s.plan.Sources, func(s *plan.Source) bool { return s.ID == id })
	if i < 0 {
		return nil, notFound("the batch read source %s, which the pipeline no longer has", id)
	}
	em, err := inbox.OpenForReading(s.plan.Sources[i], plan.Env{Logger: hclog.NewNullLogger(), Buffer: rereadBuffer}, s.store)
	if err != nil {
		return nil, err
	}
	s.open[id] = em
	_, err = em.Open(ctx, nil, false)
	return em, err
}

// forPeople returns a record of a chunk. The change of a replicated table is shown as JSON.
func (s openSources) forPeople(source string, c *batch.Chunk, i int) *batch.Record {
	var change rowchange.Change
	record := c.Records[i]
	replicated := slices.ContainsFunc(s.plan.Sources, func(s *plan.Source) bool { return s.ID == source && s.Received != nil })
	if replicated && change.Decode(record.Value, len(c.Fields)) == nil {
		record.Value = change.AppendJSON(nil, c.Fields)
	}
	return &record
}

func (s openSources) close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	for _, em := range s.open {
		em.Close(ctx) //nolint:errcheck // it was only read
	}
}

// Rejected implements server.Auditor.
func (b *Backend) Rejected(
	ctx context.Context, kind string, cursor server.RowID, limit int,
) (server.RejectedRows, error) {
	out := server.RejectedRows{Rows: []server.RejectedRow{}}
	sel := server.Selection{State: compute.RejectedState, Cursor: cursor}
	var answers *query.Answers
	find := func(v *version, ctx context.Context, snap *pebblestate.Snapshot, _ string) (*query.Table, error) {
		answers = v.answers
		return v.findRejected(ctx, snap)
	}
	err := b.withView(ctx, find, sel, func(v view) (err error) {
		out.Txid = v.table.Txid()
		out.Next, err = v.page(ctx, limit, func(_ []byte, row []value.Value) int {
			r := withoutHidden(answers, rejectedRow(row))
			if kind != "" && r.Kind != kind {
				return 0
			}
			out.Rows = append(out.Rows, r)
			return 1 + len(r.Cause) + r.Size()
		})
		return err
	})
	if errors.Is(err, errNothingRead) {
		return out, nil
	}
	return out, err
}

var errNothingRead = errors.New("the pipeline has not read any table")

// findRejected returns the state _rejected even if readers must not see it. Its rows have to pass withoutHidden.
func (v *version) findRejected(ctx context.Context, snap *pebblestate.Snapshot) (*query.Table, error) {
	if !v.answers.Hides(compute.RejectedState) {
		return v.findStored(ctx, snap, compute.RejectedState)
	}
	all, err := v.answers.Tables(snap)
	for _, t := range all {
		if t.Schema.Name == compute.RejectedState {
			return t, err
		}
	}
	return nil, cmp.Or(err, errNothingRead)
}

// withoutHidden leaves only the location of a row that may come from beneath imported views. Its cause can quote its values.
func withoutHidden(a *query.Answers, r server.RejectedRow) server.RejectedRow {
	ofVisibleTable := r.Topic != "" && !a.Hides(r.Source)
	if ofVisibleTable || !a.Hides(compute.RejectedState) {
		return r
	}
	r.Key = nil
	r.Value = nil
	r.Cause = "withheld, because readers do not see the rows beneath followed views; send them to dead letters to inspect them"
	return r
}

// rejectedRow converts a row of compute.RejectedSchema.
func rejectedRow(row []value.Value) server.RejectedRow {
	source := row[0]
	topic := row[1]
	partition := row[2]
	offset := row[3]
	kind := row[5]
	step := row[6]
	cause := row[7]
	txid := row[8]
	timestamp := row[9]
	key := row[10]
	val := row[11]
	bytes := func(v value.Value) []byte {
		if v.IsNull() {
			return nil
		}
		return append([]byte{}, v.Bytes()...)
	}
	record := batch.Record{Offset: offset.Int(), Key: bytes(key), Value: bytes(val)}
	if !timestamp.IsNull() {
		record.Timestamp = timestamp.Time().UnixMilli()
	}
	p := batch.Partition{Source: source.Str(), Topic: topic.Str(), Number: int32(partition.Int())}
	return server.RejectedRow{
		Txid: batch.Txid(txid.Int()), Kind: kind.Str(), Step: step.Str(), Cause: cause.Str(),
		Record: server.RecordOf(p, &record),
	}
}

// DeadLetters implements server.Auditor.
func (b *Backend) DeadLetters(ctx context.Context, kind string, limit int) (server.DeadLetters, error) {
	dead := b.target().Plan.DeadLetters
	out := server.DeadLetters{Configured: dead != nil, Rows: []server.RejectedRow{}}
	if dead == nil {
		return out, nil
	}
	if dead.Read == nil {
		return out, batch.NewError(batch.Permanent, batch.CodeConfiguration, "",
			errors.New("the destination of the dead letters cannot be read back"), "read it with its own tools")
	}
	ctx, cancel := context.WithTimeout(ctx, rereadTimeout)
	defer cancel()
	bytes := 0
	keepNewest := func() {
		sorting.Stable(out.Rows, func(a, b server.RejectedRow) int {
			return cmp.Or(cmp.Compare(b.Txid, a.Txid), cmp.Compare(b.Offset, a.Offset))
		})
		n := 0
		for bytes = 0; n < min(len(out.Rows), limit) && bytes <= server.MaxResultBytes; n++ {
			bytes += len(out.Rows[n].Cause) + out.Rows[n].Size()
		}
		out.Rows = out.Rows[:n]
	}
	answers := b.current().answers
	err := dead.Read(ctx, plan.Env{Logger: hclog.NewNullLogger()}, func(l *deadletter.Letter) error {
		if kind != "" && l.Kind != kind || answers.Hides(l.Partition.Source) {
			return ctx.Err()
		}
		record := batch.Record{Offset: l.Offset, Timestamp: l.Timestamp, Key: l.Key, Value: l.Value, Headers: l.Headers}
		r := server.RejectedRow{
			Txid: l.Txid, Kind: l.Kind, Step: l.Step, Cause: l.Cause, Stage: l.Stage,
			Record: server.RecordOf(l.Partition, &record),
		}
		out.Total++
		out.Rows = append(out.Rows, r)
		bytes = bytes + len(r.Cause) + r.Size()
		if len(out.Rows) > 2*limit || bytes > 2*server.MaxResultBytes {
			keepNewest()
		}
		return ctx.Err()
	})
	keepNewest()
	return out, err
}
