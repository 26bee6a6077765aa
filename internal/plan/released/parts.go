package released

import (
	"cmp"
	"context"
	"iter"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// Source describes a plan.Source.
type Source struct {
	ID        string
	Framing   emitter.Framing
	Fields    plan.Fields
	OnBad     plan.OnBad
	LoadFirst bool
	Time      *plan.EventTime
	Parallel  int
	Mirrored  []string
	Open      func(plan.Env) (emitter.Emitter, error)
	Mirror    func(plan.Env) (txstate.Mirror, error)
	Exporter  func(plan.Env, string) (txstate.Mirror, error)
	Survey    func(context.Context, plan.Env, emitter.SurveyQuery) ([]emitter.Survey, error)
	Resend    func(context.Context, plan.Env, []emitter.Resent) (int, error)
	Check     func(context.Context, doctor.Env) []doctor.Finding
	NewTask   func() Task

	compiled *plan.Source
}

// Exchange describes a plan.Exchange.
type Exchange struct {
	Name, Reads          string
	State, Output, Index *State
	InOrder              bool
	Parallel             int
	Merge                func(dst, a, b []byte) ([]byte, error)
	FormatKey            func([]byte) string
	Operator             func() Operator
	Next                 func() StageTask

	compiled *plan.Exchange
}

// Rows returns Output if there is one, otherwise State.
func (e *Exchange) Rows() *State { return cmp.Or(e.Output, e.State) }

// State describes a plan.State.
type State struct {
	Schema                             state.Schema
	Mergeable, Lists, Appends, Derived bool
	Emit                               plan.Emit
	Clock                              plan.Clock
	TimeSources                        []int
	Gap                                int64
	Zero                               func() []byte
	Update                             func(dst, old, delta []byte) (value []byte, keep bool, err error)
}

// NeedWholeRows clears Mergeable and Appends.
func (s *State) NeedWholeRows() { s.Mergeable, s.Appends = false, false }

// Persist describes a plan.Persist.
type Persist struct {
	Name   string
	Schema state.Schema
	Apply  func(context.Context, *batch.Batch, batch.Partition, any, ReadWriter) error
	Before *Exchange
	Next   func() RowTask
}

// Query describes a plan.Query.
type Query struct {
	Name                  string
	Lines, States, Tables []string
	Params, Columns       []state.Column
	Sorted                bool
	Exchanges             []*Exchange
	Decode                func([]byte) (any, error)
	Rows                  func(any, func([]value.Value) error) error
	NewTask               func(any) Task

	compiled *plan.Query
}

// These types appear only in the signatures of functions that are nil, so no program gets a value of them.
//
//nolint:revive // they have no behaviour to document
type (
	Task interface {
		Begin(*TaskContext) error
		Process(*batch.Chunk) error
		End() error
	}
	StageTask interface {
		Begin(*TaskContext) error
		Row(key, value []byte) error
		End() error
	}
	RowTask interface {
		Begin(*TaskContext) error
		Row(any) error
		End() error
	}
	Operator interface {
		Key(c *KeyContext, key, old []byte, deltas [][]byte) (value []byte, keep bool, err error)
		Wake([]byte) int64
	}
	ReadWriter interface {
		state.Reader
		Set(key, value []byte)
		Delete([]byte)
		Emit(any)
	}
	KeyContext struct {
		Batch          *batch.Batch
		Semantics      txstate.Semantics
		Shard          int
		OnBad          plan.OnBad
		Now            int64
		WholeRows      bool
		Emit           func([]byte) error
		EmitPair       func(left, right []byte, time int64) error
		Reject         func(plan.Rejected)
		Row, Node      func([]byte) ([]byte, bool, error)
		Put, PutNode   func(key, value []byte)
		PutAs          func(key, value, short []byte)
		Extend         func([]byte, [][]byte) ([]byte, error)
		Delete, Expire func([]byte)
	}
	TaskContext struct {
		taskMethods
		Batch               *batch.Batch
		Semantics           txstate.Semantics
		Partition           batch.Partition
		Shard               int
		Final, Careful      bool
		State               func(string) state.Reader
		OnBad               plan.OnBad
		Steps               plan.StepPolicies
		Future              time.Duration
		Watermarks          []int64
		Statics, Persist    []any
		EventTime, Filtered int64
		Out                 []*Deltas
		Sinks               []*sink.Buffer
		Refused             func(int, *sink.Record) (string, bool)
		Rejected            []plan.Rejected
		Peeked              []plan.Peeked
		Warnings            []plan.Warning
		Trace               *Trace
	}
	taskMethods interface {
		FutureCause(int64) string
		FutureLimit() int64
		Policy(plan.RejectKind, string) plan.OnBad
		Warn(plan.Warning)
		Watermark([]int) plan.Watermark
	}
	Deltas        struct{ deltasMethods }
	deltasMethods interface {
		Add(key, value []byte) error
		AddAt(shard int, key, value []byte) error
		Bytes() int64
		Finish()
		InOrder() []Delta
		Key(*Delta) []byte
		Keys() iter.Seq[[]byte]
		Len() int
		Prefetch(int)
		Reset(int)
		Shard(int) []Delta
		Shards() int
		Value(*Delta) []byte
	}
	Delta        struct{ deltaMethods }
	deltaMethods interface{ Shard() int }
)
