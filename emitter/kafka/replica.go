package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A fetch that names the client's rack lets the leader redirect it to a replica in that rack (KIP-392). Positions are
// still verified at the leader, and a replica serves only what the leader has committed.

const (
	noReplica = -1
	// replicaLease is how long a redirection lasts before the leader chooses again.
	replicaLease = 5 * time.Minute
	// replicaPause is how long only leaders are used after a replica has failed. The leader may consider a replica
	// healthy that this client cannot reach, and would redirect to it again at once.
	replicaPause = time.Minute
)

// rack returns the rack to name in a fetch, if any.
func (e *Emitter) rack() string {
	if e.role == planning { // the leader is the first to know the end
		return ""
	}
	if until := e.leadersUntil.Load(); until != nil && e.now().Before(*until) {
		return ""
	}
	rack, _ := e.client.OptValue(kgo.Rack).(string)
	return rack
}

// broker returns the broker to which the partition's next request goes. The caller holds p.mu.
func (p *partition) broker(now time.Time) int32 {
	if p.replica == noReplica || p.leader < 0 || p.verify || now.After(p.replicaUntil) {
		return p.leader
	}
	return p.replica
}

// redirect starts the fetcher of the replica that a leader has chosen.
func (e *Emitter) redirect(replica int32) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.closed {
		e.fetcherOf(replica).nudge()
	}
}

// replicaFailed handles the error of a fetch from a replica. It is not a failure of the partition, because the leader
// can still serve it. The caller holds p.mu.
func (e *Emitter) replicaFailed(p *partition, err error) {
	if errors.Is(err, kerr.OffsetNotAvailable) { // the replica's high watermark trails the leader's
		p.retryAt = e.now().Add(minBackoff)
		return
	}
	p.log.Debug("a replica failed; fetching from the leader", "replica", p.replica, "error", err)
	p.replica = noReplica
	e.leadersUntil.Store(new(e.now().Add(replicaPause)))
}

// redirection is the replica that a leader has chosen for the ranges that a worker reads.
type redirection struct {
	broker int32
	until  time.Time
}

// fetchInRack sends a worker's fetch to the broker that the leader chooses for its rack. It returns nil if the caller
// must fetch from the leader instead: without a rack, after a failure, or if the replica does not have the offset yet.
func (e *Emitter) fetchInRack(
	ctx context.Context, at *place, request func(broker int32, rack string) (*kmsg.FetchResponseTopicPartition, error),
) *kmsg.FetchResponseTopicPartition {
	if e.role != reading {
		return nil
	}
	rack, broker := e.rack(), at.leader
	if rack == "" {
		return nil
	}
	if to := at.replica.Load(); to != nil && e.now().Before(to.until) {
		broker = to.broker
	}
	rp, err := request(broker, rack)
	if err == nil && broker == at.leader && rp.ErrorCode == 0 && rp.PreferredReadReplica >= 0 {
		broker = rp.PreferredReadReplica
		at.replica.Store(&redirection{broker, e.now().Add(replicaLease)})
		rp, err = request(broker, rack)
	}
	if err == nil {
		err = kerr.ErrorForCode(rp.ErrorCode)
	}
	if err == nil {
		return rp
	}
	if broker != at.leader && !errors.Is(err, kerr.OffsetNotAvailable) && ctx.Err() == nil {
		e.log.Debug("a replica failed; fetching from the leader", "replica", broker, "error", err)
		at.replica.Store(nil)
		e.leadersUntil.Store(new(e.now().Add(replicaPause)))
	}
	return nil
}
