package waiting

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/daemon"
)

// start runs the deployed file until the test ends.
func (s *site) start() {
	s.check(os.WriteFile(s.path(s.name), []byte(s.text), 0o600))
	ctx, cancel := context.WithCancel(context.Background())
	status := make(chan int, 1)
	args := []string{"run", s.path(s.name), "--data", s.path("data"), "--listen", "off"}
	go func() { status <- daemon.Execute(ctx, args, io.Discard, io.Discard) }()
	s.t.Cleanup(func() {
		cancel()
		if got := <-status; got != 0 {
			s.t.Errorf("the run exits with %d", got)
		}
	})
}

// await waits until a condition holds.
func (s *site) await(what string, holds func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("gave up waiting for %s", what)
		}
	}
}

// reload applies a text to the running pipeline, with a declaration of accept if one is named.
func (s *site) reload(text, accepting string) {
	s.t.Helper()
	s.text = text
	if s.name == "billing.yaml" {
		s.text += optional("migration: {name: %s, accept: true}\n", accepting)
	} else {
		s.text += optional("SET migration.name = '%s'; SET migration.accept = true;\n", accepting)
	}
	_, err := s.execute("reload")
	s.check(err)
}

// hasWritten reports whether the sink results has a number of rows. It shows that a run has begun.
func (s *site) hasWritten(n int) bool { return len(s.written(theSink, "a")) == n }

func TestAReloadMovesTheTimersOfAJoin(t *testing.T) {
	for _, language := range []string{"yaml", "sql"} {
		onBothStores(t, language, func(s *site, age func()) {
			rounds := drawRounds(rand.New(rand.NewPCG(1, 2)), language)
			for n, size := range []int{60, 60, 180, 30} {
				rounds[n].settings = settings{Kind: "left", Shape: "between", Size: size, Offset: 10}
			}
			s.spell(language, variant{intervalJoins, rounds[0].settings})
			s.send(rounds[0].input())
			age()
			s.start()
			outcomes := intervalModel(rounds)
			for n := 1; n < len(rounds); n++ {
				if rounds[n].settings != rounds[n-1].settings {
					s.spell(language, variant{intervalJoins, rounds[n].settings})
					s.reload(s.text, fmt.Sprint("edit-", n))
				}
				s.write(rounds[n].input())
				want := during(outcomes, 0, n+1)
				s.await("the sink", func() bool { return s.hasWritten(len(want)) })
				read := []string{fmt.Sprint((n + 1) * len(rounds[n].invoices()))}
				s.await("the input", func() bool {
					return slices.Equal(s.query("SELECT n FROM billed"), read) && slices.Equal(s.query("SELECT n FROM paid"), read)
				})
				s.await("the view", func() bool { return maps.Equal(s.observe(theView), tallyOf(want)) })
				s.expectBetween(theSink, fmt.Sprint("after round ", n+1), tallyOf(want), nil)
			}
		})
	}
}

func TestAReloadWidensTheRowsOfAWindowFunction(t *testing.T) {
	onBothStores(t, "sql", func(s *site, age func()) {
		s.name = "billing.sql"
		s.text = sqlBookings + `
			CREATE MATERIALIZED VIEW balances AS SELECT id, sum(amount) OVER (PARTITION BY k ORDER BY at) AS balance FROM bookings;
			CREATE TABLE results WITH (connector = 'file', dir = 'results') AS SELECT id AS a FROM bookings;`
		s.read(input{"bookings": {booking{1, "a", new(int64(480)), minute(0)}}})
		age()
		s.start()
		s.write(input{"bookings": {booking{2, "a", new(int64(20)), minute(2)}}})
		s.await("the sink", func() bool { return s.hasWritten(2) })
		s.reload(s.edited("amount int", "amount bigint"), "")
		s.write(input{"bookings": {booking{3, "a", new(int64(1 << 33)), minute(1)}}})
		s.await("the view", func() bool { return len(s.query("SELECT * FROM balances")) == 3 })
		s.expect("balances", s.query("SELECT * FROM balances"), "1,480", "2,8589935092", "3,8589935072")
	})
}
