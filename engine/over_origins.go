package engine

import (
	"github.com/tridentd/tridentd/internal/op/over"
	"github.com/tridentd/tridentd/internal/plan/roworder"
)

// overOrigins passes the origins of values through [Over], if an updater in time order breaks ties by them.
//
// Any other step must get the results of a key in the order in which they were computed, or a running total could be
// replaced by an older one. So the origin is only attached to a result's order key, and does not decide its order.
type overOrigins struct {
	step     *roworder.Step
	hasPairs bool // see Pipeline.carriesPairs
}

// appendTo appends the origin of the value that is being sent to the window, if it is to be stored.
func (o overOrigins) appendTo(dst []byte, rc *rec) []byte {
	if !o.step.Carries {
		return dst
	}
	// Across batches, the order of arrival is better than that of a task. But the updater recognizes pairs by their
	// task.
	if roworder.IsOfTask(rc.order.carried) && !o.hasPairs {
		return dst
	}
	return over.AppendOrigin(dst, rc.order.carried)
}

// appendOrderKey appends the order key of the next result, unless no step needs its origin.
func (o overOrigins) appendOrderKey(dst []byte, rc *rec, key []byte, at int64, origin []byte) []byte {
	if !o.step.Carries {
		return dst
	}
	window := rc.tc.Partition.Source
	dst = roworder.AppendOperatorOrigin(roworder.AppendResult(dst, rc.tc.Stage, at), window, key)
	dst = roworder.AppendInputOrigin(roworder.AppendNumber(dst, rc.order.sent), origin)
	if len(origin) == 0 {
		dst = roworder.AppendUnknownOrigin(dst, window, key)
	}
	return dst
}
