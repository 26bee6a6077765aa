package kafkajournal

import (
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// balancer is the cooperative sticky balancer of a cluster. Kafka admits only members that have the same protocol name,
// so the name identifies the plan.
type balancer struct {
	kgo.GroupBalancer
	protocol string
	// partitions replaces the group leader's metadata, in which a lagging broker could omit a topic. All of its
	// partitions would then be revoked.
	partitions map[string]int32
}

func (b *balancer) ProtocolName() string { return b.protocol }

func (b *balancer) MemberBalancer(
	members []kmsg.JoinGroupResponseMember,
) (kgo.GroupMemberBalancer, map[string]struct{}, error) {
	sticky, subscribed, err := b.GroupBalancer.MemberBalancer(members)
	if err != nil {
		return nil, nil, err
	}
	partitions := map[string]int32{}
	for topic := range subscribed {
		partitions[topic] = b.partitions[topic]
	}
	return round{sticky.(kgo.GroupMemberBalancerOrError), partitions}, nil, nil
}

// round balances the members of one generation.
type round struct {
	kgo.GroupMemberBalancerOrError
	partitions map[string]int32
}

func (r round) BalanceOrError(map[string]int32) (kgo.IntoSyncAssignment, error) {
	return r.GroupMemberBalancerOrError.BalanceOrError(r.partitions)
}
