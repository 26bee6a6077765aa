//go:build realsql && unix

package pgtables_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestPostgresStandbyKeepsItsConnection(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop)
	r.DeclareShop(r.WithJournal("60s"))
	leader := r.StartReplica()
	r.FollowsOn(leader)
	standby := r.StartReplica()
	r.FollowsOn(standby)
	conn := standby.Job.Session()
	readsOwnWrite := func() {
		t.Helper()
		want := r.SQL("UPDATE orders SET amount = amount + 1", "SELECT sum(amount)::text FROM orders")
		if got := e2e.ReadAfter(t, conn, "now", "SELECT sum(total) FROM revenue"); got != want {
			t.Fatalf("the sum is %s, want %s", got, want)
		}
	}
	slot := r.SQL("SELECT slot_name FROM " + e2e.OurSlots + " AND NOT temporary")
	marking := " FROM pg_stat_activity WHERE query LIKE 'SELECT pg_logical_emit_message%" + slot + "%'"
	readsOwnWrite()
	first := r.SQL("SELECT pid" + marking)
	readsOwnWrite()
	if now := r.SQL("SELECT string_agg(pid::text, ' ')" + marking); first == "" || now != first {
		t.Fatalf("the marks came from process %q, and then from %q", first, now)
	}

	t.Log("a broken connection is replaced, and a leader needs none")
	r.SQL("SELECT pg_terminate_backend(" + first + ", 60000)")
	readsOwnWrite()
	leader.Terminate(0)
	r.UntilTrue("SELECT count(*) = 0" + marking)
}

// changeStream keeps the first two columns of a view from its stream of changes.
type changeStream struct {
	t      *testing.T
	lines  *bufio.Scanner
	rows   map[string]string
	resets int
}

// await applies events until the sorted rows are those of a list.
func (s *changeStream) await(want string) {
	s.t.Helper()
	for strings.Join(slices.Sorted(maps.Values(s.rows)), " ") != want {
		if !s.lines.Scan() {
			s.t.Fatalf("the stream has ended with %v, want %s: %v", s.rows, want, s.lines.Err())
		}
		data, isEvent := strings.CutPrefix(s.lines.Text(), "data:")
		if !isEvent {
			continue
		}
		var event struct {
			Reset   bool
			Deleted []string
			Rows    []struct {
				ID    string
				Cells []any
			}
		}
		if err := json.Unmarshal([]byte(data), &event); err != nil {
			s.t.Fatal(err)
		}
		if event.Reset {
			s.resets++
			clear(s.rows)
		}
		for _, id := range event.Deleted {
			delete(s.rows, id)
		}
		for _, row := range event.Rows {
			s.rows[row.ID] = fmt.Sprintf("%v=%v", row.Cells[0], row.Cells[1])
		}
	}
}

func TestPostgresStandbyStreamsChanges(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop)
	r.DeclareShop(r.WithJournal("60s"))
	leader := r.StartReplica()
	r.FollowsOn(leader)
	standby := r.StartReplica()
	r.FollowsOn(standby)
	response, err := (&http.Client{Timeout: e2e.Patience}).Get(standby.URL + "/api/v1/states/revenue/changes?initial=true")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close() //nolint:errcheck // it only reads
	stream := &changeStream{t: t, lines: bufio.NewScanner(response.Body), rows: map[string]string{}}
	const counts = "SELECT string_agg(customer || '=' || n, ' ' ORDER BY customer) FROM (" + e2e.RevenueByCustomer + ") r"
	regroup := func(groups int) { r.SQL("UPDATE orders SET customer = 'c' || id % " + strconv.Itoa(groups)) }
	stream.await(r.SQL(counts))
	regroup(4)
	stream.await(r.SQL(counts))
	resets := stream.resets // a stream that begins while the journal is being read may have had a second one
	for _, groups := range []int{7, 2, 5} {
		regroup(9)
		regroup(groups)
		stream.await(r.SQL(counts))
	}
	if stream.resets != resets {
		t.Errorf("%d changes came as resets", stream.resets-resets)
	}

	t.Log("the stream outlasts a takeover")
	regroup(8)
	leader.Terminate(0)
	r.SQL("DELETE FROM orders WHERE customer = 'c1'")
	stream.await(r.SQL(counts))
}
