//go:build realsql && unix

package daemon_test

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
)

func TestPostgresStandbyKeepsItsConnection(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop)
	r.declareShop(r.withJournal("60s"))
	leader := r.startReplica()
	r.followsOn(leader)
	standby := r.startReplica()
	r.followsOn(standby)
	conn := standby.j.session()
	readsOwnWrite := func() {
		t.Helper()
		want := r.sql("UPDATE orders SET amount = amount + 1", "SELECT sum(amount)::text FROM orders")
		if got := readAfter(t, conn, "now", "SELECT sum(total) FROM revenue"); got != want {
			t.Fatalf("the sum is %s, want %s", got, want)
		}
	}
	slot := r.sql("SELECT slot_name FROM " + ourSlots + " AND NOT temporary")
	marking := " FROM pg_stat_activity WHERE query LIKE 'SELECT pg_logical_emit_message%" + slot + "%'"
	readsOwnWrite()
	first := r.sql("SELECT pid" + marking)
	readsOwnWrite()
	if now := r.sql("SELECT string_agg(pid::text, ' ')" + marking); first == "" || now != first {
		t.Fatalf("the marks came from process %q, and then from %q", first, now)
	}

	t.Log("a broken connection is replaced, and a leader needs none")
	r.sql("SELECT pg_terminate_backend(" + first + ", 60000)")
	readsOwnWrite()
	leader.terminate(0)
	r.untilTrue("SELECT count(*) = 0" + marking)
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
	r := newReplicated(t, createShop)
	r.declareShop(r.withJournal("60s"))
	leader := r.startReplica()
	r.followsOn(leader)
	standby := r.startReplica()
	r.followsOn(standby)
	response, err := (&http.Client{Timeout: patience}).Get(standby.url + "/api/v1/states/revenue/changes?initial=true")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close() //nolint:errcheck // it only reads
	stream := &changeStream{t: t, lines: bufio.NewScanner(response.Body), rows: map[string]string{}}
	const counts = "SELECT string_agg(customer || '=' || n, ' ' ORDER BY customer) FROM (" + revenueByCustomer + ") r"
	regroup := func(groups int) { r.sql("UPDATE orders SET customer = 'c' || id % " + strconv.Itoa(groups)) }
	stream.await(r.sql(counts))
	regroup(4)
	stream.await(r.sql(counts))
	resets := stream.resets // a stream that begins while the journal is being read may have had a second one
	for _, groups := range []int{7, 2, 5} {
		regroup(9)
		regroup(groups)
		stream.await(r.sql(counts))
	}
	if stream.resets != resets {
		t.Errorf("%d changes came as resets", stream.resets-resets)
	}

	t.Log("the stream outlasts a takeover")
	regroup(8)
	leader.terminate(0)
	r.sql("DELETE FROM orders WHERE customer = 'c1'")
	stream.await(r.sql(counts))
}
