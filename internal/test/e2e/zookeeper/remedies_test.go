//go:build realzk

package zookeeper_test

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

// keptJob counts the lines of a file, and keeps its record in ZooKeeper.
type keptJob struct {
	*e2e.Job
	z      *testenv.ZooKeeperServer
	chroot string
	lines  int
}

// giveUp makes a failure that lasts stop the run.
const giveUp = "while_away: stall, retry: {for: 1s}"

// shortCalls is for failures in which a call waits for a connection until it times out.
const shortCalls = "call_timeout: 3s"

// patient is for tests whose outcome depends on a probe being answered, however busy the machine is.
const patient = "connect_timeout: 1m, call_timeout: 2m, session_timeout: 1m"

func newKeptJob(t *testing.T, z *testenv.ZooKeeperServer) *keptJob {
	t.Helper()
	k := &keptJob{Job: e2e.NewJob(t, nil, e2e.LinesFile), z: z, chroot: z.Chroot(t, "remedy")}
	k.configure(z.Addr)
	k.feed()
	return k
}

// configure writes the pipeline's file. The chroot is part of the connect string.
func (k *keptJob) configure(servers string, settings ...string) {
	all := append([]string{fmt.Sprintf("servers: %q, update_interval: 0s", servers+k.chroot)}, settings...)
	k.Put("pipeline.yaml", e2e.LinesFile+"zookeeper: {"+strings.Join(all, ", ")+"}\n")
}

func (k *keptJob) base() string { return k.chroot + "/trident/" + k.Name }

// feed appends ten lines to the input.
func (k *keptJob) feed() {
	k.lines += 10
	k.Put("lines.txt", strings.Repeat("a\n", k.lines))
}

// stops runs the pipeline until it stops with the code and the remedy, and returns its log.
func (k *keptJob) stops(code batch.Code, remedy ...string) string {
	k.T.Helper()
	p := k.Spawn(k.RunArgs()...)
	return k.stopped(p, code, remedy...)
}

func (k *keptJob) stopped(p *e2e.Process, code batch.Code, remedy ...string) string {
	k.T.Helper()
	exit, log := p.Exit(2*e2e.Patience), p.Log.String()
	if exit == 0 {
		k.T.Fatalf("exit 0\n%s", log)
	}
	k.Tells(log, append(remedy, "code="+string(code))...)
	return log
}

func (k *keptJob) shutDown(p *e2e.Process) {
	k.T.Helper()
	p.Signal(syscall.SIGTERM)
	if exit := p.Exit(e2e.Patience); exit != 0 {
		k.T.Errorf("exit %d\n%s", exit, p.Log.String())
	}
}

// recovers runs the pipeline on more input, and checks the count and the record.
func (k *keptJob) recovers(flags ...string) {
	k.T.Helper()
	k.feed()
	k.Run(0, flags...)
	k.Holds("counts", fmt.Sprintf("a,%d", k.lines))
	if r := recordAt(k.T, k.z.Conn(k.T), k.base()); r.total() != int64(k.lines) || r.Committed.Txid != k.CommittedTxid() {
		k.T.Errorf("the record is %+v after %d lines", r, k.lines)
	}
}

// doctorSays runs doctor, which must report an error with these texts.
func (k *keptJob) doctorSays(texts ...string) string {
	k.T.Helper()
	code, out, errs := k.Command("doctor", "--format", "json", "--timeout", "4m")
	if code != 1 {
		k.T.Errorf("doctor: exit %d\n%s%s", code, out, errs)
	}
	k.Tells(out, texts...)
	return out
}

// followZkCli does what a remedy says to run in zkCli. The JVM of the real client is only started in the full run.
func (k *keptJob) followZkCli(log string) {
	k.T.Helper()
	m := regexp.MustCompile(`run in zkCli: (delete|deleteall) (/[\w/.-]+)`).FindStringSubmatch(log)
	if m == nil {
		k.T.Fatalf("no command for zkCli in\n%s", log)
	}
	if testenv.Full() {
		k.z.Cli(k.T, m[1], m[2])
		return
	}
	conn := k.z.Conn(k.T)
	var remove func(path string)
	remove = func(path string) {
		if m[1] == "deleteall" {
			children, _, _ := conn.Children(path) // Delete reports a failure
			for _, child := range children {
				remove(path + "/" + child)
			}
		}
		if err := conn.Delete(path, -1); err != nil {
			k.T.Fatal(path, err)
		}
	}
	remove(m[2])
}

