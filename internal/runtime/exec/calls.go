package exec

import (
	"cmp"
	"context"

	"github.com/tridentd/tridentd/internal/runtime/calls"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// newClients returns the clients of the plan's calls, or nil if the executor must not send requests.
func (c *Config) newClients() calls.Clients {
	if c.Overrides.Answers != nil {
		return nil
	}
	return calls.NewClients(c.Plan, calls.Config{
		Logger: c.Logger, Patient: c.Delivery.Deliver, Stopping: c.Stopping, Memo: c.Overrides.Memo,
	})
}

// newAnswers returns compute.Job.Answers. limit is calls.Batch.Limit.
func (e *env) newAnswers(j *compute.Job, limit int64) *calls.Batch {
	if len(e.program.Calls) == 0 {
		return nil
	}
	b := &calls.Batch{
		Txid: j.Txid, Space: j.Space, Store: cmp.Or(e.cfg.Overrides.Answers, e.db()), Clients: e.clients, Limit: limit,
	}
	if j.Record != nil {
		b.Recorded = j.Record.Calls
	}
	return b
}

// answersToWrite returns the answers that must be written with a batch's ledger entry. If they are large, it first
// stores most of them in writes of their own.
func (c *committer) answersToWrite(ctx context.Context, j *compute.Job) ([]pebblestate.Input, error) {
	if j.Answers == nil {
		return nil, nil
	}
	var stored []txstate.CallDigest
	if r := c.line.record(j.Txid); r != nil && c.cfg.Overrides.Answers == nil {
		stored = r.Calls
	}
	return j.Answers.Input(stored, func(in pebblestate.Input) error {
		return c.write(func() error { return pebblestate.WriteInput(ctx, c.db(), in) })
	})
}

// Calls describes the requests that x has sent for each of the plan's calls.
func (x *Executor) Calls() []calls.Stats { return x.clients.Stats() }
