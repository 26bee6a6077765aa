//go:build realzk

package outage

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

func init() {
	for _, mode := range []string{"leader", "follower"} {
		table["zookeeper/killed/"+mode] = func(t *testing.T) {
			z := newZooKeeperCell(t, mode)
			z.outage(z.Kill, z.Start)
		}
		table["zookeeper/paused/"+mode] = func(t *testing.T) {
			z := newZooKeeperCell(t, mode)
			z.outage(z.Pause, z.Resume)
		}
	}
	table["zookeeper/rolling-restart"] = func(t *testing.T) { newZooKeeperCell(t, "follower").rollingRestart() }
}

// zooKeeperCell is an ensemble of three, with a pipeline for each way to use it.
type zooKeeperCell struct {
	*testenv.ZooKeeperServer
	t         *testing.T
	victim    int // the node that fails, from 1
	numbers   *numbers
	processes []*process
}

// newZooKeeperCell starts the pipelines. The victim is the leader, or the follower to which they are connected.
func newZooKeeperCell(t *testing.T, victim string) *zooKeeperCell {
	// These are the values of zoo_sample.cfg. With them, followers wait longer for a leader than our lease lasts.
	ensemble := testenv.OwnZooKeeper(t, testenv.Nodes(3),
		testenv.Set("tickTime", "2000"), testenv.Set("initLimit", "10"), testenv.Set("syncLimit", "5"))
	z := &zooKeeperCell{ZooKeeperServer: ensemble, t: t, numbers: newNumbers(t)}
	leader := z.Leader(t)
	follower := leader%3 + 1
	z.victim = map[string]int{"leader": leader, "follower": follower}[victim]
	z.startOn(follower, "offsets", "role: record")
	z.startOn(follower, "stalling", "while_away: stall")
	z.startOn(follower, "lock", "role: lock")
	z.startOn(z.victim, "standby", "role: lock", "--standby")
	for name, advanced := range z.uses(leader) {
		await(t, name, advanced)
	}
	return z
}

// startOn starts a pipeline whose session is on a given node. A process chooses its first server by its process ID.
func (z *zooKeeperCell) startOn(node int, name, setting string, flags ...string) {
	settings := fmt.Sprintf("zookeeper: {servers: %q, path: /outage, %s}", z.Addr, setting)
	p := start(z.t, name, z.numbers.pipeline(z.t, name, settings), flags...)
	for p.Cmd.Process.Pid%3 != node-1 {
		p.Kill()
		p.run(z.t)
	}
	z.processes = append(z.processes, p)
}

func (z *zooKeeperCell) outage(fail, repair func(testing.TB, ...int)) {
	addr := z.Servers()[z.victim-1]
	if sessions := z.Word(z.t, z.victim, "cons"); !strings.Contains(sessions, "sid=") {
		z.t.Fatalf("no process is connected to the server that fails:\n%s", sessions)
	}
	fail(z.t, z.victim)
	witness := z.victim%3 + 1
	checks := z.uses(witness)
	for _, p := range z.processes {
		checks[p.pipeline+": status warns of the server"] = warnsOf(p, addr, true)
	}
	requireRecovery(z.t, z.newClient(witness), checks)
	await(z.t, "the output of status", z.processes[0].names(addr))

	repair(z.t, z.victim)
	for _, p := range z.processes {
		await(z.t, "the end of the warning", warnsOf(p, addr, false))
	}
	z.requireExact()
}

func warnsOf(p *process, addr string, want bool) check {
	return func(ctx context.Context) error {
		st, err := p.status(ctx)
		if err == nil && slices.ContainsFunc(st.Warnings, func(w string) bool { return strings.Contains(w, addr) }) != want {
			return fmt.Errorf("the warnings are %q", st.Warnings)
		}
		return err
	}
}

func (z *zooKeeperCell) rollingRestart() {
	for node := 1; node <= 3; node++ {
		z.t.Logf("node %d, a %s, stops", node, z.Mode(z.t, node))
		z.Stop(z.t, node)
		witness := node%3 + 1
		requireRecovery(z.t, z.newClient(witness), z.uses(witness))
		z.Start(z.t, node)
	}
	z.requireExact()
}

// uses returns checks that succeed only for input that is written from now on. They read ZooKeeper through a node.
func (z *zooKeeperCell) uses(node int) map[string]check {
	all := map[string]check{}
	for _, p := range z.processes {
		published := z.offset(node, p).exceeds(z.numbers.last.Load())
		all[p.pipeline+": offsets"] = published
		all[p.pipeline+": batches"] = z.commitsAfter(published, p)
	}
	return all
}

// commitsAfter checks that a process commits input that was written after a condition first held. A commit right after
// the fault would prove nothing, because the lease is still valid then.
func (z *zooKeeperCell) commitsAfter(condition check, p *process) check {
	var committed check
	return func(ctx context.Context) error {
		if committed == nil {
			if err := condition(ctx); err != nil {
				return err
			}
			committed = p.gauge(seenOnce).exceeds(z.numbers.last.Load())
		}
		return committed(ctx)
	}
}

func (z *zooKeeperCell) requireExact() {
	z.numbers.stop()
	for _, p := range z.processes {
		await(z.t, "the exact state of "+p.pipeline, p.gauge(seenOnce).equals(z.numbers.last.Load()))
		await(z.t, "the exact offset of "+p.pipeline, z.offset(z.victim, p).equals(z.numbers.last.Load()))
	}
}

// offset reads the position in the input file that a pipeline has published.
func (z *zooKeeperCell) offset(node int, p *process) gauge {
	return func(ctx context.Context) (int64, error) {
		var page struct{ Positions [1]struct{ Next int64 } }
		text, err := z.get(ctx, node, "/outage/"+p.pipeline+"/sources/numbers/0000")
		if err == nil {
			err = json.Unmarshal(text, &page)
		}
		return page.Positions[0].Next, err
	}
}

// newClient opens a session, which the ensemble commits like a write.
func (z *zooKeeperCell) newClient(node int) check {
	return func(ctx context.Context) error {
		_, err := z.get(ctx, node, "/outage")
		return err
	}
}

// get reads a znode in a new session with one node.
func (z *zooKeeperCell) get(ctx context.Context, node int, path string) ([]byte, error) {
	c, _, err := zk.Connect(z.Servers()[node-1:node], 10*time.Second, zk.WithLogger(hclog.NewNullLogger().StandardLogger(nil)))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, c.Close)()
	data, _, err := c.Get(path)
	return data, err
}
