package e2e

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/server"
)

// Patience limits each wait. It is far longer than any of them should take.
const Patience = time.Minute

// Status asks a running job; ok is false if it doesn't answer.
func (j *Job) Status() (st server.Status, ok bool) {
	client, err := server.Dial(j.Store())
	if err != nil {
		return st, false
	}
	defer client.Close()
	st, err = client.Status(j.T.Context())
	return st, err == nil
}

// Await waits until a running job's status is as wanted.
func (j *Job) Await(what string, ok func(st *server.Status) bool) {
	j.T.Helper()
	for deadline := time.Now().Add(Patience); ; time.Sleep(10 * time.Millisecond) {
		st, answered := j.Status()
		if answered && ok(&st) {
			return
		}
		if time.Now().After(deadline) {
			j.T.Fatalf("not within %s: %s; status %+v", Patience, what, st)
		}
	}
}

// AwaitNext waits until all partitions together have committed n offsets.
func (j *Job) AwaitNext(n int64) {
	j.T.Helper()
	j.Await(fmt.Sprintf("position %d", n), func(st *server.Status) bool { return CommittedOffsets(*st) == n })
}

// AwaitRole waits until the process in the job's directory has a role and has reached a txid.
func (j *Job) AwaitRole(role string, txid int64) {
	j.T.Helper()
	j.Await(role, func(st *server.Status) bool { return st.Role == role && int64(st.Committed) >= txid })
}

// AwaitWarning waits until the pipeline is ready, and its status has a text.
func (j *Job) AwaitWarning(text string) {
	j.T.Helper()
	j.Await(text, func(st *server.Status) bool {
		return st.Ready && strings.Contains(strings.Join(st.Warnings, " "), text)
	})
}

// AwaitState waits until a state exists and has these rows.
func (j *Job) AwaitState(state string, want ...string) {
	j.T.Helper()
	j.Eventually(func() bool {
		code, out, _ := j.Command("query", state, "--format", "csv")
		_, rows, _ := strings.Cut(out, "\n")
		return code == 0 && rows == Lines(want...)
	})
}

// Eventually waits for a condition that the job's status doesn't tell.
func (j *Job) Eventually(ok func() bool) {
	j.T.Helper()
	for deadline := time.Now().Add(Patience); !ok(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			j.T.Fatalf("not within %s", Patience)
		}
	}
}

// CommittedOffsets returns the sum of the committed offsets of all partitions.
func CommittedOffsets(st server.Status) int64 {
	n := int64(0)
	for _, p := range st.Partitions {
		n += max(p.Committed, 0)
	}
	return n
}

// AllSlotsReady reports whether a worker is ready, its cluster has a master, and all slots are ready.
func AllSlotsReady(st *server.Status) bool {
	c := st.Cluster
	return st.Ready && c != nil && c.Master != "" &&
		!slices.ContainsFunc(c.Slots, func(s server.SlotStatus) bool { return s.Phase != "ready" })
}
