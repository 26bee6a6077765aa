//go:build realzk

package zookeeper_test

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/client/zkconn"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/txstate/kafkagroup"
	"github.com/tridentd/tridentd/txstate/zkstore"
)

// locked is a pipeline under a lock, with real servers.
type locked struct {
	*e2e.Job
	b       *e2e.Brokers
	z       *testenv.ZooKeeperServer
	by      *zk.Conn
	chroot  string
	topic   string
	group   string
	session time.Duration

	sent atomic.Int64 // records that were acknowledged
}

const lockedParts = 3

func newLocked(t *testing.T, session time.Duration) *locked {
	t.Helper()
	k, z := testenv.Kafka(t), testenv.ZooKeeper(t)
	w := &locked{
		b: e2e.ConnectBrokers(t, k.Brokers()), z: z, by: z.Conn(t), chroot: z.Chroot(t, "locked"), topic: k.Topic(t, "locked", lockedParts, nil),
		group: testenv.Unique("locked"), session: session,
	}
	w.Job = e2e.NewJob(t, w.b, w.text(z.Addr))
	return w
}

// text is the pipeline, with ZooKeeper at an address. The source is named after its topic, because its name is part of
// the mirror's transactional ID, and tests that share an ID fence each other.
func (w *locked) text(addr string) string {
	return fmt.Sprintf(`pipeline: words
batch: {interval: 20ms}
zookeeper: {servers: %q, chroot: %s, role: lock, session_timeout: %s, update_interval: 100ms}
sources:
  %[4]s:
    kafka: {brokers: BROKERS, topics: [%[4]s], start: earliest, group: %[5]s}
    decode: string
streams:
  counts:
    from: %[4]s
    steps:
      - aggregate: {n: count()}
`, addr, w.chroot, w.session, w.topic, w.group)
}

// through is the same pipeline, with the same data directory, that reaches ZooKeeper at another address.
func (w *locked) through(addr, name string) *e2e.Job {
	j := *w.Job
	j.Put(name, strings.ReplaceAll(w.text(addr), "BROKERS", `["`+strings.Join(w.b.Addrs, `", "`)+`"]`))
	j.File = filepath.Join(j.Dir, name)
	return &j
}

// produce sends records to all partitions until stop is called.
func (w *locked) produce() (stop func()) {
	ctx, cancel := context.WithCancel(w.T.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(2 * time.Millisecond)
		defer tick.Stop()
		for i := int32(0); ; i++ {
			select {
			case <-tick.C:
				w.b.Client.Produce(context.Background(), &kgo.Record{Topic: w.topic, Partition: i % lockedParts, Value: []byte("x")}, func(_ *kgo.Record, err error) {
					if err != nil {
						w.T.Errorf("produce: %v", err)
						return
					}
					w.sent.Add(1)
				})
			case <-ctx.Done():
				return
			}
		}
	}()
	stop = func() {
		cancel()
		<-done
		if err := w.b.Client.Flush(context.Background()); err != nil {
			w.T.Error(err)
		}
	}
	w.T.Cleanup(stop)
	return stop
}

// offsets is what the group holds, by partition.
func (w *locked) offsets() (nexts [lockedParts]int64) {
	w.T.Helper()
	offsets, err := w.b.Admin.FetchOffsets(w.T.Context(), w.group)
	if err := cmp.Or(err, offsets.Error()); err != nil {
		w.T.Fatal(err)
	}
	for p := range nexts {
		if o, ok := offsets.Lookup(w.topic, int32(p)); ok {
			nexts[p] = o.At
		}
	}
	return nexts
}

// outside is everything that the pipeline keeps outside of its directory, but for the queue for the lock.
func (w *locked) outside() map[string]string {
	w.T.Helper()
	all := map[string]string{"group": fmt.Sprint(w.offsets())}
	var walk func(path string)
	walk = func(path string) {
		data, stat, err := w.by.Get(path)
		if err != nil {
			w.T.Fatalf("%s: %v", path, err)
		}
		all[path] = fmt.Sprintf("version %d: %s", stat.Version, data)
		children, _, err := w.by.Children(path)
		if err != nil {
			w.T.Fatal(err)
		}
		for _, c := range children {
			if c != "lock" {
				walk(path + "/" + c)
			}
		}
	}
	walk(w.chroot + "/trident/words")
	return all
}

