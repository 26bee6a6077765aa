package plan

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// Division lets the slots of a cluster deliver the output of a sink themselves, each a part of it.
type Division struct {
	// NewRouter returns a router, which assigns records to slots, for one goroutine.
	NewRouter func() (sink.Router, error)
	// Open returns the sink of a slot. It does no I/O.
	Open func(slot int, env Env) (sink.Sink, error)
}

// Divide sets Division if slots can deliver to target, and otherwise returns an error that says why they cannot. open
// opens the destination under a sink name.
func (s *Sink) Divide(target any, open func(name string, env Env) (sink.Sink, error)) error {
	const otherwise = "let the master deliver it"
	d, ok := target.(sink.Divisible)
	if !ok {
		return clusterError("use Kafka, PostgreSQL, Redis or a bucket, or "+otherwise, "slots cannot deliver to this kind of target")
	}
	if _, err := d.Router(); err != nil {
		if e, ok := errors.AsType[*batch.Error](err); ok && e.Err != nil && e.Remedy != "" {
			return clusterError(e.Remedy+", or "+otherwise, "%w", e.Err)
		}
		return clusterError(otherwise, "%w", err)
	}
	name := s.Name
	s.Division = &Division{NewRouter: d.Router, Open: func(slot int, env Env) (sink.Sink, error) {
		env.Divided = true
		return open(fmt.Sprint(name, ".slot-", slot), env)
	}}
	return nil
}

// SlotSinks returns the indices of the sinks that the slots deliver. A plan without a cluster has none.
func (p *Plan) SlotSinks() (indices []int) {
	for i, s := range p.Sinks {
		if s.BySlots && p.Cluster != nil {
			indices = append(indices, i)
		}
	}
	return indices
}

// deliveryRemarks describes who delivers the output of a cluster.
func (p *Plan) deliveryRemarks() []Remark {
	master := Remark{What: "master", Says: "one worker plans and commits the batches, and delivers all output"}
	var others []Remark
	for _, s := range p.Sinks {
		if s.BySlots {
			const says = "delivered by the slots, so a reader may see one slot's part of a batch before another's"
			others = append(others, Remark{What: "sink " + s.Name, Says: says})
		}
	}
	if others != nil {
		master.What = "one worker plans and commits the batches, and delivers any other output"
	}
	return slices.Insert(others, 0, master)
}
