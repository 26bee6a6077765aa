package kafkajournal

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/internal/cluster/fabric"
)

// assignor plans one generation of a cluster's group. The sticky balancer assigns the ledger's partition, and
// fabric.Assign the slots, because the sticky balancer knows nothing of the workers' disks.
type assignor struct {
	sticky kgo.ConsumerBalancerBalance
	slots  string                   // the name of the slots' topic
	stored map[string]fabric.Stored // by member ID
}

// Balance implements kgo.ConsumerBalancerBalance.
func (a assignor) Balance(b *kgo.ConsumerBalancer, partitions map[string]int32) kgo.IntoSyncAssignment {
	plan := b.NewPlan()
	for topic, count := range partitions { // order: each topic by itself
		if topic == a.slots {
			a.addSlots(plan, b, int(count))
			continue
		}
		sticky := a.sticky.Balance(b, map[string]int32{topic: count}).(*kgo.BalancePlan).AsMemberIDMap()
		b.EachMember(func(member *kmsg.JoinGroupResponseMember, _ *kmsg.ConsumerMemberMetadata) {
			for _, p := range sticky[member.MemberID][topic] {
				plan.AddPartition(member, topic, p)
			}
		})
	}
	plan.AdjustCooperative(b) // a slot that moves is revoked first, and assigned in the next generation
	return plan
}

// addSlots divides the slots among the members that subscribe to them. There must be one.
func (a assignor) addSlots(plan *kgo.BalancePlan, b *kgo.ConsumerBalancer, slots int) {
	// A member that has missed a rebalance may still claim a slot that has moved.
	newest := map[int]int32{}
	b.EachMember(func(_ *kmsg.JoinGroupResponseMember, meta *kmsg.ConsumerMemberMetadata) {
		for _, slot := range a.claimed(meta) {
			newest[slot] = max(newest[slot], meta.Generation)
		}
	})
	var members []*kmsg.JoinGroupResponseMember
	var workers []fabric.Holdings
	b.EachMember(func(member *kmsg.JoinGroupResponseMember, meta *kmsg.ConsumerMemberMetadata) {
		if !slices.Contains(meta.Topics, a.slots) {
			return
		}
		owned := slices.DeleteFunc(a.claimed(meta), func(slot int) bool { return meta.Generation < newest[slot] })
		members = append(members, member)
		workers = append(workers, fabric.Holdings{Owned: owned, Stored: a.stored[member.MemberID]})
	})
	for slot, w := range fabric.Assign(slots, workers) {
		plan.AddPartition(members[w], a.slots, int32(slot))
	}
}

// claimed returns the slots that a member says it owns.
func (a assignor) claimed(meta *kmsg.ConsumerMemberMetadata) (slots []int) {
	for _, owned := range meta.OwnedPartitions {
		if owned.Topic == a.slots {
			for _, p := range owned.Partitions {
				slots = append(slots, int(p))
			}
		}
	}
	return slots
}
