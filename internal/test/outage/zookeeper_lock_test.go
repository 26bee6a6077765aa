//go:build realzk

package outage

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestARunThatRetakesItsLockAsksForNoRestart(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{"sole": nil, "standby": {"--standby"}} {
		t.Run(name, func(t *testing.T) {
			if !testenv.Full() {
				t.Skipf("it waits for a lease to lapse; set %s=1", testenv.FullVar)
			}
			t.Parallel()
			z := testenv.ZooKeeper(t)
			proxy := testenv.NewProxy(t, z.Servers()[0])
			n := newNumbers(t)
			settings := fmt.Sprintf("zookeeper: {servers: %q, path: %s, role: lock}", proxy.Addr, z.Chroot(t, "lapse"))
			p := start(t, name, n.pipeline(t, name, settings), flags...)
			await(t, "a commit", p.gauge(seenOnce).exceeds(0))
			proxy.Refuse()
			await(t, "the lapse", p.logs("the lock is lost"))
			proxy.Accept(t)
			await(t, "the next term", p.gauge(seenOnce).exceeds(n.last.Load()))
			if strings.Contains(p.Output(), "run the pipeline again") {
				t.Error("the log asks for a restart")
			}
			if flags != nil {
				return
			}

			t.Log("another process takes the lock, so this one exits with that advice")
			proxy.Refuse()
			direct := strings.Replace(settings, proxy.Addr, z.Addr, 1)
			successor := start(t, name, n.pipeline(t, name, direct), "--standby", "--data", p.data)
			await(t, "the takeover", successor.logs("epoch claimed"))
			proxy.Accept(t)
			await(t, "the exit", p.hasFailed)
			must(t, p.logs("run the pipeline again")(t.Context()))
		})
	}
}

func TestRevisionsOfStandbysThatShareADirectory(t *testing.T) {
	t.Parallel()
	z := testenv.ZooKeeper(t)
	n := newNumbers(t)
	data := t.TempDir()
	chroot := z.Chroot(t, "revisions")
	standby := func(revision, factor int) *process {
		p := start(t, "shared", writePipeline(t, "shared.yaml", fmt.Sprintf(`pipeline: shared
revision: %d
migration: {name: revision-%[1]d, rebuild: [totals]}
zookeeper: {servers: %q, path: %s, role: lock}
sources:
  numbers: {file: {paths: [%q]}, decode: string}
streams:
  totals:
    from: numbers
    steps:
      - aggregate: {total: sum(%d)}
`, revision, z.Addr, chroot, n.path, factor)), "--standby", "--data", data)
		p.data = data
		return p
	}
	requireRefusal := func(p *process) {
		t.Helper()
		await(t, "the exit of the old version", p.hasFailed)
		must(t, p.logs("the store has revision 2 of the pipeline, and this is revision 1")(t.Context()))
		must(t, p.logs("revision: 3")(t.Context()))
	}
	const total, waiting = "SELECT total FROM totals", "standby: the lock is held"
	first := standby(1, 1)
	await(t, "the first version", first.gauge(total).exceeds(0))
	n.stop()
	second := standby(2, 100)
	await(t, "the new standby", second.logs(waiting))
	straggler := standby(1, 1) // ZooKeeper grants the lock in the order of the requests
	await(t, "the old standby", straggler.logs(waiting))

	must(t, first.Cmd.Process.Signal(syscall.SIGTERM))
	await(t, "the second version", second.gauge(total).equals(100*n.last.Load()))
	requireRefusal(standby(1, 1))
	must(t, second.Cmd.Process.Signal(syscall.SIGTERM))
	requireRefusal(straggler)
	await(t, "the rollback", standby(3, 1).gauge(total).equals(n.last.Load()))
}

// hasFailed is a check that the process has exited with an error.
func (p *process) hasFailed(context.Context) error {
	select {
	case <-p.Exited:
	default:
		return errors.New("it is running")
	}
	if p.Cmd.ProcessState.Success() {
		return errors.New("it has exited with status 0")
	}
	return nil
}