func (k *keptJob) set(node, data string) {
	k.T.Helper()
	if _, err := k.z.Conn(k.T).Set(k.base()+"/"+node, []byte(data), -1); err != nil {
		k.T.Fatal(err)
	}
}

func (k *keptJob) setACL(path string, acl []zk.ACL) {
	k.T.Helper()
	if _, err := k.z.Conn(k.T).SetACL(path, acl, -1); err != nil {
		k.T.Fatal(err)
	}
}

func TestRemedyForRecordAhead(t *testing.T) {
	t.Parallel()
	k := newKeptJob(t, testenv.ZooKeeper(t))
	k.recovers()
	older := filepath.Join(t.TempDir(), "older")
	if err := os.CopyFS(older, os.DirFS(k.Data)); err != nil {
		t.Fatal(err)
	}
	k.recovers()
	k.Data = older
	k.stops(batch.CodeRecordAhead, "`tridentd offsets export ", "--to zookeeper")
	k.Offsets(0, "export", "--to", "zookeeper")
	k.recovers()
}

func TestRemedyForRecordForeign(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"role: record", "role: lock"} {
		k := newKeptJob(t, testenv.ZooKeeper(t))
		other := e2e.NewJob(t, nil, strings.Replace(e2e.LinesFile, "counting", "other", 1)+
			fmt.Sprintf("zookeeper: {servers: %q, id: counting, %s}\n", k.z.Addr+k.chroot, role))
		other.Put("lines.txt", "b\n")
		other.Run(0)
		k.configure(k.z.Addr, role)
		log := k.stops(batch.CodeRecordForeign, "pipeline other", "set another zookeeper.id")

		k.configure(k.z.Addr, role, "id: another")
		k.Run(0)
		k.Holds("counts", "a,10")

		k.configure(k.z.Addr, role)
		k.followZkCli(log)
		k.recovers()
	}
}

func TestRemedyForRecordGarbled(t *testing.T) {
	t.Parallel()
	k := newKeptJob(t, testenv.ZooKeeper(t))
	k.recovers()
	k.set("record", "")
	right := k.Data
	k.Data = t.TempDir()
	k.stops(batch.CodeRecordGarbled, "data with --data")
	k.Data = right
	k.recovers()

	k.set("record", "{")
	k.Data = t.TempDir()
	k.stops(batch.CodeRecordGarbled, "--fresh")
	k.recovers("--fresh")
}

func TestRemedyForRecordGarbledEpoch(t *testing.T) {
	t.Parallel()
	k := newKeptJob(t, testenv.ZooKeeper(t))
	k.configure(k.z.Addr, "role: lock")
	k.recovers()
	k.set("epoch", "?")
	k.followZkCli(k.stops(batch.CodeRecordGarbled))
	k.recovers()
}

func TestRemedyForLockHeld(t *testing.T) {
	t.Parallel()
	k := newKeptJob(t, testenv.ZooKeeper(t))
	k.configure(k.z.Addr, "role: lock")
	first := k.Spawn("run", "--listen", "127.0.0.1:0")
	first.Becomes("the first leads", leads)
	elsewhere := *k.Job
	elsewhere.Data = t.TempDir()
	k.stopped(elsewhere.Spawn(k.RunArgs()...), batch.CodeLockHeld, "stop that process first", "--standby")
	second := k.Spawn("run", "--standby", "--listen", "127.0.0.1:0")
	k.shutDown(first)
	second.Becomes("the standby leads", leads)
	k.shutDown(second)
	k.recovers()
}

func TestRemedyForLockLost(t *testing.T) {
	t.Parallel()
	k := newKeptJob(t, testenv.ZooKeeper(t))
	k.configure(k.z.Addr, "role: lock")
	p := k.Spawn("run", "--listen", "127.0.0.1:0")
	p.Becomes("it leads", leads)
	conn := k.z.Conn(t)
	queue, _, err := conn.Children(k.base() + "/lock")
	if err != nil || len(queue) != 1 {
		t.Fatalf("the queue is %q, %v", queue, err)
	}
	if err := conn.Delete(k.base()+"/lock/"+queue[0], -1); err != nil {
		t.Fatal(err)
	}
	k.stopped(p, batch.CodeLockLost, "run the pipeline again")
	k.recovers()
}

