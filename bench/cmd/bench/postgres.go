package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// This file has the scenarios of the source that reads PostgreSQL by logical replication.

const (
	ordersTable = "CREATE TABLE orders (id bigint PRIMARY KEY, customer text, amount numeric(12,2), placed timestamptz, note text)"
	// insertOrders takes the number of rows, and the length of their notes in units of 32 bytes. Notes do not compress well.
	insertOrders = `INSERT INTO orders SELECT i, 'customer-' || i %% 1000, i %% 100000 / 100.0, '2026-01-01+00'::timestamptz + i * interval '1s',
  (SELECT string_agg(md5(i || '.' || k), '') FROM generate_series(1, %[2]d) k) FROM generate_series(1, %[1]d) i`
	// ordersSummary depends on every column of every row.
	ordersSummary = "SELECT count(*) AS n, count(placed) AS placed, sum(amount)::text AS total, " +
		"sum(length(customer) + length(note)) AS letters FROM orders"
	fromDatabase = "connector = 'postgres'"
)

// shop is a database on a server of its own, and a directory for the pipelines that read it.
type shop struct {
	*bench
	db   *pgx.Conn
	work string
}

// withShop returns a scenario that runs with a new shop.
func withShop(scenario func(context.Context, *shop) error) func(context.Context, *bench) error {
	return func(ctx context.Context, b *bench) (err error) {
		if err := b.buildDaemon(ctx); err != nil {
			return err
		}
		s := &shop{bench: b, work: filepath.Join(b.dir, "shop")}
		defer func() { err = errors.Join(err, os.RemoveAll(s.work)) }()
		if b.beside, err = startServer(ctx, b.root, postgres, filepath.Join(s.work, "server"), "--set", "wal_level=logical"); err != nil {
			return err
		}
		defer func() {
			err = errors.Join(err, b.beside.end(false))
			b.beside = nil
		}()
		if s.db, err = pgx.Connect(ctx, b.beside.address); err != nil {
			return err
		}
		defer s.db.Close(ctx) //nolint:errcheck // the server is removed
		if err := s.exec(ctx, ordersTable+"; CREATE TABLE other (n int, note text)"); err != nil {
			return err
		}
		return scenario(ctx, s)
	}
}

func (s *shop) exec(ctx context.Context, statements string) error {
	_, err := s.db.PgConn().Exec(ctx, statements).ReadAll()
	return err
}

// command returns a command of tridentd on the pipeline.
func (s *shop) command(ctx context.Context, verb string, args ...string) *exec.Cmd {
	all := append([]string{verb, filepath.Join(s.work, "shop.sql"), "--data", filepath.Join(s.work, "data")}, args...)
	cmd := exec.CommandContext(ctx, s.nexmark.tridentd, all...)
	cmd.Env = defaultGC()
	return cmd
}

// startOver writes a pipeline whose table has the given options, and removes what the previous one has left.
func (s *shop) startOver(ctx context.Context, settings, options string) error {
	text := fmt.Sprintf("SET connections.postgres.url = '%s';\n%s\n%s WITH (%s);\nCREATE MATERIALIZED VIEW summary AS %s;\n",
		s.beside.address, settings, ordersTable, options, ordersSummary)
	// A slot stays active for a moment after its client has ended.
	const dropSlots = `SELECT pg_terminate_backend(active_pid, 10000) FROM pg_replication_slots WHERE active;
SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots`
	return errors.Join(s.exec(ctx, dropSlots), os.RemoveAll(filepath.Join(s.work, "data")),
		os.WriteFile(filepath.Join(s.work, "shop.sql"), []byte(text), 0o600))
}

// catchUp runs the pipeline until it has caught up, checks its view, and returns what the run has used.
func (s *shop) catchUp(ctx context.Context) (used NexmarkRun, _ error) {
	if err := s.waitQuiet(ctx); err != nil {
		return used, err
	}
	err := s.timed(&used, func() error {
		cmd := s.command(ctx, "run", "--until", "caught-up", "--listen", "off")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("run: %w\n%s", err, out)
		}
		used.account(cmd.ProcessState)
		return nil
	})
	if err != nil {
		return used, err
	}
	return used, s.check(ctx)
}

// check compares the view with the database's own answer.
func (s *shop) check(ctx context.Context) error {
	var want string
	query := "SELECT format('%s,%s,%s,%s', n, placed, total, letters) FROM (" + ordersSummary + ") summary"
	if err := s.db.QueryRow(ctx, query).Scan(&want); err != nil {
		return err
	}
	out, err := s.command(ctx, "query", "summary", "--format", "csv").CombinedOutput()
	if err != nil {
		return fmt.Errorf("query: %w\n%s", err, out)
	}
	if _, got, _ := strings.Cut(strings.TrimSpace(string(out)), "\n"); got != want {
		return fmt.Errorf("the view has %q, and the database %q", got, want)
	}
	return nil
}

// snapshotEvent is an event of Debezium's snapshot with schemas.enable=false and decimal.handling.mode=string, which is
// its cheapest form to read. It takes the row.
const snapshotEvent = `{"before":null,"after":%s,"source":{"version":"3.7.1.Final","connector":"postgresql","name":"shop",` +
	`"ts_ms":1767225600000,"snapshot":"true","db":"postgres","sequence":"[null,\"26000000\"]","ts_us":1767225600000000,` +
	`"ts_ns":1767225600000000000,"schema":"public","table":"orders","txId":750,"lsn":26000000,"xmin":null},"transaction":null,` +
	`"op":"r","ts_ms":1767225600000,"ts_us":1767225600000000,"ts_ns":1767225600000000000}` + "\n"

