package deliver

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/outbox"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// Edit is a sink that a change of the pipeline adds or alters. The change has not taken effect yet.
type Edit struct {
	Plan    *plan.Plan
	Sink    *plan.Sink
	Given   compute.Given
	Marks   outbox.Marks     // they end with Given
	History plan.SinkHistory // as it is after the change
	Columns []sinkport.Column
	// Reconnects says that only its settings change, which include its address.
	Reconnects bool
	// Head is the store's last commit. It is nil if batches may run during the check, because the destination may then
	// be ahead.
	Head *txstate.Snapshot
}

// Check returns the reason why the changed pipeline would stop at this sink. The error is transient if the destination
// does not answer. Check claims nothing and changes nothing.
func (e *Edit) Check(ctx context.Context) error {
	if err := e.checkSettings(ctx); err != nil {
		return err
	}
	opened, err := e.Sink.Open(plan.Env{Logger: hclog.NewNullLogger()})
	if err != nil {
		return err
	}
	if err := e.checkExclusive(ctx, opened); err != nil {
		return errors.Join(err, opened.Close(ctx))
	}
	if t, ok := sinkport.As[sinkport.Typed](opened); ok {
		if err := t.CheckTypes(ctx, e.Columns); err != nil {
			return errors.Join(err, opened.Close(ctx))
		}
	}
	return inspect(ctx, opened, e.checkProgress)
}

// CheckProgress is the part of Check that shows whether the sink's address leads to the destination that it has written.
func (e *Edit) CheckProgress(ctx context.Context) error {
	opened, err := e.Sink.Open(plan.Env{Logger: hclog.NewNullLogger()})
	if err != nil {
		return err
	}
	canBeHeld := FollowsSchema(e.Plan) && hasState(e.Plan, e.Sink.Name)
	return inspect(ctx, opened, func(p sink.Progress) error {
		if canBeHeld && p.Epoch > 0 && p.Txid == 0 { // the address is right, and the table has been created again
			return nil
		}
		return e.checkProgress(p)
	})
}

// RehearseSample writes the first of the rows that an unchanged sink has received to its table, and rolls that back.
// No batch may run.
func (e *Edit) RehearseSample(ctx context.Context, db Store) error {
	opened, err := e.Sink.Open(plan.Env{Logger: hclog.NewNullLogger()})
	if err != nil {
		return err
	}
	defer opened.Close(ctx) //nolint:errcheck // nothing is committed
	table, ok := sinkport.As[sinkport.Rehearser](opened)
	if !ok || table.Address() == "" {
		return nil
	}
	out, err := e.sample(ctx, db)
	if err != nil {
		return err
	}
	_, err = table.Rehearse(ctx, []sinkport.Member{{Sink: opened, Out: out}})
	return err
}

// sample returns the rows for RehearseSample. It returns none if the table may have refused some rows, or may hold rows
// of a batch that has not committed.
func (e *Edit) sample(ctx context.Context, db Store) (*sink.Output, error) {
	out, stored := new(sink.Output), e.Plan.StoredSinks()
	i := slices.IndexFunc(stored, func(s plan.QuerySink) bool { return s.Name == e.Sink.Name && s.Upserts })
	if i < 0 || tolerant(e.Plan) || len(e.Head.Recorded) > 0 {
		return out, nil
	}
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	rows := storedRows(ctx, snap, stored[i].State, upsert.Settled)
	err = Encode(e.Plan, e.Sink, stored[i].State, rows, func(first sink.Part) bool {
		out.Parts = []sink.Part{first}
		return false
	})
	return out, err
}

// checkSettings returns the first error that the command doctor finds.
func (e *Edit) checkSettings(ctx context.Context) error {
	if e.Sink.Check == nil {
		return nil
	}
	env := doctor.Env{Pipeline: e.Plan.Name, Sink: relname.Escape(e.Sink.Name), Running: true, Logger: hclog.NewNullLogger()}
	return firstError(e.Sink.Check(phrase.NewContext(ctx, e.Plan.Speller()), env))
}

// CheckExternalState is Edit.Check for an external state of a changed pipeline.
func CheckExternalState(ctx context.Context, p *plan.Plan, o *plan.ExternalState) error {
	if o.Check == nil {
		return nil
	}
	env := doctor.Env{Pipeline: p.Name, Running: true, Logger: hclog.NewNullLogger()}
	return firstError(o.Check(phrase.NewContext(ctx, p.Speller()), env))
}

func firstError(findings []doctor.Finding) error {
	for _, f := range findings {
		if f.Level != doctor.Error {
			continue
		}
		kind := batch.Permanent
		if f.Code == batch.CodeUnavailable || f.Code == batch.CodeTimeout || f.Code == doctor.CodeNotChecked {
			kind = batch.Transient
		}
		return batch.NewError(kind, f.Code, "", errors.New(f.Subject+": "+f.Text), f.Remedy)
	}
	return nil
}

func (e *Edit) checkProgress(p sink.Progress) error {
	t := target{name: e.Sink.Name}
	t.inherit(e.Marks.Oldest(), e.History)
	t.found(p)
	expected := e.Marks.Expected(t.progress)
	advice := phrase.Of("check its address, or stop the pipeline and %s", cmdline.ResetSink(t.name).Run())
	if t.name != plan.DeadLettersSink {
		advice = phrase.Of("%s; or give the sink another name, so that it counts as a new one", advice)
	}
	refuse := func(code batch.Code, format string, txid batch.Txid) error {
		return phrase.NewError(batch.Permanent, code, "", fmt.Errorf(format, txid), advice)
	}
	switch {
	case e.Sink.AtLeastOnce, isDivided(t.progress): // see CheckSettled
		return nil
	case t.progress.Txid < expected.Txid:
		return refuse(batch.CodeSinkBehind, "its destination lacks what it has written up to txid %d", expected.Txid)
	case e.Head != nil && t.agrees(expected, e.Head, 0) != nil:
		return refuse(batch.CodeSinkDiffers, "its destination has txid %d from another run of the pipeline", p.Txid)
	}
	return nil
}