// remedyBehindProxy breaks the way to the shared server, and repairs it as the remedy says.
func remedyBehindProxy(t *testing.T, code batch.Code, remedy string, broken func(*testenv.Proxy, bool), settings ...string) {
	t.Parallel()
	k := newKeptJob(t, testenv.ZooKeeper(t))
	p := testenv.NewProxy(t, k.z.Servers()[0])
	k.configure(p.Addr, append(settings, giveUp)...)
	broken(p, true)
	k.stops(code, remedy, "then run the pipeline again")
	broken(p, false)
	k.configure(p.Addr) // no limit that a busy machine could miss
	k.recovers()
}

// cuttingFrom returns a fault that cuts the connection at each request of at least this size.
func cuttingFrom(size int) func(*testenv.Proxy, bool) {
	return func(p *testenv.Proxy, broken bool) {
		p.CutAfter(func(r testenv.ZooKeeperRequest) testenv.CutPoint {
			if broken && len(r.Body) >= size {
				return testenv.CutBefore
			}
			return testenv.NoCut
		})
	}
}

// failingWrites returns a fault that answers writes with an error code of the protocol.
func failingWrites(code int32) func(*testenv.Proxy, bool) {
	return func(p *testenv.Proxy, broken bool) {
		p.FailMulti(0)
		if broken {
			p.FailMulti(code)
		}
	}
}

func TestRemedyForZKRefused(t *testing.T) {
	remedyBehindProxy(t, batch.CodeZKRefused, "start ZooKeeper", func(p *testenv.Proxy, broken bool) {
		if broken {
			p.Refuse()
		} else {
			p.Accept(t)
		}
	}, shortCalls)
}

func TestRemedyForZKCut(t *testing.T) {
	remedyBehindProxy(t, batch.CodeZKCut, "check the network", func(p *testenv.Proxy, broken bool) {
		p.CutAfter(func(r testenv.ZooKeeperRequest) testenv.CutPoint {
			if broken && r.Op == 14 { // Multi
				return testenv.CutBefore
			}
			return testenv.NoCut
		})
	})
}

func TestRemedyForZKNoAnswer(t *testing.T) {
	remedyBehindProxy(t, batch.CodeZKNoAnswer, "it may be paused", (*testenv.Proxy).SwallowReplies, shortCalls)
}

func TestRemedyForZKOverloaded(t *testing.T) {
	remedyBehindProxy(t, batch.CodeZKOverloaded, "reduce the server's load", failingWrites(-127))
}

func TestRemedyForZKVersion(t *testing.T) {
	remedyBehindProxy(t, batch.CodeZKVersion, "upgrade ZooKeeper", failingWrites(-6))
}

func TestRemedyForZKNoQuorum(t *testing.T) {
	remedyBehindProxy(t, batch.CodeZKNoQuorum, "start more than half", failingWrites(-119))
}

func TestRemedyForZKTooLarge(t *testing.T) {
	remedyBehindProxy(t, batch.CodeZKTooLarge, "raise jute.maxbuffer", cuttingFrom(300), patient)
}

// remedyOfAddress starts with a wrong address, and corrects it.
func remedyOfAddress(t *testing.T, code batch.Code, wrong string) {
	k := newKeptJob(t, testenv.ZooKeeper(t))
	k.configure(wrong, giveUp, shortCalls)
	k.stops(code, "in zookeeper.servers")
	k.configure(k.z.Addr)
	k.recovers()
}

func TestRemedyForZKNotZK(t *testing.T) {
	t.Parallel()
	mail := testenv.Listen(t)
	defer mail.Close()
	go func() {
		for conn, err := mail.Accept(); err == nil; conn, err = mail.Accept() {
			fmt.Fprint(conn, "220 mail ready\r\n")
			_, _ = io.Copy(io.Discard, conn)
			conn.Close()
		}
	}()
	remedyOfAddress(t, batch.CodeZKNotZK, mail.Addr().String())
}

func TestRemedyForZKUnresolved(t *testing.T) {
	t.Parallel()
	remedyOfAddress(t, batch.CodeZKUnresolved, "zk..invalid:2181") // the resolver rejects it without a query
}

func TestRemedyForZKNoChroot(t *testing.T) {
	t.Parallel()
	k := newKeptJob(t, testenv.ZooKeeper(t))
	k.setACL(k.chroot, zk.WorldACL(zk.PermRead))
	k.chroot += "/prod"
	k.configure(k.z.Addr, giveUp)
	k.stops(batch.CodeZKNoChroot, "create the znode")
	if _, err := k.z.Conn(t).Create(k.chroot, nil, 0, zk.WorldACL(zk.PermAll)); err != nil {
		t.Fatal(err)
	}
	k.recovers()
}

