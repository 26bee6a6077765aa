package kafkajournal

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/txstate"
)

// exchangeRetention bounds the size of the inboxes that no listener trims.
const exchangeRetention = 5 * time.Minute

// kafkaFabric is a cluster's fabric: the topic and group of the master's journal, a topic with a journal for each slot,
// and a topic with a partition for each inbox.
type kafkaFabric struct {
	conn                    *connection
	group                   *group
	ledger, slots, exchange *layout
}

// host implements fabric.Host.
type host struct{ place Place }

func (h host) Fabric(o fabric.Options) (fabric.Fabric, error) {
	f, err := h.place.fabric(o)
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (p Place) fabric(o fabric.Options) (*kafkaFabric, error) {
	if o.Slots < 1 {
		return nil, misconfigured("set it to at least 1", "slots: %d is not a number of slots", o.Slots)
	}
	c, err := p.connect(o.Pipeline, o.Logger)
	if err != nil {
		return nil, err
	}
	name := func(kind string) string { return fmt.Sprintf("tridentd.%s.%s-%d", o.Pipeline, kind, o.Slots) }
	f := &kafkaFabric{
		conn: c, group: &group{session: p.lease}, ledger: ledgerLayout(o.Pipeline),
		slots: journalLayout(name("slots"), "slots", o.Slots,
			phrase.Of("stop all workers, delete the topic %s, and %s; but first see docs/guide/cluster.md, because the "+
				"workers' data directories may repair the topic", name("slots"), remedy.RestoreSlots)),
		exchange: &layout{
			name: name("exchange"), role: "exchange", partitions: int32(o.Inboxes()),
			required: map[string]string{"cleanup.policy": "delete", uncleanElection: "false"},
			initial: map[string]string{
				"retention.bytes": "-1",
				"retention.ms":    strconv.FormatInt(exchangeRetention.Milliseconds(), 10),
				"segment.ms":      strconv.FormatInt(time.Minute.Milliseconds(), 10),
				"segment.bytes":   segmentBytes,
			},
		},
	}
	if o.Fingerprint != "" {
		f.group.balancer = &balancer{
			GroupBalancer: kgo.CooperativeStickyBalancer(),
			protocol:      fmt.Sprintf("tridentd-%d-%s", o.Slots, o.Fingerprint),
			partitions:    map[string]int32{f.ledger.name: 1, f.slots.name: f.slots.partitions},
			slots:         f.slots.name,
			self:          fabric.Candidate{Process: rand.Uint64(), Version: o.Version},
		}
	}
	return f, nil
}

func (f *kafkaFabric) topic(l *layout, number int) *topic {
	return &topic{connection: f.conn, layout: l, number: int32(number)}
}

// Ledger implements fabric.Fabric. The journal has a client of its own, so that the restore of a slot cannot delay it.
func (f *kafkaFabric) Ledger() (txstate.Journal, error) {
	c, err := f.conn.fork()
	if err != nil {
		return nil, err
	}
	return newJournal(&topic{connection: c, layout: f.ledger}, f.group), nil
}

// Slot implements fabric.Fabric.
func (f *kafkaFabric) Slot(slot int) (txstate.Journal, error) {
	if slot < 0 || slot >= int(f.slots.partitions) {
		return nil, misconfigured("use the number of slots that the cluster was started with",
			"there is no slot %d in a cluster of %d", slot, f.slots.partitions)
	}
	j := newJournal(f.topic(f.slots, slot), nil)
	j.shared = true
	return j, nil
}

// Offer implements fabric.Fabric.
func (f *kafkaFabric) Offer(o fabric.Offer) {
	f.group.balancer.update(func(c *fabric.Candidate) bool { return c.Propose(o) })
}

// SetMemo implements fabric.Fabric.
func (f *kafkaFabric) SetMemo(memo string) {
	f.group.balancer.update(func(c *fabric.Candidate) bool {
		c.Memo = memo
		return false
	})
}

// Memo implements fabric.Fabric.
func (f *kafkaFabric) Memo() string { return f.group.balancer.candidate().Memo }

// SetStored implements fabric.Fabric.
func (f *kafkaFabric) SetStored(s fabric.Stored) { f.group.balancer.stored.Store(&s) }

// Standing implements fabric.Fabric.
func (f *kafkaFabric) Standing() fabric.Standing { return new(f.group.balancer.candidate()).Standing() }

// Yield implements fabric.Fabric.
func (f *kafkaFabric) Yield() {
	f.group.balancer.update(func(c *fabric.Candidate) bool {
		was := c.Yields
		c.Yields = c.Standing() == fabric.Leaving
		return c.Yields && !was
	})
}

// Close implements fabric.Fabric.
func (f *kafkaFabric) Close() { f.conn.client.Close() }

// Join implements fabric.Fabric. It joins before it creates the exchange topic, so that a worker which the group
// refuses does not create it.
func (f *kafkaFabric) Join(ctx context.Context) (fabric.Member, error) {
	slots := f.topic(f.slots, 0)
	if _, err := slots.ensure(ctx); err != nil {
		return nil, err
	}
	m, err := f.group.join(slots)
	if err != nil {
		return nil, err
	}
	if b := f.group.balancer; b != nil {
		b.rejoinWith(m.client.ForceRebalance)
	}
	w := &worker{member: m, alarm: alarm{c: make(chan error, 1)}}
	if err = awaitAssignment(ctx, m); err == nil {
		err = w.connect(ctx, f.topic(f.exchange, 0))
	}
	if err != nil {
		m.leave(ctx)
		return nil, err
	}
	return w, nil
}

// awaitAssignment waits for a member's first rebalance, which may have to outlast the sessions of crashed members.
func awaitAssignment(ctx context.Context, m *member) error {
	ctx, cancel := context.WithTimeout(ctx, 2*m.group.session+m.topic.timeout)
	defer cancel()
	for {
		s, err := m.state()
		if s != undecided {
			m.update(func() {}) // for the first receiver of Changed
			return nil
		}
		if permanent(err) {
			return err
		}
		select {
		case <-m.changed:
		case <-ctx.Done():
			return cmp.Or(err, m.topic.failure("joining the group", ctx.Err()))
		}
	}
}

// worker implements fabric.Member.
type worker struct {
	member *member
	alarm  alarm
	out    *outbox
	in     *inboxes
}

func (w *worker) connect(ctx context.Context, exchange *topic) error {
	s, err := exchange.ensure(ctx)
	if err != nil {
		return err
	}
	if w.in, err = newInboxes(exchange, &w.alarm); err != nil {
		return err
	}
	if w.out, err = newOutbox(exchange, s, &w.alarm); err != nil {
		w.in.close()
	}
	return err
}

func (w *worker) Changed() <-chan struct{}                    { return w.member.changed }
func (w *worker) Assigned() ([]int, error)                    { return w.member.assignment() }
func (w *worker) Confirm(ctx context.Context, slot int) error { return w.member.confirm(ctx, slot) }
func (w *worker) Send(inbox int, message []byte)              { w.out.send(int32(inbox), message) }
func (w *worker) Broken() <-chan error                        { return w.alarm.c }

func (w *worker) Listen(ctx context.Context, inbox int, deliver func([]byte)) (func(), error) {
	return w.in.listen(ctx, int32(inbox), deliver)
}

func (w *worker) Leave(ctx context.Context) {
	w.out.close(ctx)
	w.in.close()
	w.member.leave(ctx)
}

// alarm reports lost messages. It holds at most one error that has not been received. A later error is dropped, except
// that a permanent one replaces a transient one.
type alarm struct {
	mu sync.Mutex // serializes the senders
	c  chan error
}

func (a *alarm) raise(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	select {
	case earlier := <-a.c:
		if permanent(earlier) || !permanent(err) {
			err = earlier
		}
	default:
	}
	a.c <- err
}

func (h host) CheckFabric(ctx context.Context, o fabric.Options) []doctor.Finding {
	f, err := h.place.fabric(o)
	if err != nil {
		return []doctor.Finding{doctor.Of("cluster", err)}
	}
	defer f.Close()
	var all []doctor.Finding
	for _, l := range []*layout{f.slots, f.exchange} {
		found, err := f.check(ctx, l)
		if err != nil {
			found = []doctor.Finding{doctor.Of("", phrase.FromContext(ctx).Error(err))}
		}
		for _, finding := range found {
			finding.Subject = f.topic(l, 0).subject()
			all = append(all, finding)
		}
	}
	return all
}

func (f *kafkaFabric) check(ctx context.Context, l *layout) ([]doctor.Finding, error) {
	t := f.topic(l, 0)
	part, err := t.locate(ctx)
	if err == nil && l == f.slots {
		err = t.checkAccess(ctx)
	}
	if err != nil {
		return nil, err
	}
	if !part.exists {
		return []doctor.Finding{{Text: "does not exist yet: the first worker creates it"}}, t.create(ctx, true)
	}
	s, err := t.settings(ctx)
	if err != nil {
		return nil, err
	}
	found := []doctor.Finding{{Text: fmt.Sprintf("has %d partitions", l.partitions)}}
	if l == f.exchange {
		if part.replicas < 2 {
			found = append(found, doctor.Finding{
				Level: doctor.Warn, Code: batch.CodeConfiguration, Remedy: "give the topic 3 replicas",
				Text: "the cluster pauses while a broker is down: the replication factor is 1",
			})
		}
		return found, nil
	}
	for slot := range int(l.partitions) {
		if _, err := (&reader{topic: f.topic(l, slot)}).stable(ctx); err != nil {
			return nil, err
		}
	}
	return append(found, checkReplication(part, s)...), nil
}
