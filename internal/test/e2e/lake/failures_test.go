//go:build realiceberg

package lake_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/icebergtest"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

// ledgers is a job that reads numbered payments from Kafka. It appends them to one table in the Java catalog, and keeps
// their totals in another.
type ledgers struct {
	lake
	brokers   *e2e.Brokers
	namespace string
	sent      int
}

// newLedgers returns the job. It reaches the catalog at address.
func newLedgers(t *testing.T, catalog, address, settings, options string) *ledgers {
	b := e2e.FakeBrokers(t, kfake.GroupMinSessionTimeout(time.Second))
	b.Topic("t", 1)
	namespace := testenv.Unique("shop")
	text := "SET connections.kafka.brokers = '" + strings.Join(b.Addrs, ",") + "';\n" + settings + `
CREATE TABLE input (n int, account int NOT NULL) WITH (connector = 'kafka', topics = 't', format = 'json');
` + into("payments", options, "SELECT n FROM input") + into("totals", options, "SELECT account, sum(n) AS total FROM input GROUP BY account")
	text = strings.NewReplacer("'lake'", "'"+address+"'", "'shop.", "'"+namespace+".").Replace(text)
	return &ledgers{lake: lake{e2e.SQLJob(t, text), catalog}, brokers: b, namespace: namespace}
}

const accounts = 3

func (l *ledgers) send(count int) {
	for range count {
		l.sent++
		l.brokers.Produce("t", fmt.Sprintf(`{"n":%d,"account":%d}`, l.sent, l.sent%accounts))
	}
}

func (l *ledgers) check() {
	l.T.Helper()
	var payments, totals []string
	var sums [accounts]int
	for n := 1; n <= l.sent; n++ {
		payments = append(payments, fmt.Sprintf(`{"n":%d}`, n))
		sums[n%accounts] += n
	}
	for account, sum := range sums {
		totals = append(totals, fmt.Sprintf(`{"account":%d,"total":%d}`, account, sum))
	}
	l.has(l.namespace+".payments", payments...)
	l.has(l.namespace+".totals", totals...)
}

// Each process is killed when the catalog has applied one of its changes, before it gets the answer. The first dies at its
// first change, the second at its second, and so on, until one finishes.
func TestKillsAtEachCommit(t *testing.T) {
	t.Parallel()
	for _, every := range []string{"0s", "1m"} {
		t.Run(every, func(t *testing.T) {
			t.Parallel()
			catalog := testenv.Iceberg(t)
			target, err := url.Parse(catalog)
			if err != nil {
				t.Fatal(err)
			}
			var remaining atomic.Int64
			victims := make(chan *e2e.Process, 1)
			proxy := httputil.NewSingleHostReverseProxy(target)
			proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) {} // the client has been killed
			proxy.ModifyResponse = func(r *http.Response) error {
				if r.Request.Method == http.MethodPost && r.StatusCode == http.StatusOK && remaining.Add(-1) == 0 {
					victim := <-victims
					victim.Cmd.Process.Kill()
					<-victim.Done
				}
				return nil
			}
			front := httptest.NewServer(proxy)
			defer front.Close()

			l := newLedgers(t, catalog, front.URL, "", ", commit_every = '"+every+"'")
			for changes := int64(1); ; changes++ {
				l.send(4)
				remaining.Store(changes)
				p := l.Spawn(l.RunArgs("--until", "caught-up")...)
				victims <- p
				code := p.Exit(e2e.Patience)
				if code == 0 && changes > 4 {
					break
				}
				if code != -1 {
					t.Fatalf("run %d: exit %d\n%s", changes, code, p.Log.String())
				}
			}
			l.check()
		})
	}
}

