package server

import (
	"context"
	"errors"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// SourceTime is the progress of a source in event time.
type SourceTime struct {
	Source string `json:"source"`
	// Watermark is that of the last committed batch. It is absent if there is none yet.
	Watermark time.Time `json:"watermark,omitzero"`
	Lateness  float64   `json:"lateness_seconds"`
	// Idle says that all its partitions are idle.
	Idle bool `json:"idle"`
	// HeldBy is the partition that holds the watermark. It is nil if the source has no partition.
	HeldBy *LedgerPartition `json:"held_by,omitempty"`
	// HeldBack is how much further the watermark would be if all partitions had reached the latest.
	HeldBack float64 `json:"held_back_seconds"`
	// Notice is empty unless HeldBy holds the others back by much more than the lateness, or by having no record.
	Notice string `json:"notice,omitempty"`
	// Stall is nil unless the watermark stands still while results wait for it, or there is a Notice. Only the process
	// that runs the batches reports one.
	Stall *Stall `json:"stall,omitempty"`
}

// Stall says why a watermark does not rise, and what helps. openapi.yaml documents its fields.
type Stall struct {
	Cause          string           `json:"cause"`
	Partition      *LedgerPartition `json:"partition,omitempty"`
	NeedsAttention bool             `json:"needs_attention"`
	Message        string           `json:"message"`
	Remedy         string           `json:"remedy"`
}

// PartitionTime is the progress of a partition in event time.
type PartitionTime struct {
	// Latest is the largest event time of its committed records. It is absent if it has had none.
	Latest time.Time `json:"latest,omitzero"`
	// Idle says that it does not hold the watermark back. A process that runs no batches reports that of the last batch.
	Idle bool `json:"idle"`
	// HoldsWatermark marks the earliest partition of a source that is not idle or, if all are idle, the latest.
	HoldsWatermark bool `json:"holds_watermark"`
}

// WaitReporter is a Backend that says why results have not been emitted yet.
type WaitReporter interface {
	Backend
	// Waits reads the store.
	Waits(ctx context.Context) (Waits, error)
}

// Waits lists the results that wait after a batch, in the order in which their steps run.
type Waits struct {
	Txid  batch.Txid `json:"txid"`
	Waits []Wait     `json:"waits"`
}

// Wait describes the windows, sessions, rows or timers that one step holds back. openapi.yaml documents its fields.
type Wait struct {
	Views     []string         `json:"views,omitempty"`
	Sinks     []string         `json:"sinks,omitempty"`
	Step      string           `json:"step,omitempty"`
	Item      string           `json:"item"`
	Count     int64            `json:"count"`
	Future    int64            `json:"future,omitempty"`
	Partial   bool             `json:"partial"`
	WaitsFor  string           `json:"waits_for"`
	Source    string           `json:"source,omitempty"`
	HeldBy    *LedgerPartition `json:"held_by,omitempty"`
	Watermark time.Time        `json:"watermark,omitzero"`
	Due       time.Time        `json:"due,omitzero"`
	Exact     bool             `json:"exact"`
	Error     string           `json:"error,omitempty"`
	Message   string           `json:"message"`
}

func waits(ctx context.Context, r WaitReporter, _ *params) (any, error) { return r.Waits(ctx) }

// Waits returns the results that wait, with what they wait for. The error matches ErrNotFound if the daemon is of a
// release that does not report them.
func (c *Client) Waits(ctx context.Context) (all Waits, err error) {
	err = c.getJSON(ctx, "/api/v1/waits", &all)
	if errors.As(err, new(unknownRouteError)) {
		err = NotFound(err)
	}
	return all, err
}