// writeEvents writes the table as a file of Debezium's events.
func (s *shop) writeEvents(ctx context.Context, path string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	rows, _ := s.db.Query(ctx, `SELECT row_to_json(r)::text FROM (SELECT id, customer, amount::text,
  to_char(placed, 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"') AS placed, note FROM orders) r`) // ForEachRow returns its error
	var row string
	_, err = pgx.ForEachRow(rows, []any{&row}, func() error {
		_, err := fmt.Fprintf(w, snapshotEvent, row)
		return err
	})
	return errors.Join(err, w.Flush(), f.Close())
}

// postgresLoad compares the CPU time of loading a table with that of loading its rows from a file of Debezium's events.
func postgresLoad(ctx context.Context, s *shop) error {
	const scenario = "postgres, load"
	events := filepath.Join(s.work, "events.jsonl")
	if err := errors.Join(s.exec(ctx, fmt.Sprintf(insertOrders, s.records, 1)), s.writeEvents(ctx, events)); err != nil {
		return err
	}
	names := [2]string{"from the database", "from a file of events"}
	options := [2]string{fromDatabase, fmt.Sprintf("connector = 'file', paths = '%s', format = 'debezium'", events)}
	var seconds [2][]float64
	var ratios []float64
	disturbed := false
	for round := range s.rounds {
		for i := range options {
			i = (i + round) % len(options)
			if err := s.startOver(ctx, "", options[i]); err != nil {
				return err
			}
			used, err := s.catchUp(ctx)
			if err != nil {
				return fmt.Errorf("%s: %w", names[i], err)
			}
			s.say("%-22s round %d: %.2f s of CPU in %.2f s, %d MiB", names[i], round+1, used.CPU, used.Wall, used.PeakMemory>>20)
			seconds[i] = append(seconds[i], used.CPU)
			disturbed = disturbed || used.Other > quietShare
		}
		ratios = append(ratios, seconds[0][round]/seconds[1][round])
	}
	for i, name := range names {
		s.figure(scenario, name+": CPU per million rows", median(seconds[i])/float64(s.records)*1e6, "s")
	}
	s.atMost(scenario+": CPU against a file of Debezium events", median(ratios), 1, "times", disturbed)
	return nil
}

// postgresMemory measures the peak memory for one transaction, and then for a snapshot, of five times the memory limit.
func postgresMemory(ctx context.Context, s *shop) error {
	const noteUnits, rowBytes = 7, 256 // a row has at least that much text
	limit := s.limitMiB << 20
	settings := fmt.Sprintf("SET memory_limit = '%dMiB';", s.limitMiB)
	measure := func(what string) error {
		used, err := s.catchUp(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		s.say("%s of %d MiB: %d MiB at the peak, %.1f s of CPU", what, 5*s.limitMiB, used.PeakMemory>>20, used.CPU)
		ratio := float64(used.PeakMemory) / float64(limit)
		s.atMost("postgres, memory: peak for "+what+" against the limit", ratio, 1.5, "times", false)
		return nil
	}
	if err := s.startOver(ctx, settings, fromDatabase); err != nil {
		return err
	}
	if _, err := s.catchUp(ctx); err != nil {
		return err
	}
	if err := s.exec(ctx, fmt.Sprintf(insertOrders, 5*limit/rowBytes, noteUnits)); err != nil {
		return err
	}
	if err := measure("one transaction"); err != nil {
		return err
	}
	if err := s.startOver(ctx, settings, fromDatabase); err != nil {
		return err
	}
	return measure("a snapshot")
}

// postgresIdle measures the CPU time of a pipeline whose database is idle, and then writes only another table.
func postgresIdle(ctx context.Context, s *shop) (err error) {
	if err := errors.Join(s.exec(ctx, fmt.Sprintf(insertOrders, 1000, 1)), s.startOver(ctx, "", fromDatabase)); err != nil {
		return err
	}
	if _, err := s.catchUp(ctx); err != nil {
		return err
	}
	daemon, err := s.start(ctx, filepath.Join(s.work, "log"), s.command(ctx, "run", "--listen", "127.0.0.1:0").Args...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, daemon.stop()) }()
	if err := errors.Join(s.writeOther(ctx, idleWarmUp, 0), s.waitQuiet(ctx)); err != nil {
		return err
	}
	for _, rate := range []int{0, 500} {
		span := time.Duration(s.seconds) * time.Second
		before, errBefore := s.usage(daemon.cmd.Process.Pid)
		errWrite := s.writeOther(ctx, span, rate)
		after, errAfter := s.usage(daemon.cmd.Process.Pid)
		if err := errors.Join(errBefore, errWrite, errAfter); err != nil {
			return err
		}
		s.atMost(fmt.Sprintf("postgres, idle: CPU at %d transactions a second on another table", rate),
			100*float64(after.own-before.own)/float64(span), 1, "% of a core", others(before, after) > quietShare)
	}
	return s.checkFollows(ctx)
}

// writeOther commits transactions at a rate per second, which may be zero, to the table that no pipeline reads.
func (s *shop) writeOther(ctx context.Context, span time.Duration, rate int) error {
	var ticks <-chan time.Time
	if rate > 0 {
		ticks = time.Tick(time.Second / time.Duration(rate))
	}
	for end := time.After(span); ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-end:
			return nil
		case <-ticks:
			if err := s.exec(ctx, "INSERT INTO other VALUES (1, 'something that no pipeline reads')"); err != nil {
				return err
			}
		}
	}
}

// checkFollows checks that the running pipeline still receives changes.
func (s *shop) checkFollows(ctx context.Context) error {
	if err := s.exec(ctx, "DELETE FROM orders WHERE id % 2 = 0"); err != nil {
		return err
	}
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		if err := s.check(ctx); err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
	}
}