// exact compares the state and the mirrors with what was produced. The last run must have ended.
func (w *locked) exact() {
	w.T.Helper()
	testenv.AwaitTransaction(w.T, w.b.Client, kafkagroup.TransactionalID("words", w.topic))
	if got, want := numberIn(w.Job, "counts"), fmt.Sprint(w.sent.Load()); got != want {
		w.T.Errorf("counted %s, want %s", got, want)
	}
	var total int64
	for _, next := range w.offsets() {
		total += next
	}
	if total != w.sent.Load() {
		w.T.Errorf("the group stands at %v, %d were produced", w.offsets(), w.sent.Load())
	}
	if rec := recordAt(w.T, w.by, w.chroot+"/trident/words"); rec.total() != w.sent.Load() || rec.Committed.Txid != w.CommittedTxid() {
		w.T.Errorf("ZooKeeper's record is %+v; %d were produced, the last txid is %d", rec, w.sent.Load(), w.CommittedTxid())
	}
	for i, e := range w.Ledger() {
		if uint64(e.Txid) != uint64(i+1) {
			w.T.Fatalf("entry %d of the ledger has txid %d", i+1, e.Txid)
		}
	}
}

// queue returns the sessions that hold the lock or wait for it, in this order.
func (w *locked) queue() (sessions []int64) {
	w.T.Helper()
	dir := w.chroot + "/trident/words/lock"
	names, _, err := w.by.Children(dir)
	if err != nil {
		w.T.Fatal(err)
	}
	const digits = 10 // of the sequence number that ends each name
	slices.SortFunc(names, func(a, b string) int { return cmp.Compare(a[len(a)-digits:], b[len(b)-digits:]) })
	for _, name := range names {
		exists, stat, err := w.by.Exists(dir + "/" + name)
		if err != nil {
			w.T.Fatal(err)
		}
		if exists {
			sessions = append(sessions, stat.EphemeralOwner)
		}
	}
	return sessions
}

// sessionTimeout returns the timeout that ZooKeeper has granted to a connected session.
func (w *locked) sessionTimeout(session int64) time.Duration {
	w.T.Helper()
	connections := w.z.Word(w.T, 1, "cons")
	m := regexp.MustCompile(fmt.Sprintf(`sid=0x%x,.*\bto=(\d+)`, uint64(session))).FindStringSubmatch(connections)
	if m == nil {
		w.T.Fatalf("session %x is not among the connections\n%s", uint64(session), connections)
	}
	timeout, err := time.ParseDuration(m[1] + "ms")
	if err != nil {
		w.T.Fatal(err)
	}
	return timeout
}

// takeoverPause matches what a standby logs before each pause between getting the lock and leading.
var takeoverPause = regexp.MustCompile(`failed; trying again|waiting for the data directory|waiting for the lock again`)

func leads(st *server.Status) bool { return st.Role == engine.Leader.String() && st.Ready }

