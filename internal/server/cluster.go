package server

import (
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
)

// ClusterStatus is the state of a cluster as one worker knows it.
type ClusterStatus struct {
	Worker  string       `json:"worker"`           // this one
	Master  string       `json:"master,omitempty"` // empty if none has answered lately
	Workers []string     `json:"workers"`          // this one, the master and the slots' owners, by name
	Slots   []SlotStatus `json:"slots"`
	// MasterStatus is the status of the master, without its partitions, and may be a second old. It is nil on the master
	// itself, and if none has answered lately.
	MasterStatus *Status `json:"master_status,omitempty"`
}

// SlotStatus is the state of one slot of a cluster.
type SlotStatus struct {
	Slot    int        `json:"slot"`
	Worker  string     `json:"worker,omitempty"` // empty if no owner is known
	Phase   string     `json:"phase"`            // unassigned, restoring or ready
	Applied batch.Txid `json:"applied_txid"`
	// Restored is the number of bytes that a restore has read, of about Total. Total is 0 if it is not known.
	Restored int64 `json:"restored_bytes"`
	Total    int64 `json:"total_bytes"`
}

// leaderOnly returns the error with which the process refuses an operation that only the leader or the master can do.
// It returns nil if the process can do it.
func (st *Status) leaderOnly(operation string) error {
	if st.Role != "standby" {
		return nil
	}
	cause, remedy := errors.New("this process is a standby"), operation+" the leader"
	if c := st.Cluster; c != nil {
		cause = fmt.Errorf("worker %s is not the master", c.Worker)
		remedy = "send the request to worker " + c.Master
		if c.Master == "" {
			remedy = "wait until the cluster has a master, and send the request to it"
		}
	}
	return batch.NewError(batch.Transient, batch.CodeUnavailable, operation, cause, remedy)
}
