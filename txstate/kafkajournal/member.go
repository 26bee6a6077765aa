package kafkajournal

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// maxHeartbeat bounds the heartbeat interval, which is how long a standby takes to notice a rebalance.
	maxHeartbeat = 250 * time.Millisecond
	leaveLimit   = 3 * time.Second
)

// standing is the result of the last election, as a member knows it.
type standing uint8

const (
	undecided standing = iota // not joined yet, or the session has failed
	elected
	defeated
)

// member takes part in the consumer group whose assignment of the journal's partition elects the leader. It consumes
// nothing.
type member struct {
	topic   *topic
	client  *kgo.Client
	cancel  context.CancelFunc
	polled  chan struct{} // closed when poll returns
	changed chan struct{} // receives after a change of standing or err

	mu       sync.Mutex // guards the fields below; a leaf
	standing standing
	err      error // why the last session failed; nil once the member has joined again
}

func join(t *topic, session time.Duration) (*member, error) {
	ctx, cancel := context.WithCancel(context.Background())
	m := &member{topic: t, cancel: cancel, polled: make(chan struct{}), changed: make(chan struct{}, 1)}
	unassigned := func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
		if len(partitions[t.name]) > 0 {
			m.update(func() { m.standing = undecided })
		}
	}
	var err error
	m.client, err = t.newClient(
		kgo.WithContext(ctx), kgo.ConsumerGroup(t.name), kgo.ConsumeTopics(t.name),
		kgo.Balancers(kgo.CooperativeStickyBalancer()), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.SessionTimeout(session), kgo.RebalanceTimeout(session), kgo.HeartbeatInterval(min(session/10, maxHeartbeat)),
		kgo.OnPartitionsRevoked(unassigned), kgo.OnPartitionsLost(unassigned),
		// The client calls this after every rebalance, with the partitions that were added.
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, added map[string][]int32) {
			m.update(func() {
				if m.err = nil; len(added[t.name]) > 0 {
					m.standing = elected
				} else if m.standing != elected {
					m.standing = defeated
				}
			})
		}),
	)
	if err != nil {
		cancel()
		return nil, err
	}
	m.client.PauseFetchTopics(t.name)
	go m.poll(ctx)
	return m, nil
}

// poll collects the errors of the group session.
func (m *member) poll(ctx context.Context) {
	defer close(m.polled)
	for ctx.Err() == nil {
		m.client.PollFetches(ctx).EachError(func(_ string, _ int32, err error) {
			if session, ok := errors.AsType[*kgo.ErrGroupSession](err); ok {
				m.update(func() { m.err = m.topic.failure("joining the group", session.Err) })
			}
		})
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
	return m.standing, m.err
}

// confirm succeeds if the member is elected and the coordinator accepts a heartbeat. The client's own heartbeats cannot
// serve for this, because it does not report when they were sent.
func (m *member) confirm(ctx context.Context) error {
	return m.topic.retry(ctx, "renewing the lease", func(ctx context.Context) error {
		req := kmsg.NewPtrHeartbeatRequest()
		req.Group = m.topic.name
		req.MemberID, req.Generation = m.client.GroupMetadata()
		resp, err := req.RequestWith(ctx, m.client)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil && !errors.Is(err, kerr.RebalanceInProgress) {
			return err
		}
		if s, _ := m.state(); s != elected {
			return m.topic.unavailable("this process is rejoining the group")
		}
		return nil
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