// TestLockShortCutsAndFailOver: the master is cut off from ZooKeeper for a second, many times, while it counts; that changes nothing.
// Then it is killed, and the standby leads when the session has timed out. The tests of zkstore and engine show on a
// fake clock that nothing else delays it.
func TestLockShortCutsAndFailOver(t *testing.T) {
	t.Parallel()
	cuts := 3
	if testenv.Full() {
		cuts = 20
	}
	w := newLocked(t, 10*time.Second)
	proxy := testenv.NewProxy(t, w.z.Addr)
	stop := w.produce()
	run := []string{"run", "--standby", "--listen", "127.0.0.1:0"}
	master := w.through(proxy.Addr, "proxied.yaml").Spawn(run...)
	before, _ := master.Becomes("the first leads", leads)
	standby := w.Spawn(run...)
	waiting, _ := standby.Becomes("the second knows who leads", func(st *server.Status) bool {
		return st.Role == engine.Standby.String() && strings.Contains(strings.Join(st.Reasons, "\n"), fmt.Sprintf("process %d on ", before.PID))
	})
	if waiting.Ready || standby.Gauge("tridentd_leading") != 0 || master.Gauge("tridentd_leading") != 1 {
		t.Errorf("the standby's status is %+v", waiting)
	}
	if code, _ := standby.Get("/healthz"); code != http.StatusOK {
		t.Errorf("/healthz of the standby: %d", code)
	}
	if code, body := standby.Get("/readyz"); code != http.StatusServiceUnavailable || !strings.Contains(body, "standby: ") {
		t.Errorf("/readyz of the standby: %d %s", code, body)
	}
	if st, ok := w.Status(); !ok || st.PID != before.PID {
		t.Errorf("the socket is answered by process %d, the master is %d", st.PID, before.PID)
	}
	// A plain second run ends at once, in whichever directory.
	if code, _, errs := w.Command(w.RunArgs()...); code != 1 || !strings.Contains(errs, "is in use by process") {
		t.Errorf("a second run in the directory: exit %d\n%s", code, errs)
	}
	other := *w.Job
	other.Data = t.TempDir()
	if code, _, errs := other.Command(other.RunArgs()...); code != 1 || !strings.Contains(errs, fmt.Sprintf("is held by process %d on ", before.PID)) || !strings.Contains(errs, "since 20") {
		t.Errorf("a second run in another directory: exit %d\n%s", code, errs)
	}

	goroutines, queue := master.Gauge("go_goroutines"), w.queue()
	if len(queue) != 2 {
		t.Fatalf("the queue for the lock is %v", queue)
	}
	if granted := w.sessionTimeout(queue[0]); granted != w.session {
		t.Errorf("the master's session lasts %s, want %s", granted, w.session)
	}
	for i := range cuts {
		at := master.State().Committed
		proxy.Refuse()
		time.Sleep(time.Second) // the cut's length is what is tested
		proxy.Accept(t)
		st, _ := master.Becomes("the master goes on after a cut", func(st *server.Status) bool { return leads(st) && st.Committed > at+10 && proxy.Open() == 1 })
		if st.Epoch != before.Epoch {
			t.Fatalf("cut %d changed the epoch from %d to %d", i+1, before.Epoch, st.Epoch)
		}
		if now := w.queue(); !slices.Equal(now, queue) {
			t.Fatalf("cut %d changed the queue for the lock from %v to %v", i+1, queue, now)
		}
	}
	if role := standby.State().Role; role != engine.Standby.String() {
		t.Errorf("the standby is %s", role)
	}
	// Those of HTTP and of fetches come and go.
	if now := master.Gauge("go_goroutines"); now > goroutines+10 {
		t.Errorf("%v goroutines before %d cuts, %v afterwards", goroutines, cuts, now)
	}
	if n := proxy.Open(); n != 1 {
		t.Errorf("%d connections of one process", n)
	}

	master.Signal(syscall.SIGKILL)
	after, took := standby.Becomes("the standby leads", leads)
	t.Logf("the standby led %s after the kill", took.Round(time.Millisecond))
	if now := w.queue(); !slices.Equal(now, queue[1:]) {
		t.Errorf("the queue for the lock is %v, want the standby's first entry of %v", now, queue)
	}
	if log := standby.Log.String(); takeoverPause.MatchString(log) {
		t.Errorf("the standby has paused on its way to lead\n%s", log)
	}
	if after.Epoch <= before.Epoch {
		t.Errorf("epoch %d after %d", after.Epoch, before.Epoch)
	}
	if st, ok := w.Status(); !ok || st.PID != after.PID {
		t.Errorf("the socket is answered by process %d, the master is %d", st.PID, after.PID)
	}
	at := after.Committed
	standby.Becomes("it counts", func(st *server.Status) bool { return st.Committed > at })
	stop()
	standby.Becomes("all is counted and mirrored", func(st *server.Status) bool { return e2e.CommittedOffsets(*st) == w.sent.Load() && mirrored(st) })
	standby.Signal(syscall.SIGTERM)
	if code := standby.Exit(e2e.Patience); code != 0 {
		t.Errorf("exit %d\n%s", code, standby.Log.String())
	}
	w.exact()
}

// TestLockDeposedMaster: a master is stopped for longer than its session, and somebody else holds the lock when it wakes. It changes nothing
// outside its directory, says so, and ends.
func TestLockDeposedMaster(t *testing.T) {
	t.Parallel()
	rounds := 2
	if testenv.Full() {
		rounds = 10
	}
	w := newLocked(t, 10*time.Second)
	stop := w.produce()
	for range rounds {
		p := w.Spawn("run", "--listen", "127.0.0.1:0")
		began, _ := p.Becomes("it leads", leads)
		p.Becomes("it counts", func(st *server.Status) bool { return st.Committed > began.Committed+5 })
		p.Signal(syscall.SIGSTOP)

		conn, err := zkconn.New(zkconn.Config{Servers: w.z.Servers(), Chroot: w.chroot})
		if err != nil {
			t.Fatal(err)
		}
		lock, err := zkstore.NewLock(zkstore.Config{Pipeline: "words", ID: "words", Chroot: w.chroot}, sessionOf{conn}, conn.Close)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), e2e.Patience)
		lease, err := lock.Acquire(ctx, true)
		if err != nil {
			t.Fatalf("the lock of a stopped process: %v", err)
		}
		if err := lease.Claim(ctx, lease.Epoch()+1); err != nil {
			t.Fatal(err)
		}
		w.Eventually(func() bool { // like any successor, the test fences the producer of the group's offsets
			req := kmsg.NewPtrInitProducerIDRequest()
			req.TransactionalID, req.TransactionTimeoutMillis = new(kafkagroup.TransactionalID("words", w.topic)), 30_000
			resp, err := req.RequestWith(ctx, w.b.Client)
			return err == nil && resp.ErrorCode == 0
		})
		// What the process had sent before it was stopped, a transaction that the brokers are settling included, has landed by now.
		before := w.outside()
		p.Signal(syscall.SIGCONT)
		code := p.Exit(e2e.Patience)
		if code != 1 {
			t.Errorf("exit %d, want 1\n%s", code, p.Log.String())
		}
		w.Tells(p.Log.String(), "is lost", "run the pipeline again")
		if after := w.outside(); len(e2e.DifferingFiles(before, after)) > 0 {
			t.Errorf("the deposed master has changed %v\nbefore: %v\nafter: %v",
				e2e.DifferingFiles(before, after), before, after)
		}
		if err := lock.Close(ctx); err != nil {
			t.Error(err)
		}
		cancel()
	}
	stop()
	w.Run(0)
	w.exact()
}

