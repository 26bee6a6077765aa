// Package polled makes a source of any partitioned, append-only log. You implement the two methods of [Log]:
//
//	orders := engine.From(p, "orders", polled.New("orders", myLog), codec.StdJSON[Order]())
//
// The source polls for new records and partitions, reads ahead, keeps to the limits of a batch, retries failures and
// reports its lag. It stops the pipeline if the log has lost records that were not processed, or was truncated or
// recreated. A partition without a stored position is read from its oldest record.
//
// For a log whose offsets have gaps, or that pushes its records, implement [emitter.Emitter] instead.
package polled

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

// Log is a set of partitions. The records of each have consecutive offsets, and never change.
//
// Its methods are called concurrently, and must return when ctx is done. A call is given 30 seconds. An error is
// retried, unless it is a permanent *batch.Error. While the reads of one partition hang or fail, the others are still
// read. A panic stops the pipeline with batch.CodeUserError.
type Log interface {
	// Partitions lists all partitions, in any order. New ones may appear at any time, but none may disappear.
	Partitions(ctx context.Context) ([]Partition, error)
	// Read returns the records with start <= Offset < end, in order. It may stop early, but must return at least one
	// record. The range is within the bounds that Partitions has reported. The source keeps the records, so their bytes
	// must not be reused.
	Read(ctx context.Context, partition int32, start, end int64) ([]batch.Record, error)
}

// Partition describes what one partition of a [Log] holds now.
type Partition struct {
	Number int32
	Start  int64 // the offset of the oldest record that is still held
	End    int64 // the offset after the newest record; it never decreases
	// Identity is optional. If it changes when the partition is deleted and recreated, as a Kafka topic's ID does, the
	// pipeline stops instead of resuming in the middle of other records.
	Identity string
}

// An Option changes a setting of [New].
type Option func(*source)

// Every sets how often the source calls [Log.Partitions]. The default is 100 ms. A backlog is read without pauses.
func Every(interval time.Duration) Option {
	return func(s *source) { s.interval = interval }
}

// New returns a source that reads a log. The store keeps its positions under name, as it does under a topic's name.
// The source never closes the log.
func New(name string, log Log, options ...Option) emitter.Source {
	s := &source{name: name, log: log, interval: 100 * time.Millisecond}
	for _, set := range options {
		set(s)
	}
	return s
}

type source struct {
	name     string
	log      Log
	interval time.Duration
}

// Describe implements emitter.Source.
func (s *source) Describe() string { return "log " + s.name }

// Open implements emitter.Source.
func (s *source) Open(id string, framing emitter.Framing, env emitter.Env) (emitter.Emitter, error) {
	c, err := s.client(id, framing)
	if err != nil {
		return nil, err
	}
	return newPoller(c, s.interval, env.Buffer), nil
}

func (s *source) client(id string, framing emitter.Framing) (client, error) {
	refuse := func(cause error, remedy string) (client, error) {
		return client{}, batch.NewError(batch.Permanent, batch.CodeConfiguration, "source "+id, cause, remedy)
	}
	switch {
	case s.name == "" || s.log == nil:
		return refuse(errors.New("the log or its name is missing"), "pass both to polled.New")
	case s.interval <= 0:
		return refuse(fmt.Errorf("the interval %s is not positive", s.interval), "correct the argument of polled.Every")
	case framing == emitter.CSV:
		return refuse(errors.New("a log has no CSV header line"), "decode its records as JSON, strings or bytes")
	}
	return client{log: s.log, source: id, topic: s.name}, nil
}
