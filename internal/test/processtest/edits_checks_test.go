//go:build realkafka && realsql

package processtest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// checks must hold after each step. The first waits until the pipeline has caught up.
var checks = []func(*scenario){
	(*scenario).checkViews, (*scenario).checkSinks, (*scenario).checkSavepoint, (*scenario).checkReplay,
	(*scenario).checkRunning,
}

func (s *scenario) check() {
	for _, check := range checks {
		check(s)
	}
}

// checkViews reads through every replica. A replica may be unavailable for a while, but its first answer must be right.
func (s *scenario) checkViews() {
	var leader *replica
	var txid string
	s.await("the answers of the leader", func() (err error) {
		leader = s.leader()
		txid, err = s.compareViews(leader, "now")
		return err
	})
	for _, r := range s.replicas {
		if r == leader {
			continue
		}
		s.await("the answers of "+r.name, func() error {
			s.checkRunning()
			_, err := s.compareViews(r, txid)
			return err
		})
	}
}

// queries returns those that read all stored rows of a file.
func (f *sqlFile) queries() (all []string) {
	for _, st := range f.where(func(st *statement) bool { return st.kind == viewStatement || st.keyed }) {
		query := "SELECT id, k, v FROM " + st.name
		if st.wide {
			query = "SELECT id, k, v, w FROM " + st.name
		}
		all = append(all, query)
		if st.index != "" {
			all = append(all, query+" WHERE k >= 1")
		}
		all = append(all, query+" WHERE id = 2")
	}
	return all
}

// compareViews compares a replica's answers with PostgreSQL's, and returns the txid that it has read.
func (s *scenario) compareViews(r *replica, readAfter string) (txid string, _ error) {
	st, err := s.status(r)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	conn, err := pgx.Connect(ctx, "postgres://reader@"+st.Postgres.Listen+"/views?sslmode=disable")
	if err != nil {
		return "", err
	}
	defer conn.Close(ctx)
	for _, query := range s.file.queries() {
		if _, err := conn.Exec(ctx, "SET tridentd.read_after = '"+readAfter+"'"); err != nil {
			return "", err
		}
		got, err := answerOf(ctx, conn, query)
		if err != nil {
			s.t.Logf("%s: %s: %v", r.name, query, err)
			return "", fmt.Errorf("%s: %w", query, err)
		}
		want, err := answerOf(ctx, s.data.db, s.file.forPostgres(query))
		s.must(err)
		if !slices.Equal(got, want) {
			s.t.Fatalf("%s: %s\n got %q\nwant %q", r.name, query, got, want)
		}
		if readAfter == "now" { // the sources have nothing newer for the other queries
			shown, err := rowsOf(ctx, conn, "SHOW tridentd.txid")
			if err != nil {
				return "", err
			}
			readAfter = shown[0]
		}
	}
	return readAfter, nil
}

const divisionByZero = "division by zero"

// answerOf is rowsOf, with a division by zero as an answer.
func answerOf(ctx context.Context, conn *pgx.Conn, query string) ([]string, error) {
	rows, err := rowsOf(ctx, conn, query)
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && strings.Contains(e.Message, divisionByZero) {
		return []string{divisionByZero}, nil
	}
	return rows, err
}

// checkSinks waits until each destination has its rows. If no input has changed since its sink was added, it must never
// have had any others. A sink of PostgreSQL's tables may only have had rows that some transaction has left.
func (s *scenario) checkSinks() {
	s.noteTruths()
	for _, st := range s.file.all(sinkStatement) {
		to := s.data.destinations[st.name]
		want, err := answerOf(s.t.Context(), s.data.db, s.file.forPostgres(st.selectText()))
		s.must(err)
		if slices.Contains(want, divisionByZero) {
			s.awaitHold(st.name)
			to.checked = true
			continue
		}
		var current, ever []string
		s.await("sink "+st.name, func() error {
			s.checkRunning()
			current, ever = to.read()
			if !slices.Equal(current, want) {
				return fmt.Errorf("\n got %q\nwant %q", current, want)
			}
			return nil
		})
		untrue := func(row string) bool { return !slices.Contains(want, row) }
		if !to.checked && !s.step.wrote && slices.ContainsFunc(ever, untrue) {
			s.t.Fatalf("sink %s has written rows that were never true:\n got %q\nwant %q", st.name, ever, want)
		}
		for _, row := range ever {
			if !to.unordered && !slices.Contains(to.truths, row) {
				s.t.Fatalf("sink %s has written the row %q, which its query has never had", st.name, row)
			}
		}
		to.checked = true
	}
}

func (s *scenario) awaitHold(sink string) {
	s.t.Logf("sink %s must be held", sink)
	s.await("the hold of sink "+sink, func() error {
		st, err := s.status(s.leader())
		if err == nil && !strings.Contains(strings.Join(st.Warnings, " "), "sink "+sink+" is held") {
			return fmt.Errorf("the warnings are %q", st.Warnings)
		}
		return err
	})
}

// checkSavepoint removes the savepoints again, so that no replay can begin there.
func (s *scenario) checkSavepoint() {
	r := s.leader()
	if st, err := s.status(r); err == nil && st.Committed == 0 { // all tables are empty so far
		return
	}
	if code, out := s.command(r, "savepoint create"); code != 0 {
		s.t.Fatalf("savepoint create exits with status %d on %s:\n%s", code, r.name, out)
	}
	s.must(os.RemoveAll(filepath.Join(r.dir, "savepoints")))
}

// checkReplay verifies the batches of the running version. Only the replica that has migrated the store is sure to have
// the base snapshot for that. So after an edit any one must succeed, and from then on the same one.
func (s *scenario) checkReplay() {
	if s.mode == onCluster && s.step.edited {
		s.await("the base snapshot of the edit, which a cluster copies while batches continue", s.replay)
		return
	}
	s.must(s.replay())
}

// replay fails the test if results differ, and returns an error if no replica can replay the batches.
func (s *scenario) replay() error {
	candidates := s.replicas
	if s.replayer != nil {
		candidates = []*replica{s.replayer}
	}
	flags := []string{"--verify"}
	if s.step.wrote && !s.step.edited {
		flags = append(flags, "--min-batches", "1")
	}
	var failures []string
	for _, r := range candidates {
		code, out := s.command(r, "replay", flags...)
		if code == 0 {
			if s.step.wrote && !s.step.edited { // otherwise it may have had nothing to verify
				s.replayer = r
			}
			return nil
		}
		failures = append(failures, fmt.Sprintf("replay exits with status %d on %s:\n%s", code, r.name, out))
		if code == exitDifferent {
			s.t.Fatal(strings.Join(failures, "\n"))
		}
	}
	return errors.New(strings.Join(failures, "\n"))
}