type sessionOf struct{ *zkconn.Conn }

func (c sessionOf) Session() zkstore.Session {
	s := c.Conn.Session()
	return zkstore.Session{ID: s.ID, Timeout: s.Timeout, Up: s.State == zkconn.Connected}
}

// TestLockChangesHands: the roles go back and forth between two processes on one directory: as the leader is stopped and wakes, and as it ends in
// order.
func TestLockChangesHands(t *testing.T) {
	t.Parallel()
	w := newLocked(t, 10*time.Second)
	stop := w.produce()
	run := []string{"run", "--standby", "--listen", "127.0.0.1:0"}
	a := w.Spawn(run...)
	first, _ := a.Becomes("the first leads", leads)
	b := w.Spawn(run...)
	b.Becomes("the second waits", func(st *server.Status) bool {
		return st.Role == engine.Standby.String() && strings.Contains(fmt.Sprint(st.Reasons), "is held by")
	})

	a.Signal(syscall.SIGSTOP)
	b.Becomes("the second waits for the directory", func(st *server.Status) bool {
		return strings.Contains(fmt.Sprint(st.Reasons), fmt.Sprintf("is in use by process %d", first.PID))
	})
	a.Signal(syscall.SIGCONT)
	second, _ := b.Becomes("the second leads", leads)
	if second.Epoch <= first.Epoch {
		t.Errorf("epoch %d after %d", second.Epoch, first.Epoch)
	}
	again, _ := a.Becomes("the first waits again", func(st *server.Status) bool {
		return st.Role == engine.Standby.String() && strings.Contains(fmt.Sprint(st.Reasons), fmt.Sprintf("is held by process %d", second.PID))
	})
	if again.PID != first.PID {
		t.Errorf("process %d in place of %d", again.PID, first.PID)
	}
	if st, ok := w.Status(); !ok || st.PID != second.PID {
		t.Errorf("the socket is answered by process %d, the master is %d", st.PID, second.PID)
	}
	at := second.Committed
	b.Becomes("it counts", func(st *server.Status) bool { return st.Committed > at })

	queue := w.queue()
	b.Signal(syscall.SIGTERM)
	if code := b.Exit(e2e.Patience); code != 0 {
		t.Errorf("exit %d\n%s", code, b.Log.String())
	}
	if slices.Contains(w.queue(), queue[0]) {
		t.Errorf("the leader has ended, and left the lock to expire with its session\n%s", b.Log.String())
	}
	third, _ := a.Becomes("the first leads again", leads)
	if third.Epoch <= second.Epoch {
		t.Errorf("epoch %d after %d", third.Epoch, second.Epoch)
	}
	stop()
	a.Becomes("all is counted and mirrored", func(st *server.Status) bool { return e2e.CommittedOffsets(*st) == w.sent.Load() && mirrored(st) })
	a.Signal(syscall.SIGTERM)
	if code := a.Exit(e2e.Patience); code != 0 {
		t.Errorf("exit %d\n%s", code, a.Log.String())
	}
	w.exact()
	if left, _, err := w.by.Children(w.chroot + "/trident/words/lock"); err != nil || len(left) > 0 {
		t.Errorf("%v is left of the queue, %v", left, err)
	}
	names, err := os.ReadDir(w.Store())
	if err != nil {
		t.Fatal(err)
	}
	if slices.ContainsFunc(names, func(e os.DirEntry) bool { return e.Name() == server.SocketName }) {
		t.Error("a socket is left")
	}
}

// TestStandbyNeedsALock: without one nothing says who leads.
func TestStandbyNeedsALock(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, "pipeline: words\nsources:\n  lines:\n    generate: {kind: words, count: 5}\nstreams:\n  counts:\n    from: lines\n    steps:\n      - aggregate: {n: count()}\n")
	if code, _, errs := j.Command(j.RunArgs("--standby")...); code != 2 || !strings.Contains(errs, "role: lock") {
		t.Errorf("exit %d\n%s", code, errs)
	}
}