func TestAStopDuringAReloadWritesTheRowsOfAllSinks(t *testing.T) {
	t.Parallel()
	catalog := testenv.Iceberg(t)
	target, err := url.Parse(catalog)
	if err != nil {
		t.Fatal(err)
	}
	var hangsOnce atomic.Bool
	hanging := make(chan struct{})
	proxy := httputil.NewSingleHostReverseProxy(target)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost || !hangsOnce.Swap(false) {
			proxy.ServeHTTP(w, r)
			return
		}
		io.Copy(io.Discard, r.Body) // only then does the server notice a closed connection
		close(hanging)
		<-r.Context().Done()
	}))
	defer front.Close()

	l := newLedgers(t, catalog, front.URL, "SET migration.name = 'edit'; SET migration.accept = 'true';", ", commit_every = '1h'")
	l.send(5)
	stop := l.Start()
	l.AwaitNext(5)
	hangsOnce.Store(true)
	l.Replace("SELECT n FROM input", "SELECT n + 1 AS n FROM input")
	l.Replace("'edit'", "'next-edit'")
	var reloading sync.WaitGroup
	reloading.Go(func() { l.Command("reload") })
	select {
	case <-hanging:
	case <-time.After(e2e.Patience):
		t.Fatal("the reload has not begun to write the rows")
	}
	if code, log := stop(); code != 0 {
		t.Errorf("exit %d\n%s", code, log)
	}
	reloading.Wait()
	l.check()
}

func TestAStandbyDeliversTheRowsThatWaited(t *testing.T) {
	t.Parallel()
	catalog := testenv.Iceberg(t)
	l := newLedgers(t, catalog, catalog, "SET ledger.kafka.lease = '3s';", ", commit_every = '1h'")
	l.send(5)
	leader := l.Spawn(l.RunArgs()...)
	l.AwaitNext(5)
	standby := l.Replica()
	stop := standby.Start("--standby")
	standby.AwaitRole("standby", 1)
	l.has(l.namespace + ".payments")

	leader.Signal(syscall.SIGKILL)
	l.send(5)
	standby.Await("the takeover", func(st *server.Status) bool { return st.Role != "standby" && e2e.CommittedOffsets(*st) == 10 })
	if code, log := stop(); code != 0 {
		t.Fatalf("exit %d\n%s", code, log)
	}
	l.check()
}

func TestACluster(t *testing.T) {
	t.Parallel()
	catalog := testenv.Iceberg(t)
	l := newLedgers(t, catalog, catalog, "SET cluster.slots = 2;", "")
	l.send(5)
	stopLeader := l.Start("--worker", "one")
	l.AwaitNext(5)
	worker := l.Replica()
	stopWorker := worker.Start("--worker", "two")
	l.Await("a slot on the worker", func(st *server.Status) bool {
		return e2e.AllSlotsReady(st) && slices.ContainsFunc(st.Cluster.Slots, func(s server.SlotStatus) bool { return s.Worker == "two" })
	})
	l.send(5)
	l.AwaitNext(10)
	if code, log := stopLeader(); code != 0 {
		t.Fatalf("exit %d\n%s", code, log)
	}
	l.send(5)
	worker.AwaitNext(15)
	if code, log := stopWorker(); code != 0 {
		t.Fatalf("exit %d\n%s", code, log)
	}
	l.check()
}

func TestTablesInSeaweedFS(t *testing.T) {
	if !testenv.Full() {
		t.Skip("SeaweedFS needs micromamba; set TRIDENTD_TEST_FULL=1")
	}
	s3 := testenv.OwnS3(t)
	l := shop(t, into("revenue", ", partition_by = 'shop', storage = '"+s3.URL("lake", "tables")+"'", revenueQuery))
	access := []string{
		"s3.endpoint=" + s3.Endpoint, "s3.region=us-east-1", "s3.access-key-id=tridentd", "s3.secret-access-key=tridentd",
	}
	icebergtest.Python(t, t.TempDir(), `
import pyarrow.fs
pyarrow.fs.S3FileSystem(endpoint_override="`+s3.Endpoint+`", region="us-east-1", access_key="tridentd",
                        secret_key="tridentd", allow_bucket_creation=True).create_dir("lake")`)
	l.Run(0)
	l.Put("orders2.jsonl", e2e.Lines(`{"id":2,"shop":"São Paulo/+","amount":7}`))
	l.Run(0)
	got := icebergtest.Rows(t, l.catalog, "shop.revenue", "", access...)
	if want := []string{`{"shop":"São Paulo/+","total":7}`, shopA}; !slices.Equal(got, want) {
		t.Errorf("the table has %q", got)
	}
}
