package daemon_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

const (
	changingShopFile = `SET connections.kafka.brokers = 'BROKERS';
SET ledger.kafka.lease = 'LEASE';
SET cluster.slots = 3;
SET migration.auto = true;
SET on_bad_record = 'stop';
CREATE TABLE orders (id bigint PRIMARY KEY, customer text, amount bigint)
  WITH (connector = 'kafka', topics = 't', format = 'json');
CREATE MATERIALIZED VIEW counts AS SELECT customer AS value, count(*)::int AS n FROM orders GROUP BY 1;
`
	gathersAll = "gathered for the migration"
)

// changingShop is a cluster whose views are edited, and the orders that it has been sent.
type changingShop struct {
	*e2e.Job
	brokers *e2e.Brokers
	amounts map[int]int // by id
	sent    int
	lease   string
}

func newChangingShop(t *testing.T) *changingShop {
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Topic("out", 1)
	s := &changingShop{Job: e2e.SQLJob(t, ""), brokers: b, amounts: map[int]int{}, lease: "60s"}
	s.define()
	s.order(20)
	return s
}

// define replaces all statements after changingShopFile.
func (s *changingShop) define(statements ...string) {
	head := strings.NewReplacer("BROKERS", strings.Join(s.brokers.Addrs, ","), "LEASE", s.lease).Replace(changingShopFile)
	s.Put("shop.sql", head+e2e.Lines(statements...))
}

// order inserts or updates n orders. Those with an even id are of the customer c0, and the others of c1.
func (s *changingShop) order(n int) {
	var records []string
	for range n {
		s.sent++
		id := s.sent * 7 % 31
		s.amounts[id] = s.sent
		records = append(records, fmt.Sprintf(`{"id":%d,"customer":"c%d","amount":%d}`, id, id%2, s.sent))
	}
	s.brokers.Produce("t", records...)
}

// byCustomer returns the row "customer,value" for each customer, with a value that f computes from the sorted amounts.
func (s *changingShop) byCustomer(f func(amounts []int) int) (rows []string) {
	for customer := range 2 {
		own := maps.Clone(s.amounts)
		maps.DeleteFunc(own, func(id, _ int) bool { return id%2 != customer })
		rows = append(rows, fmt.Sprintf("c%d,%d", customer, f(slices.Sorted(maps.Values(own)))))
	}
	return rows
}

func (s *changingShop) awaitCounts(p *e2e.Pod) {
	s.T.Helper()
	p.AwaitRows(s.byCustomer(func(amounts []int) int { return len(amounts) })...)
}

// awaitView waits until the view v has these rows, before and after further orders.
func (s *changingShop) awaitView(p *e2e.Pod, f func(amounts []int) int) {
	s.T.Helper()
	for _, orders := range []int{0, 9} {
		if orders > 0 {
			s.order(orders)
		}
		s.Eventually(func() bool {
			_, out, _ := p.Job.Command("query", "--sql", "SELECT * FROM v ORDER BY 1", "--format", "csv")
			_, rows, _ := strings.Cut(out, "\n")
			return rows == e2e.Lines(s.byCustomer(f)...)
		})
	}
	s.awaitCounts(p)
}

const (
	leastView  = "CREATE MATERIALIZED VIEW v AS SELECT customer, min(amount) AS x FROM orders GROUP BY 1;"
	joinedView = "CREATE MATERIALIZED VIEW v AS SELECT customer, max(amount + n) AS x " +
		"FROM orders JOIN counts ON value = customer GROUP BY 1;"
)

func leastAmount(amounts []int) int  { return amounts[0] }
func joinedAmount(amounts []int) int { return slices.Max(amounts) + len(amounts) }

func TestAClusterChangesItsViewsWhileTheRowsStayInTheSlots(t *testing.T) {
	t.Parallel()
	s := newChangingShop(t)
	worker := startWorker(s.Job, "w0")
	s.awaitCounts(worker)
	for i, edit := range []struct {
		view string
		want func([]int) int
	}{{leastView, leastAmount}, {joinedView, joinedAmount}, {"", nil}, {leastView, leastAmount}} {
		s.define(edit.view)
		old, name := worker, fmt.Sprint("w", i+1)
		worker = startWorker(s.Job, name)
		awaitOwners(worker, name)
		old.AwaitStop(batch.CodePlanChanged)
		if edit.want != nil {
			s.awaitView(worker, edit.want)
		} else {
			s.order(9) // rows that the slots had kept of the view would be wrong when it returns
			s.awaitCounts(worker)
		}
		s.Tells(worker.Log.String(), "the slots have prepared the change")
		s.Lacks(worker.Log.String(), gathersAll, "savepoint", "distributed")
	}
	s.Eventually(func() bool {
		code, _ := worker.Job.Verify()
		return code == 0
	})
	worker.Terminate(0)
	worker.Job.Holds("v", s.byCustomer(leastAmount)...) // from the slots' journals
}

