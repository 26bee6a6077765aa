package backend

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/server"
)

// serveWithBudget serves the API again, and returns the budget of its readers.
func (w *world) serveWithBudget() *quota.Pool {
	b := New(w.h, func() {})
	operator := func(*http.Request) server.Role { return server.RoleOperator }
	s, err := server.New(server.Config{Backend: b, Access: &server.Access{Authorize: operator}})
	w.check(err)
	listener := httptest.NewServer(s.Handler())
	w.url = listener.URL + "/api/v1/"
	w.Cleanup(func() {
		listener.Close()
		b.Close()
	})
	return b.Budget()
}

// queues checks that a read waits while other readers hold the whole budget, and afterwards holds nothing.
func (w *world) queues(pool *quota.Pool, read func()) {
	w.Helper()
	ctx, owner := pool.NewReader(w.Context(), nil)
	w.check(new(quota.Open(ctx)).Reserve(ctx, owner.Room(), "all"))
	ctx, sharer := pool.NewReader(w.Context(), nil)
	for held := quota.Open(ctx); held.TryReserve(held.Size() + 1<<20); {
		continue
	}
	reading, done := context.WithCancel(w.Context())
	waited := make(chan bool, 1)
	go func() {
		defer owner.Close()
		defer sharer.Close()
		waiting := 0
		for waiting == 0 && delay.Sleep(reading, time.Millisecond) == nil {
			_, waiting = pool.Usage()
		}
		waited <- waiting > 0
	}()
	read()
	done()
	w.equal("the read has waited", <-waited, true)
	w.await("the memory is free", func() bool {
		held, _ := pool.Usage()
		return held == 0
	})
}

func TestFollowersShareTheBudget(t *testing.T) {
	w, add := embed(t, `CREATE TABLE t (id int PRIMARY KEY, s text)`+fromFile+
		`CREATE MATERIALIZED VIEW wide AS SELECT id, repeat(s, 1000000) AS s FROM t;`)
	add(`{"id": 1, "s": "a"}`)
	pool := w.serveWithBudget()
	var events *bufio.Reader
	expect := func(part string) {
		for line := ""; !strings.Contains(line, part); {
			var err error
			line, err = events.ReadString('\n')
			w.check(err)
		}
	}
	w.queues(pool, func() {
		resp := w.send("GET states/wide/changes?initial=true")
		w.Cleanup(func() { _ = resp.Body.Close() })
		events = bufio.NewReader(resp.Body)
		expect("aaaa")
	})
	w.queues(pool, func() {
		add(`{"id": 2, "s": "b"}`)
		expect("bbbb")
	})
}

func TestNamedQueriesShareTheBudget(t *testing.T) {
	type args struct{ Text string }
	w := newWorldWith(t, func(p *engine.Pipeline) {
		engine.Query(p, "size", func(q engine.Stream[args]) engine.Stream[int] {
			return engine.Map(q, func(a args) int { return len(a.Text) })
		})
	}, 10, time.Hour)
	w.queues(w.serveWithBudget(), func() {
		body := strings.NewReader(`{"text": "` + strings.Repeat("a", 200000) + `"}`)
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, w.url+"queries/size", body)
		w.check(err)
		r.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(r)
		w.check(err)
		defer resp.Body.Close()
		answer, err := io.ReadAll(resp.Body)
		w.check(err)
		if !strings.Contains(string(answer), "200000") {
			t.Errorf("the answer is %s", answer)
		}
	})
}
