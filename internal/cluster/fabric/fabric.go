// Package fabric defines what a cluster needs from the system that it runs on: membership, fenced journals and
// messaging. Kafka provides all three.
package fabric

import (
	"context"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/unexported"
	"github.com/tridentd/tridentd/txstate"
)

// Options identify a cluster.
type Options struct {
	Pipeline string
	Slots    int
	// Fingerprint must be equal for all workers. While the group has members with another one, Join and the ledger's
	// Acquire fail with batch.CodePlanChanged. Empty selects the protocol of a single process, for commands.
	Fingerprint string
	// Version identifies the worker's pipeline. Workers of one version at a time get slots and the journal's lock.
	Version string
	Logger  hclog.Logger
}

// Inboxes returns the number of inboxes: one for each slot, one for the master, and as many for answers as there are
// slots.
func (o Options) Inboxes() int { return 2*o.Slots + 1 }

// Fabric is one process's connection to a cluster. Opening it does no I/O. Its methods are safe for concurrent use, and
// their errors are *batch.Error.
type Fabric interface {
	// Ledger returns the master's journal. Its lock elects the master. The caller closes it.
	Ledger() (txstate.Journal, error)
	// Slot returns the journal of a slot. Its Acquire holds no election: it fences the previous owner at once. The lease
	// is lost when a write finds that another process has done the same. The caller closes it.
	Slot(slot int) (txstate.Journal, error)
	// Join creates or checks the topics, and joins the group that assigns the slots.
	Join(ctx context.Context) (Member, error)
	// Close releases what is shared by the journals and members, after these have been closed.
	Close()

	// The remaining methods let one version of a pipeline succeed another.

	// Offer replaces what the process has said about itself. It does not block, and may precede Join.
	Offer(Offer)
	// SetMemo stores a short text. The processes of the same version that have none get it with the next rebalance, and
	// before they get the journal's lock. It thus lasts for as long as that version has a member.
	SetMemo(string)
	// Memo returns the text of SetMemo, or "". It does no I/O.
	Memo() string
	// SetStored replaces the list of the stores on the process's disk, which later assignments prefer. It does not
	// block, and may precede Join. The caller must not change the lists afterwards.
	SetStored(Stored)
	// Standing returns the status of the process's version, without I/O. Member.Changed reports a change.
	Standing() Standing
	// Yield lets the successor take over, if the standing is Leaving. It does not block.
	Yield()
}

// Host is a server that clusters can run on. The place of their journal holds it in an unexported.Field.
type Host interface {
	// Fabric connects a process to a cluster, without I/O.
	Fabric(Options) (Fabric, error)
	// CheckFabric checks the settings of a cluster and the user's permissions, without disturbing its workers. It leaves
	// out the ledger, which the place checks.
	CheckFabric(context.Context, Options) []doctor.Finding
}

// HostOf returns the host of a journal's place, or nil if no cluster can run there.
func HostOf(place any) Host {
	host, _ := unexported.Of[Host](place)
	return host
}

// Member is a worker's membership. No result depends on the assignment: two members may believe that they own a slot.
type Member interface {
	// Changed receives a value after each rebalance, and when Assigned may return something else.
	Changed() <-chan struct{}
	// Assigned returns the member's slots in order, without I/O. err is why it is not in the group at the moment, if known.
	Assigned() (slots []int, err error)
	// Confirm succeeds if the slot is assigned to the member and the group's coordinator still accepts the member.
	Confirm(ctx context.Context, slot int) error

	// Send queues a message of any size for an inbox, and takes ownership of it. It does not block, so the caller
	// must bound what it has in transit.
	Send(inbox int, message []byte)
	// Listen passes the inbox's messages to deliver until stop is called, one at a time. deliver owns the message and must
	// not wait for another. Every message that is sent after Listen has returned arrives at least once, unless Broken
	// reports otherwise to its sender or to the listener. An inbox may have listeners in several processes, but one in each.
	// stop does not wait for a call of deliver that is in progress.
	Listen(ctx context.Context, inbox int, deliver func(message []byte)) (stop func(), err error)
	// Broken receives an error when a message from or to this member may have been lost. It is permanent if retrying
	// cannot help. Send and the listeners continue after a transient one.
	Broken() <-chan error

	// Leave sends what is queued, as far as ctx allows, and leaves the group.
	Leave(ctx context.Context)
}