func TestTheFirstMasterOfAClusterStopsIfItMissedTheChange(t *testing.T) {
	t.Parallel()
	s := newChangingShop(t)
	s.lease = "6s"
	s.define()
	old := startWorker(s.Job, "old")
	s.awaitCounts(old)
	old.Signal(syscall.SIGSTOP)

	s.define(leastView)
	next := startWorker(s.Job, "next")
	awaitOwners(next, "next")
	s.awaitView(next, leastAmount)
	old.Signal(syscall.SIGCONT)
	old.AwaitStop(batch.CodePlanChanged)
}

// Both the master that has made a change and the worker that has followed it must notice its reversal.
func TestWorkersWithoutRevisionsStopAtARollback(t *testing.T) {
	t.Parallel()
	s := newChangingShop(t)
	first := startWorker(s.Job, "first")
	s.awaitCounts(first)

	s.define(leastView)
	other := startWorker(s.Job, "other")
	other.AwaitReady()
	edited := startWorker(s.Job, "edited")
	awaitOwners(edited, "edited", "other")
	first.AwaitStop(batch.CodePlanChanged)

	s.define()
	back1, back2 := startWorker(s.Job, "back1"), startWorker(s.Job, "back2")
	awaitOwners(back1, "back1", "back2")
	other.AwaitStop(batch.CodePlanChanged)
	edited.AwaitStop(batch.CodePlanChanged)
	s.order(9)
	s.awaitCounts(back2)
}

func TestLargeNewRowsReachTheSlotsWithinAMemoryLimit(t *testing.T) {
	t.Parallel()
	const limit = "SET memory_limit = '64MiB';"
	s := newChangingShop(t)
	s.define(limit)
	s.awaitCounts(startWorker(s.Job, "old"))
	s.define(limit, leastView, "CREATE MATERIALIZED VIEW wide AS SELECT id, repeat(customer, 200000) AS text FROM orders;")
	next := startWorker(s.Job, "next")
	awaitOwners(next, "next")
	s.awaitView(next, leastAmount)
	s.Lacks(next.Log.String(), gathersAll)
	got := next.Job.Succeeds("query", "--sql", "SELECT sum(length(text)) AS n FROM wide", "--format", "csv",
		"--timeout", "5m") // under the race detector, Pebble overwrites each block that it frees byte by byte
	s.Tells(got, fmt.Sprintln(len(s.amounts)*400_000))
}

// streamOfOrders reads the orders again as a stream, whose new views are filled from the input.
const streamOfOrders = `CREATE TABLE events (customer text, amount bigint)
  WITH (connector = 'kafka', topics = 't', group = 'off', format = 'json');
CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM events;`

func TestAFillFromInputLeavesTheOtherRowsInTheSlots(t *testing.T) {
	t.Parallel()
	s := newChangingShop(t)
	s.define(streamOfOrders)
	s.awaitCounts(startWorker(s.Job, "old"))
	s.define(streamOfOrders, "CREATE MATERIALIZED VIEW v AS SELECT customer, max(amount) AS x FROM events GROUP BY 1;")
	next := startWorker(s.Job, "next")
	awaitOwners(next, "next")
	s.awaitView(next, slices.Max[[]int])
	s.Lacks(next.Log.String(), gathersAll, "savepoint", "distributed")
}

// newSink needs the rows of all slots, because the slots deliver it.
const newSink = `CREATE TABLE out WITH (connector = 'kafka', topic = 'out', format = 'json', delivered_by = 'slots')
  AS SELECT id, amount FROM orders;`

func TestAnAutomaticChangeThatGathersAllRowsTakesNoSavepoint(t *testing.T) {
	t.Parallel()
	s := newChangingShop(t)
	s.awaitCounts(startWorker(s.Job, "old"))
	s.define(newSink, leastView)
	next := startWorker(s.Job, "next")
	awaitOwners(next, "next")
	s.awaitView(next, leastAmount)
	s.Tells(next.Log.String(), gathersAll, "changes a sink")
	s.Lacks(next.Log.String(), "savepoint")

	other := startWorker(s.Job, "other")
	awaitOwners(other, "next", "other")
	next.Terminate(0)
	awaitOwners(other, "other")
	s.awaitView(other, leastAmount)
	s.Eventually(func() bool {
		code, _ := other.Job.Verify()
		return code == 0
	})
}