func TestRemedyForZKNoRights(t *testing.T) {
	t.Parallel()
	const right, acl = "auth: {user: app, password: secret}", `acl: ["auth:cdrwa", "world:r"]`
	k := newKeptJob(t, testenv.ZooKeeper(t))
	k.configure(k.z.Addr, giveUp, acl, right)
	k.recovers()
	k.feed()
	k.configure(k.z.Addr, giveUp, acl, "auth: {user: app, password: typo}")
	k.stops(batch.CodeZKNoRights, "check the password in zookeeper.auth")
	k.doctorSays("the password is wrong")
	k.configure(k.z.Addr, giveUp, acl, right)
	k.recovers()

	k.setACL(k.base()+"/record", zk.WorldACL(zk.PermRead))
	k.stops(batch.CodeZKNoRights, "write on "+k.base()+"/record", "grant the permission with setAcl")
	k.setACL(k.base()+"/record", zk.DigestACL(zk.PermAll, "app", "secret"))
	k.recovers()
}

func TestRemedyForZKQuota(t *testing.T) {
	t.Parallel()
	k := newKeptJob(t, testenv.OwnZooKeeper(t, testenv.Set("enforceQuota", "true")))
	k.configure(k.z.Addr, giveUp)
	k.z.SetQuota(t, k.chroot, 100)
	k.stops(batch.CodeZKQuota, "raise or remove the quota")
	k.doctorSays("zk_quota")
	k.z.SetQuota(t, k.chroot, 100_000)
	k.recovers()
}

func TestRemedyForZKMixedEnsembles(t *testing.T) {
	t.Parallel()
	k := newKeptJob(t, testenv.ZooKeeper(t))
	k.configure(k.z.Addr+","+testenv.OwnZooKeeper(t).Addr, "role: lock", patient)
	k.stops(batch.CodeZKMixedEnsembles, "list only the servers of one ensemble")
	if out := k.doctorSays("zk_mixed_ensembles"); strings.Contains(out, "zk_ensemble") {
		t.Errorf("doctor judges the size of an ensemble that does not exist\n%s", out)
	}
	k.configure(k.z.Addr, "role: lock")
	k.recovers()
}

func TestRemedyForZKNoAuth(t *testing.T) {
	remedyBehindProxy(t, batch.CodeZKNoAuth, "or what the servers accept", failingWrites(-124))
}

// Each subtest has the real server fail in a way that the proxy imitates above.
func TestRemediesOnReconfiguredServers(t *testing.T) {
	if !testenv.Full() {
		t.Skip("restarts ZooKeeper several times")
	}
	t.Parallel()
	z := testenv.OwnZooKeeper(t, testenv.Set("jute.maxbuffer", "400"))
	t.Run("jute.maxbuffer", func(t *testing.T) {
		k := newKeptJob(t, z)
		k.configure(z.Addr, giveUp, patient)
		k.stops(batch.CodeZKTooLarge, "its default of 1048575")
		k.doctorSays("at most 400 bytes")
		z.Reconfigure(t, testenv.Set("jute.maxbuffer", "1048575"))
		k.recovers()
	})
	t.Run("authentication", func(t *testing.T) {
		k := newKeptJob(t, z)
		z.Reconfigure(t, testenv.Set("enforce.auth.enabled", "true"), testenv.Set("enforce.auth.schemes", "digest"))
		k.configure(z.Addr, giveUp)
		k.stops(batch.CodeZKNoAuth, "correct zookeeper.auth")
		k.configure(z.Addr, giveUp, "auth: {user: app, password: secret}")
		k.recovers()
	})
}

// An ensemble is rebuilt empty under a pipeline of each role. Neither gets new input, so the
// new session alone must bring the record back.
func TestEnsembleRebuiltEmpty(t *testing.T) {
	if !testenv.Full() {
		t.Skip("starts an ensemble twice; zkconn's TestPrivateServer and zkstore's repair tests cover the logic")
	}
	t.Parallel()
	z := testenv.OwnZooKeeper(t, testenv.Nodes(3))
	running := map[*keptJob]*e2e.Process{}
	for role, flags := range map[string][]string{"role: record": nil, "role: lock": {"--standby"}} {
		k := newKeptJob(t, z)
		k.configure(z.Addr, role)
		running[k] = k.Spawn(k.RunArgs(flags...)...)
		k.Await("the record", func(st *server.Status) bool { return len(st.Mirrors) == 1 && st.Mirrors[0].Txid > 0 })
	}
	z.Wipe(t)
	z.Start(t)
	conn := z.Conn(t)
	for k, p := range running {
		k.Await("the record again", func(st *server.Status) bool {
			there, _, err := conn.Exists(k.base() + "/record")
			return err == nil && there && st.Ready
		})
		k.shutDown(p)
		k.Tells(p.Log.String(), "code=zk_rolled_back")
		k.recovers()
	}
}

