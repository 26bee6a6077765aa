package exchange

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
)

// Memory is the Exchange of a single process. It passes pointers and copies nothing. The zero value is ready to use.
type Memory struct {
	mu      sync.Mutex
	inboxes map[Stage]*inbox
}

type inbox struct {
	outputs []*TaskOutput
	arrived chan struct{} // closed by the next Send; nil unless Receive is waiting
}

// inbox returns the inbox of a stage. The caller holds m.mu.
func (m *Memory) inbox(stage Stage) *inbox {
	in := m.inboxes[stage]
	if in == nil {
		if m.inboxes == nil {
			m.inboxes = map[Stage]*inbox{}
		}
		in = &inbox{}
		m.inboxes[stage] = in
	}
	return in
}

// Send implements [Exchange].
func (m *Memory) Send(_ context.Context, stage Stage, out *TaskOutput) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	in := m.inbox(stage)
	in.outputs = append(in.outputs, out)
	if in.arrived != nil {
		close(in.arrived)
		in.arrived = nil
	}
	return nil
}

// Receive implements [Exchange].
func (m *Memory) Receive(ctx context.Context, stage Stage, tasks int) ([]*TaskOutput, error) {
	for {
		outputs, arrived := m.take(stage, tasks)
		if arrived == nil {
			return inTaskOrder(stage, outputs, tasks)
		}
		select {
		case <-arrived:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// take removes and returns the outputs of a complete stage. Otherwise it returns a channel to wait on.
func (m *Memory) take(stage Stage, tasks int) ([]*TaskOutput, <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	in := m.inbox(stage)
	if len(in.outputs) < tasks {
		in.arrived = make(chan struct{})
		return nil, in.arrived
	}
	delete(m.inboxes, stage)
	return in.outputs, nil
}

func inTaskOrder(stage Stage, outputs []*TaskOutput, tasks int) ([]*TaskOutput, error) {
	slices.SortFunc(outputs, func(a, b *TaskOutput) int { return cmp.Compare(a.Task, b.Task) })
	for i, out := range outputs {
		if out.Task != i || i >= tasks {
			return nil, fmt.Errorf("exchange: txid %d, stage %d of %d tasks: unexpected output of task %d",
				stage.Txid, stage.N, tasks, out.Task)
		}
	}
	return outputs, nil
}

// Discard implements [Exchange].
func (m *Memory) Discard(stage Stage) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.inboxes, stage)
}
