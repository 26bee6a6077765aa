package plan

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
)

// MaxSlots is the largest number of slots, at which each has one shard.
const MaxSlots = DefaultShards

// Cluster spreads a pipeline over several processes. A plan that has one also has a Journal, which holds the master's
// store.
type Cluster struct {
	// Slots is the number of slots, the units of work that are assigned to workers. Each owns some of the shards.
	Slots int
	// Open returns the connection through which the processes communicate. It does no I/O.
	Open func(fabric.Options) (fabric.Fabric, error)
	// Uneven says that some exchange runs on only one slot.
	Uneven bool
	// Remarks describe to users how the work is divided.
	Remarks []Remark
}

// ClusterSettings is what a front end knows about a pipeline's cluster.
type ClusterSettings struct {
	Slots int
	// In is the location of the ledger, or nil for the data directory.
	In JournalService
	// OneSlot names the exchanges that send all rows to one key.
	OneSlot []string
	// Local names the destinations that are on one machine, such as "sink out". See IsLocal.
	Local []string
}

// SetCluster makes the plan run on a cluster. It follows SetJournal with s.In. The front end must have called
// CheckSlots and CheckDistributed and have refused persists, because only it can locate these mistakes.
func (p *Plan) SetCluster(s ClusterSettings) error {
	in := fabric.HostOf(s.In)
	if in == nil {
		return clusterError("set Ledger.In to the Journal of a Kafka cluster", "a cluster keeps its journal in Kafka")
	}
	c := &Cluster{Slots: s.Slots, Open: in.Fabric, Remarks: []Remark{
		{What: "slots", Says: fmt.Sprintf("%d, divided among the workers; more workers than that stay idle", s.Slots)},
	}}
	c.Remarks = append(c.Remarks, p.deliveryRemarks()...)
	for _, name := range s.OneSlot {
		says := "each slot adds up its own rows, and one slot their results"
		if !slices.ContainsFunc(p.Exchanges, func(e *Exchange) bool { return e.Name == name && e.Combiner() != nil }) {
			c.Uneven, says = true, "runs on one slot, so more workers do not speed it up"
		}
		c.Remarks = append(c.Remarks, Remark{What: "exchange " + name, Says: says, part: name})
	}
	for _, target := range s.Local {
		p.Report.Warnings = append(slices.Clip(p.Report.Warnings), target+" is on the master's machine, and the "+
			"master can move; use a bucket, a server, or a file system that all workers share")
	}
	checkLedger := p.Journal.Check
	p.Journal.Check = func(ctx context.Context, env doctor.Env) []doctor.Finding {
		return append(checkLedger(ctx, env), in.CheckFabric(ctx, fabric.Options{Pipeline: p.Name, Slots: s.Slots})...)
	}
	p.Cluster = c
	p.Lines = append(slices.Clip(p.Lines), fmt.Sprintf("cluster: slots %d", s.Slots))
	return nil
}

// CheckSlots returns an error if a cluster cannot have n slots.
func CheckSlots(n int64) error {
	if n < 1 || n > MaxSlots {
		return clusterError("choose a multiple of the number of workers, such as 12",
			"a cluster has 1 to %d slots, not %d", MaxSlots, n)
	}
	return nil
}

// CheckDistributed returns an error if a cluster cannot read the source. It does no I/O.
func CheckDistributed(s *Source) error {
	refusal := clusterError("send the records to a Kafka topic and read that, or run without a cluster",
		"source %s cannot be read by several workers", s.ID)
	if s.Posted != nil {
		return refusal
	}
	e, err := s.Open(Env{Logger: hclog.NewNullLogger()})
	if err != nil {
		return nil //nolint:nilerr // the run reports it, as it does without a cluster
	}
	if _, ok := e.(emitter.Distributed); !ok {
		err = refusal
	}
	if closeErr := e.Close(context.Background()); closeErr != nil {
		return errors.Join(err, closeErr)
	}
	return err
}

// IsLocal reports whether a target's method Local says that it writes to this machine's file system.
func IsLocal(target any) bool {
	t, ok := target.(interface{ Local() bool })
	return ok && t.Local()
}

func clusterError(remedy, format string, args ...any) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "", fmt.Errorf(format, args...), remedy)
}