// The znodes above a pipeline's own are shared, so the default ACL of the first must not lock out the others.
func TestPipelinesOfDifferentUsersShareAParent(t *testing.T) {
	t.Parallel()
	z := testenv.ZooKeeper(t)
	chroot := z.Chroot(t, "shared") + "/prod"
	for i, auth := range []string{"auth: {user: a, password: x}, role: lock", "auth: {user: b, password: y}", "role: record"} {
		k := &keptJob{Job: e2e.NewJob(t, nil, e2e.LinesFile), z: z, chroot: chroot}
		k.configure(z.Addr, giveUp, auth, fmt.Sprintf("id: p%d", i))
		k.feed()
		if code, out, _ := k.Command("doctor"); code != 0 {
			t.Errorf("doctor: exit %d\n%s", code, out)
		}
		k.Run(0)
		if r := recordAt(t, z.Conn(t), fmt.Sprintf("%s/trident/p%d", chroot, i)); r.total() != 10 {
			t.Errorf("the record is %+v", r)
		}
	}
	if acl, _, err := z.Conn(t).GetACL(chroot + "/trident/p0"); err != nil || len(acl) != 1 || acl[0].Scheme != "digest" {
		t.Errorf("the pipeline's own znode has the ACL %v, %v", acl, err)
	}
}

func TestWideningTheDefaultACLIsLoggedOnce(t *testing.T) {
	t.Parallel()
	k := newKeptJob(t, testenv.ZooKeeper(t))
	k.configure(k.z.Addr, "auth: {user: a, password: x}, role: lock")
	for _, want := range []int{1, 0} {
		p := k.Spawn("run", "--listen", "127.0.0.1:0")
		p.Becomes("it leads", leads)
		k.shutDown(p)
		if log := p.Log.String(); strings.Count(log, "world:cr") != want {
			t.Errorf("want %d warnings in\n%s", want, log)
		}
	}
}

func TestExplicitACLIsNotWidened(t *testing.T) {
	t.Parallel()
	k := newKeptJob(t, testenv.ZooKeeper(t))
	k.chroot += "/prod"
	k.configure(k.z.Addr, `auth: {user: a, password: x}, acl: ["auth:cdrwa"], id: first`)
	k.Run(0)
	owner, parent := k.z.Conn(t), k.chroot+"/trident"
	if err := owner.AddAuth("digest", []byte("a:x")); err != nil {
		t.Fatal(err)
	}
	for _, node := range []string{k.chroot, parent} {
		if acl, _, err := owner.GetACL(node); err != nil || len(acl) != 1 || acl[0].Scheme != "digest" {
			t.Errorf("%s has the ACL %v, %v", node, acl, err)
		}
		t.Cleanup(func() { _, _ = owner.SetACL(node, zk.WorldACL(zk.PermAll), -1) }) // lets the chroot be removed
	}

	k.Data = t.TempDir()
	k.configure(k.z.Addr, giveUp, patient, "auth: {user: b, password: y}")
	k.stops(batch.CodeZKNoRights, "create on "+parent, "have its owner grant this client create")
	k.doctorSays("create on "+parent, "have its owner grant this client create")
	both := append(zk.DigestACL(zk.PermAll, "a", "x"), zk.DigestACL(zk.PermCreate, "b", "y")...)
	if _, err := owner.SetACL(parent, both, -1); err != nil {
		t.Fatal(err)
	}
	k.Run(0)
	k.Holds("counts", "a,10")
}

func TestLockWarnsOfAServerThatItCannotCheck(t *testing.T) {
	t.Parallel()
	k := newKeptJob(t, testenv.ZooKeeper(t))
	down := testenv.NewProxy(t, k.z.Servers()[0])
	down.Refuse()
	k.configure(k.z.Addr+","+down.Addr, "role: lock", patient)
	p := k.Spawn("run", "--listen", "127.0.0.1:0")
	p.Becomes("it leads", leads)
	k.shutDown(p)
	k.Tells(p.Log.String(), "could not check that "+down.Addr)
}
