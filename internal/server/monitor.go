package server

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// Monitor is a Backend that reports how its pipeline performs. openapi.yaml documents the fields of its results.
type Monitor interface {
	// History returns the samples after a time, from memory.
	History(after time.Time) History
	Graph(ctx context.Context) Graph
	// Offsets queries the mirrors, and lists their failures in its result.
	Offsets(ctx context.Context) Offsets
	Findings(ctx context.Context) []Finding
}

// History holds recent samples, oldest first.
type History struct {
	Interval    float64  `json:"interval_seconds"`
	MemoryLimit int64    `json:"memory_limit_bytes"`
	Samples     []Sample `json:"samples"`
}

// Sample describes the interval that ends at Time.
type Sample struct {
	Time           time.Time     `json:"time"`
	Txid           batch.Txid    `json:"txid"`
	Batches        int64         `json:"batches"`
	Records        float64       `json:"records_per_second"`
	Bytes          float64       `json:"bytes_per_second"`
	Rejected       float64       `json:"rejected_per_second"`
	BatchSeconds   *PhaseSeconds `json:"batch_seconds"`
	Lag            *int64        `json:"lag"`
	WatermarkDelay *float64      `json:"watermark_delay_seconds"`
	Memory         int64         `json:"memory_bytes"`
	Heap           int64         `json:"heap_bytes"`
}

// Graph is the physical plan.
type Graph struct {
	Nodes []Node `json:"nodes"`
	Edges []Edge `json:"edges"`
}

// Flow counts rows.
type Flow struct {
	Rows int64   `json:"rows"`
	Rate float64 `json:"rows_per_second"`
}

// Node is a source, operator, state, sink or static table.
type Node struct {
	ID     string `json:"id"`
	Kind   string `json:"kind"`
	Name   string `json:"name"`
	Detail string `json:"detail"`
	Flow
	Seconds float64 `json:"seconds"`
	Busy    float64 `json:"busy"`
	Keys    *int64  `json:"keys,omitempty"`
	Bytes   *int64  `json:"bytes,omitempty"`
	// DiskBytes is the estimated disk space of a state.
	DiskBytes *int64 `json:"disk_bytes,omitempty"`
	// Stats and RowsInRate describe a source or an operator. They are nil unless the process runs the batches.
	Stats      *OperatorStats `json:"stats,omitempty"`
	RowsInRate *float64       `json:"rows_in_per_second,omitempty"`
}

// Edge connects two nodes by their IDs.
type Edge struct {
	From string `json:"from"`
	To   string `json:"to"`
	Flow
	// Uncombined counts the rows and retractions that go to an operator before they are combined. Flow counts them
	// afterwards.
	Uncombined *Flow `json:"uncombined,omitempty"`
}

// Offsets compares the committed offsets with their mirrors.
type Offsets struct {
	Txid       batch.Txid         `json:"txid"`
	Partitions []PartitionOffsets `json:"partitions"`
	Databases  []DatabaseStatus   `json:"databases,omitempty"`
	Errors     []*ErrorStatus     `json:"errors"`
}

// PartitionOffsets are the offsets of one partition. Those that are not known are Unknown.
type PartitionOffsets struct {
	LedgerPartition
	Committed int64           `json:"committed"`
	Txid      batch.Txid      `json:"txid"`
	End       int64           `json:"end"`
	LogEnd    int64           `json:"log_end"`
	Lag       int64           `json:"lag"`
	Group     *MirroredOffset `json:"group,omitempty"`
	ZooKeeper *MirroredOffset `json:"zookeeper,omitempty"`
	Error     string          `json:"error,omitempty"`
	EventTime *PartitionTime  `json:"event_time,omitempty"`
}

// MirroredOffset is what a consumer group or ZooKeeper holds for a partition.
type MirroredOffset struct {
	Next int64      `json:"next"`
	Txid batch.Txid `json:"txid"`
	By   string     `json:"by,omitempty"`
}

// Finding is a doctor.Finding.
type Finding struct {
	Level   string     `json:"level"`
	Subject string     `json:"subject"`
	Code    batch.Code `json:"code,omitempty"`
	Text    string     `json:"text"`
	Remedy  string     `json:"remedy,omitempty"`
}

func history(_ context.Context, m Monitor, _ *params) (any, error) {
	return m.History(time.Time{}), nil
}
func graph(ctx context.Context, m Monitor, _ *params) (any, error)    { return m.Graph(ctx), nil }
func offsets(ctx context.Context, m Monitor, _ *params) (any, error)  { return m.Offsets(ctx), nil }
func findings(ctx context.Context, m Monitor, _ *params) (any, error) { return m.Findings(ctx), nil }

// Offsets returns the committed offsets next to their mirrors.
func (c *Client) Offsets(ctx context.Context) (o Offsets, err error) {
	err = c.getJSON(ctx, "/api/v1/offsets", &o)
	return o, err
}

// Findings runs the doctor's checks in the daemon.
func (c *Client) Findings(ctx context.Context) (all []Finding, err error) {
	err = c.getJSON(ctx, "/api/v1/doctor", &all)
	return all, err
}
