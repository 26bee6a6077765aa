package kafkajournal

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/internal/cluster/fabric"
)

// balancer is the cooperative balancer of a cluster, restricted to the workers that fabric.Elect chooses. Each
// member sends its process's fabric.Candidate when it joins, and gets the fabric.Verdict with its assignment. A
// process has two members, for the slots and for the ledger, which share one balancer.
type balancer struct {
	kgo.GroupBalancer
	protocol string // Kafka admits only members with the same protocol name
	// partitions holds the number of partitions of each topic. It is used instead of the group leader's metadata,
	// because a lagging broker could omit a topic there, and all partitions of that topic would then be revoked.
	partitions map[string]int32
	slots      string // the name of the slots' topic

	stored atomic.Pointer[fabric.Stored] // nil until it is set

	mu     sync.Mutex // guards the fields below; a leaf
	self   fabric.Candidate
	rejoin func() // starts a rebalance; nil until the process has joined
}

// application is the user data of a member's metadata.
type application struct {
	fabric.Candidate
	Sticky []byte // the user data of the sticky balancer
	// Stored is only a hint, so members that do not send it and leaders that ignore it can be in the same group.
	Stored fabric.Stored `json:",omitzero"`
}

// ruling is the user data of a member's assignment.
type ruling struct {
	fabric.Verdict
	Counted bool   // the election has seen the member as checked
	Memo    string // of the member's version
}

func (b *balancer) ProtocolName() string { return b.protocol }

func (b *balancer) candidate() fabric.Candidate {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.self
}

// update changes the process's candidate, and starts a rebalance if change returns true.
func (b *balancer) update(change func(*fabric.Candidate) bool) {
	b.mu.Lock()
	matters, rejoin := change(&b.self), b.rejoin
	b.self.Seq++
	b.mu.Unlock()
	if matters && rejoin != nil {
		rejoin()
	}
}

func (b *balancer) rejoinWith(rejoin func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.rejoin = rejoin
}

func (b *balancer) JoinGroupMetadata(topics []string, owned map[string][]int32, generation int32) []byte {
	var meta kmsg.ConsumerMemberMetadata
	_ = meta.ReadFrom(b.GroupBalancer.JoinGroupMetadata(topics, owned, generation)) // kmsg has just encoded it
	a := application{Candidate: b.candidate(), Sticky: meta.UserData}
	if stored := b.stored.Load(); stored != nil {
		a.Stored = *stored
	}
	meta.UserData, _ = json.Marshal(a) // it holds only strings and numbers
	return meta.AppendTo(nil)
}

func (b *balancer) ParseSyncAssignment(assignment []byte) (map[string][]int32, error) {
	var a kmsg.ConsumerMemberAssignment
	var r ruling
	if a.ReadFrom(assignment) == nil && json.Unmarshal(a.UserData, &r) == nil {
		b.update(func(c *fabric.Candidate) bool {
			c.Hear(r.Verdict)
			c.Counted, c.Memo = c.Counted || r.Counted, cmp.Or(c.Memo, r.Memo)
			return false
		})
	}
	return b.GroupBalancer.ParseSyncAssignment(assignment)
}

// MemberBalancer holds the election. It removes the subscriptions of the members that were not chosen, so that they
// are assigned nothing.
func (b *balancer) MemberBalancer(
	members []kmsg.JoinGroupResponseMember,
) (kgo.GroupMemberBalancer, map[string]struct{}, error) {
	members = slices.Clone(members)
	metas, candidates := make([]kmsg.ConsumerMemberMetadata, len(members)), make([]fabric.Candidate, len(members))
	stored := map[string]fabric.Stored{}
	for i := range members {
		var a application
		metas[i].Default()
		err := metas[i].ReadFrom(members[i].ProtocolMetadata)
		if err == nil {
			err = json.Unmarshal(metas[i].UserData, &a)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("the metadata of member %s: %w", members[i].MemberID, err)
		}
		metas[i].UserData, candidates[i] = a.Sticky, a.Candidate
		stored[members[i].MemberID] = a.Stored
	}
	verdict, chosen := fabric.Elect(candidates, uint64(time.Now().UnixMilli()))
	partitions := map[string]int32{}
	for i := range members {
		if !chosen[candidates[i].Process] {
			metas[i].Topics = nil
		}
		for _, topic := range metas[i].Topics {
			partitions[topic] = b.partitions[topic]
		}
		members[i].ProtocolMetadata = metas[i].AppendTo(nil)
	}
	sticky := b.GroupBalancer.(kgo.ConsumerBalancerBalance)
	planner, err := kgo.NewConsumerBalancer(assignor{sticky: sticky, slots: b.slots, stored: stored}, members)
	if err != nil {
		return nil, nil, err
	}
	return round{planner, partitions, members, candidates, verdict}, nil, nil
}

// round balances the members of one generation.
type round struct {
	kgo.GroupMemberBalancerOrError
	partitions map[string]int32
	members    []kmsg.JoinGroupResponseMember
	candidates []fabric.Candidate // one for each element of members
	verdict    fabric.Verdict
}

func (r round) BalanceOrError(map[string]int32) (kgo.IntoSyncAssignment, error) {
	plan, err := r.GroupMemberBalancerOrError.BalanceOrError(r.partitions)
	if err != nil {
		return nil, err
	}
	planned := map[string][]byte{}
	for _, a := range plan.IntoSyncAssignment() {
		planned[a.MemberID] = a.MemberAssignment
	}
	memos := map[string]string{}
	for _, c := range r.candidates {
		memos[c.Version] = cmp.Or(memos[c.Version], c.Memo)
	}
	var all assignments
	for i := range r.members {
		var a kmsg.ConsumerMemberAssignment
		id := r.members[i].MemberID
		if encoded := planned[id]; encoded != nil {
			if err := a.ReadFrom(encoded); err != nil {
				return nil, err
			}
		}
		if a.UserData, err = json.Marshal(ruling{r.verdict, r.candidates[i].Checked, memos[r.candidates[i].Version]}); err != nil {
			return nil, err
		}
		all = append(all, kmsg.SyncGroupRequestGroupAssignment{MemberID: id, MemberAssignment: a.AppendTo(nil)})
	}
	return all, nil
}

type assignments []kmsg.SyncGroupRequestGroupAssignment

func (a assignments) IntoSyncAssignment() []kmsg.SyncGroupRequestGroupAssignment { return a }