func TestADryRunOnAClusterDoesNotAskTheSlots(t *testing.T) {
	t.Parallel()
	s := newChangingShop(t)
	master := startWorker(s.Job, "master")
	s.awaitCounts(master)
	other := startWorker(s.Job, "other")
	awaitOwners(other, "master", "other")
	s.Add(leastView)
	want := master.Job.Succeeds("migrate", "--dry-run")
	s.Tells(want, "view v")

	other.Signal(syscall.SIGSTOP)
	if got := master.Job.Succeeds("migrate", "--dry-run"); got != want {
		t.Errorf("without some slots, the plan is\n%s\nwant\n%s", got, want)
	}
}

func TestTheOldVersionOfAClusterResumesIfANewViewFails(t *testing.T) {
	t.Parallel()
	const (
		ofTable  = "CREATE MATERIALIZED VIEW v AS SELECT id, 1 / (amount - 5) AS x FROM orders;"
		ofStream = "CREATE MATERIALIZED VIEW v AS SELECT sum(1 / (amount - 5)) AS x FROM events;"
		declared = "SET migration.name = 'add'; SET migration.backfill = 'v';"
	)
	for name, c := range map[string]struct {
		edit    string
		gathers bool
	}{
		"automatic":           {edit: streamOfOrders + ofTable},
		"declared":            {edit: streamOfOrders + ofTable + declared},
		"from input":          {edit: streamOfOrders + ofStream},
		"gathered":            {edit: streamOfOrders + ofTable + newSink, gathers: true},
		"gathered and copied": {edit: streamOfOrders + ofTable + newSink + declared, gathers: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checkResumesAfterFailedEdit(t, c.edit, c.gathers)
		})
	}
}

func checkResumesAfterFailedEdit(t *testing.T, edit string, gathers bool) {
	s := newChangingShop(t)
	s.define(streamOfOrders)
	old1, old2 := startWorker(s.Job, "old1"), startWorker(s.Job, "old2")
	awaitOwners(old2, "old1", "old2")
	s.awaitCounts(old1)
	old1.Job.AwaitState("total", "20")

	s.define(edit)
	new1 := startWorker(s.Job, "new1")
	new1.AwaitReady()
	new2 := startWorker(s.Job, "new2")
	hasStopped := func(p *e2e.Pod) bool { return strings.Contains(p.Log.String(), "staying up until shut down") }
	s.Eventually(func() bool {
		if new2.Ready() {
			t.Fatal("the worker that completes the new version is ready, so a rollout would stop the last old one")
		}
		return hasStopped(new1) && hasStopped(new2)
	})
	s.Tells(new1.Log.String(), "division by zero")
	awaitOwners(old2, "old1", "old2")
	s.order(9)
	s.awaitCounts(old1)
	if got := strings.Contains(new1.Log.String()+new2.Log.String(), gathersAll); got != gathers {
		t.Errorf("the rows were gathered: %t, want %t", got, gathers)
	}

	s.define(streamOfOrders, leastView)
	fixed1, fixed2 := startWorker(s.Job, "fixed1"), startWorker(s.Job, "fixed2")
	awaitOwners(fixed1, "fixed1", "fixed2")
	awaitOwners(fixed2, "fixed1", "fixed2")
	s.awaitView(fixed2, leastAmount)
}

func TestAKillDuringAChangeLeavesOneWholeVersionOfACluster(t *testing.T) {
	t.Parallel()
	moments := []string{"the slots have prepared the change"}
	if testenv.Full() {
		moments = append(moments, "applying the automatic migration", "migration is applied")
	}
	for _, moment := range moments {
		t.Run(moment, func(t *testing.T) {
			t.Parallel()
			s := newChangingShop(t)
			s.lease = "6s"
			s.define(leastView)
			old := startWorker(s.Job, "old")
			s.awaitView(old, leastAmount)

			s.define(joinedView)
			killed := startWorker(s.Job, "killed")
			for limit := time.Now().Add(e2e.Patience); !strings.Contains(killed.Log.String(), moment); {
				if time.Now().After(limit) {
					t.Fatal("the change has not got that far")
				}
				time.Sleep(200 * time.Microsecond) // the ledger's entry follows within milliseconds
			}
			killed.Signal(syscall.SIGKILL)
			var resumed bool
			s.Eventually(func() bool {
				st := old.Status()
				resumed = st.Ready && st.Cluster != nil && st.Cluster.Master == "old" && e2e.AllSlotsReady(&st)
				return resumed || strings.Contains(old.Log.String(), "staying up until shut down")
			})
			t.Log("the old version has resumed:", resumed)
			if resumed {
				s.define(leastView)
				s.awaitView(old, leastAmount)
				s.define(joinedView)
			}
			next := startWorker(s.Job, "next")
			awaitOwners(next, "next")
			s.awaitView(next, joinedAmount)
			if did := next.Job.Migrations(); len(did) != 1 {
				t.Errorf("the migrations are %q", did)
			}
		})
	}
}
