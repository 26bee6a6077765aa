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

// poll checks a condition until it holds, and returns false if that takes longer than Patience. A check may run a command
// or connect to a server, which takes CPU time from what it waits for. So the pauses grow with the time that has passed.
func poll(holds func() bool) bool {
	const shortest, longest = 10 * time.Millisecond, 100 * time.Millisecond
	began := time.Now()
	for !holds() {
		waited := time.Since(began)
		if waited > Patience {
			return false
		}
		time.Sleep(min(max(waited/8, shortest), longest))
	}
	return true
}

// Await waits until a running job's status is as wanted.
func (j *Job) Await(what string, ok func(st *server.Status) bool) {
	j.T.Helper()
	var st server.Status
	isWanted := func() (answered bool) {
		st, answered = j.Status()
		return answered && ok(&st)
	}
	if !poll(isWanted) {
		j.T.Fatalf("not within %s: %s; status %+v", Patience, what, st)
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
	if !poll(ok) {
		j.T.Fatalf("not within %s", Patience)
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
