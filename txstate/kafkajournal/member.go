package kafkajournal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
)

const (
	// maxHeartbeat bounds the heartbeat interval, which is how long a standby takes to notice a rebalance.
	maxHeartbeat = 250 * time.Millisecond
	// maxWorkerHeartbeat is the same for a cluster, which has two members for each worker and few other idle requests.
	maxWorkerHeartbeat = 500 * time.Millisecond
	leaveLimit         = 3 * time.Second
)

// standing is the result of the last election, as a member knows it.
type standing uint8

const (
	undecided standing = iota // not joined yet, or the session has failed
	elected
	defeated
)

// group is a pipeline's consumer group. The assignment of the ledger's partition elects the leader, and in a cluster
// that of the slots' partitions distributes the slots.
type group struct {
	session  time.Duration
	balancer *balancer // nil for a single process
}

// member takes part in the group, subscribed to one topic. It consumes nothing.
type member struct {
	group   *group
	topic   *topic
	client  *kgo.Client
	cancel  context.CancelFunc
	polled  chan struct{} // closed when poll returns
	changed chan struct{} // receives after a change of the fields below

	mu       sync.Mutex // guards the fields below; a leaf
	joined   bool       // assigned is the result of a rebalance
	assigned []int      // in order
	err      error      // why the last session failed; nil once the member has joined again
	refused  time.Time  // since when the group has refused the member's protocol
}

func (g *group) join(t *topic) (*member, error) {
	ctx, cancel := context.WithCancel(context.Background())
	m := &member{group: g, topic: t, cancel: cancel, polled: make(chan struct{}), changed: make(chan struct{}, 1)}
	balancer, heartbeat := kgo.CooperativeStickyBalancer(), min(g.session/10, maxHeartbeat)
	if g.balancer != nil {
		balancer, heartbeat = g.balancer, min(g.session/10, maxWorkerHeartbeat)
	}
	var err error
	m.client, err = t.newClient(
		kgo.WithContext(ctx), kgo.ConsumerGroup(Name(t.pipeline)), kgo.ConsumeTopics(t.name),
		kgo.Balancers(balancer), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.SessionTimeout(g.session), kgo.RebalanceTimeout(g.session), kgo.HeartbeatInterval(heartbeat),
		kgo.RetryBackoffFn(func(tries int) time.Duration { return time.Duration(min(tries, 4)) * maxHeartbeat }),
		kgo.OnPartitionsAssigned(m.assign), kgo.OnPartitionsRevoked(m.unassign), kgo.OnPartitionsLost(m.unassign),
	)
	if err != nil {
		cancel()
		return nil, err
	}
	m.client.PauseFetchTopics(t.name)
	go m.poll(ctx)
	return m, nil
}

// assign is called after every rebalance, with the partitions that were added.
func (m *member) assign(_ context.Context, _ *kgo.Client, added map[string][]int32) {
	m.update(func() {
		m.joined = true
		m.err = nil
		m.refused = time.Time{}
		for _, p := range added[m.topic.name] {
			if i, found := slices.BinarySearch(m.assigned, int(p)); !found {
				m.assigned = slices.Insert(m.assigned, i, int(p))
			}
		}
	})
}

func (m *member) unassign(_ context.Context, _ *kgo.Client, removed map[string][]int32) {
	if gone := removed[m.topic.name]; len(gone) > 0 {
		m.update(func() {
			m.joined = false
			m.assigned = slices.DeleteFunc(m.assigned, func(p int) bool { return slices.Contains(gone, int32(p)) })
		})
	}
}

// poll collects the errors of the group session.
func (m *member) poll(ctx context.Context) {
	defer close(m.polled)
	for ctx.Err() == nil {
		m.client.PollFetches(ctx).EachError(func(_ string, _ int32, err error) {
			if session, ok := errors.AsType[*kgo.ErrGroupSession](err); ok {
				m.update(func() { m.err = m.explain(session.Err) })
			}
		})
	}
}

// explain classifies the error of a session. The group refuses this member while it has members with another protocol.
// Those may have crashed, so the error is permanent only once it has lasted longer than a session. The caller holds
// m.mu.
func (m *member) explain(err error) error {
	t := m.topic
	if !errors.Is(err, kerr.InconsistentGroupProtocol) {
		return t.failure("joining the group", err)
	}
	if m.refused.IsZero() {
		m.refused = time.Now()
	}
	switch name := Name(t.pipeline); {
	case time.Since(m.refused) <= m.group.session+maxHeartbeat:
		return t.unavailable("group %s has members of another kind; waiting for their sessions to expire", name)
	case m.group.balancer == nil:
		return t.errorf(batch.Permanent, batch.CodeLockHeld, "stop all workers, and any other consumer in the group, first",
			"the lock is held by a cluster: group %s has members that are not single processes", name)
	default:
		return t.errorf(batch.Permanent, batch.CodePlanChanged,
			"start this worker with the same number of slots and release as the others; to change those, stop all workers first",
			"group %s is in use by workers with another number of slots or cluster protocol, or by a single process", name)
	}
}

func (m *member) update(f func()) {
	m.mu.Lock()
	f()
	m.mu.Unlock()
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

func (m *member) state() (standing, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case len(m.assigned) > 0:
		return elected, m.err
	case m.joined:
		return defeated, m.err
	default:
		return undecided, m.err
	}
}

// standing returns the result of the election. A journal without an election has a nil member, which always counts as
// elected.
func (m *member) standing() standing {
	if m == nil {
		return elected
	}
	s, _ := m.state()
	return s
}

func (m *member) assignment() ([]int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.assigned), m.err
}

// confirm succeeds if the member has a partition and the coordinator accepts a heartbeat. The client's own heartbeats
// cannot serve for this, because it does not report when they were sent.
func (m *member) confirm(ctx context.Context, partition int) error {
	return m.topic.retry(ctx, "confirming the group membership", func(ctx context.Context) error {
		req := kmsg.NewPtrHeartbeatRequest()
		req.Group = Name(m.topic.pipeline)
		req.MemberID, req.Generation = m.client.GroupMetadata()
		resp, err := req.RequestWith(ctx, m.client)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		switch assigned, _ := m.assignment(); {
		case !slices.Contains(assigned, partition):
			return m.topic.unavailable("the group has not assigned partition %d to this process", partition)
		case errors.Is(err, kerr.RebalanceInProgress):
			return nil
		case errors.Is(err, kerr.IllegalGeneration): // a rebalance has just ended, and the client is about to notice
			return fmt.Errorf("%w: the group is rebalancing", kerr.CoordinatorLoadInProgress) // retried
		default:
			return err
		}
	})
}

// leave leaves the group. If that fails, the session expires.
func (m *member) leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveLimit)
	defer cancel()
	_ = m.client.LeaveGroupContext(ctx)
	m.cancel()
	<-m.polled
	m.client.Close()
}
