// Package stageport gives the runtime the operations of package pebblestate that are not meant for users. That
// package imports this one, so its types appear here as type parameters.
package stageport

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

// State is a state of a staged store that its host takes over.
type State[DB any] struct {
	Store  DB
	Name   string       // the state's name in Store; if Store lacks it, the host gets an empty state
	Schema state.Schema // the state's schema in the host
}

// Watch reports the writes that separate successive snapshots of a store.
type Watch[Snapshot any] interface {
	// Advance returns a snapshot. Each later commit calls written with its write sets, in place of the function of the
	// previous call. Commits wait for written, which must not retain its argument or write to the store.
	Advance(written func(*state.WriteSet)) (Snapshot, error)
	// Close ends the reports.
	Close()
}

// Written is what a journal has changed in one state of a follower's store.
type Written struct {
	// Keys were written or deleted. They are in no order, and may repeat.
	Keys [][]byte
	// Unknown says that any row may have changed. Keys is then empty.
	Unknown bool
}

// Usage is like server.DiskUsage.
type Usage struct {
	StoreBytes int64
	Bases      int
	BaseBytes  int64
}

// Reclaimed is like server.Reclaimed.
type Reclaimed struct {
	Bytes int64
	Base  batch.Txid
}

// Operations are documented at the functions of the same names in package pebblestate.
type Operations[DB, Snapshot, Migration, File any] struct {
	OpenStaged    func(ctx context.Context, host DB, cacheBytes int64, pause func() error) (DB, error)
	MigrateStaged func(context.Context, DB, Migration, []State[DB]) error
	MigratePlaced func(_ context.Context, _ DB, _ Migration, _ []State[DB], inSlots []string) error
	NewWatch      func(DB) Watch[Snapshot]
	CollectKeys   func(_ DB, states []string) (finish func() (batch.Txid, map[string]Written))
	NewFillFile   func(DB) (File, error)
	FreeBytes     func(DB) int64
	StoreOf       func(Snapshot) DB
	PlanOf        func(Snapshot) (sum uint64, definition []byte, _ error)
	ReadShard     func(_ Snapshot, state string, shard int, take func(key, value []byte) bool) error
	NewKeyReader  func(_ Snapshot, state string) ShardReader
	ReadSlots     func(_ context.Context, _ Snapshot, _ SlotRead, yield func(key, value []byte) bool) error
	DiskUsage     func(DB) (Usage, error)
	SinkNote      func(_ DB, sink string) ([]byte, error)
	SetSinkNote   func(_ context.Context, _ DB, sink string, note []byte) error
	Reclaim       func(context.Context, DB) (Reclaimed, error)

	CheckpointPlaced func(_ context.Context, _ DB, dir string) (batch.Txid, error)
	MakeBaseInSteps  func(_ context.Context, _ DB, now time.Time, begun func()) (_ batch.Txid, bytes int64, _ error)
}

var registered any

// Register is called when package pebblestate is initialized.
func Register[DB, Snapshot, Migration, File any](o Operations[DB, Snapshot, Migration, File]) {
	registered = o
}

// Registered returns the operations. To name their types, the caller imports pebblestate, which has registered them.
func Registered[DB, Snapshot, Migration, File any]() Operations[DB, Snapshot, Migration, File] {
	return registered.(Operations[DB, Snapshot, Migration, File])
}
