package run

import (
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/internal/cluster"
)

// clusterMetrics are the metrics that are derived from a worker's view of its cluster.
type clusterMetrics struct {
	workers, slots, owned, applied, restored, total *prometheus.Desc
}

func newClusterMetrics(desc func(name, help string, variable ...string) *prometheus.Desc) clusterMetrics {
	return clusterMetrics{
		workers:  desc("cluster_workers", "Workers that own a slot or are the master, and this one."),
		slots:    desc("cluster_slots", "Slots of the cluster, by phase: unassigned, restoring or ready.", "phase"),
		owned:    desc("worker_slots", "Slots that are assigned to this worker."),
		applied:  desc("slot_applied_txid", "The last txid in the store of a slot of this worker.", "slot"),
		restored: desc("slot_restored_bytes", "Bytes that a restoring slot of this worker has read.", "slot"),
		total:    desc("slot_restore_size_bytes", "Estimated bytes that a restoring slot has to read in all.", "slot"),
	}
}

func (m *clusterMetrics) collect(out samples, st *cluster.Status) {
	out.gauge(m.workers, float64(len(st.Workers())))
	out.gauge(m.owned, float64(len(st.Owned)))
	inPhase := map[cluster.Phase]int{}
	for i := range st.Slots {
		s := &st.Slots[i]
		inPhase[s.Phase]++
		if !slices.Contains(st.Owned, s.Slot) {
			continue
		}
		slot := strconv.Itoa(s.Slot)
		out.gauge(m.applied, float64(s.Applied), slot)
		if s.Phase == cluster.Restoring {
			out.gauge(m.restored, float64(s.Restored), slot)
			if s.Total > 0 {
				out.gauge(m.total, float64(s.Total), slot)
			}
		}
	}
	for _, phase := range []cluster.Phase{cluster.Unassigned, cluster.Restoring, cluster.Ready} {
		out.gauge(m.slots, float64(inPhase[phase]), string(phase))
	}
}
