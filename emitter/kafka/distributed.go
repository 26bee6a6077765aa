package kafka

import (
	"context"

	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/kafkaconn"
)

// role is what an emitter does in a cluster.
type role uint8

const (
	whole    role = iota // it plans ranges and reads them
	planning             // it plans from an outline of the partitions
	reading              // it reads ranges that another process has planned
)

var _ emitter.Distributed = (*Emitter)(nil)

// PlanOnly implements emitter.Distributed.
func (e *Emitter) PlanOnly() { e.role = planning }

// OpenReader implements emitter.Distributed. It contacts no broker: each Read finds the leader of its partition, and
// checks the topic's identity.
func (e *Emitter) OpenReader(context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.opened || e.closed {
		panic("kafka: OpenReader of an emitter that was opened or closed before")
	}
	client, err := kafkaconn.NewClient("", e.opts...)
	if err != nil {
		return configError("kafka", "correct the client's options", "%w", err)
	}
	e.client = client
	e.role = reading
	e.opened = true
	return nil
}
