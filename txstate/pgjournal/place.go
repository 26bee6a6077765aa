// Package pgjournal keeps a pipeline's store (txid, epoch, ranges, ledger and states) and its lock in PostgreSQL. The
// pipeline then needs no persistent disk, and a process on any machine can take over:
//
//	p := engine.New("orders", engine.WithLedger(engine.Ledger{In: pgjournal.New(url)}))
//
// The lock is a row with a lease, measured by the server's clock. Each write is one statement that is conditional on
// that row. A fenced process therefore changes nothing, regardless of clocks, and a paused one holds no database lock.
// No session state is used, so a connection pooler in transaction mode works.
package pgjournal

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/txstate"
)

const (
	// DefaultLease is the default time between a leader's last lease renewal and a possible failover.
	DefaultLease = 10 * time.Second
	// MinLease leaves time for a statement's round trip.
	MinLease = 200 * time.Millisecond
	// callTimeout bounds the wait for each answer.
	callTimeout = 30 * time.Second
)

// Place is a database that holds journals: an engine.JournalPlace. Its methods return changed copies.
type Place struct {
	url, passwordFile string
	lease             time.Duration
}

// New returns the database at a URL (postgres://user:password@host:port/database?sslmode=…) or a connection string
// (host=… user=…). Missing tables are created in the user's own schema.
func New(url string) Place { return Place{url: url, lease: DefaultLease} }

// PasswordFile sets the file with the password, which is read for each connection. A relative path is resolved against
// the pipeline file if there is one, and otherwise against the working directory.
func (p Place) PasswordFile(path string) Place { p.passwordFile = path; return p }

// Lease sets the time between a leader's last lease renewal and a possible failover. The minimum is MinLease and the
// default is DefaultLease. No result depends on it, but if it is too short, a pause can cost a leader its lock.
func (p Place) Lease(d time.Duration) Place { p.lease = d; return p }

// Describe describes the database without its address, or reports invalid settings. It does no network I/O.
func (p Place) Describe() (string, error) {
	if p.lease < MinLease {
		return "", batch.NewError(batch.Permanent, batch.CodeConfiguration, "postgres", fmt.Errorf("lease: %s is too short", p.lease), fmt.Sprintf("give at least %s", MinLease))
	}
	if _, err := sqldb.ParsePostgres(p.url, p.passwordFile); err != nil {
		return "", err
	}
	return fmt.Sprintf("postgres, under a lease of %s", p.lease), nil
}

// Open returns the journal of a pipeline. It does no network I/O.
func (p Place) Open(pipeline string, env emitter.Env) (txstate.Journal, error) {
	j, err := p.open(pipeline, env.Dir)
	if err != nil {
		return nil, err
	}
	return j, nil
}

func (p Place) open(pipeline, dir string) (*journal, error) {
	if _, err := p.Describe(); err != nil {
		return nil, err
	}
	if p.passwordFile != "" && !filepath.IsAbs(p.passwordFile) {
		p.passwordFile = filepath.Join(dir, p.passwordFile)
	}
	db, err := sqldb.OpenPostgres(p.url, p.passwordFile)
	if err != nil {
		return nil, err
	}
	host, _ := os.Hostname() // for messages only
	self := fmt.Sprintf("process %d on %s", os.Getpid(), cmp.Or(host, "an unknown host"))
	return &journal{db: db, pipeline: pipeline, term: p.lease, token: rand.Text(), self: self}, nil
}

// Check implements doctor.Checker. It checks that the database is reachable, commits durably and lets this user write,
// and it reports the journal's content.
func (p Place) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	j, err := p.open(env.Pipeline, env.Dir)
	if err != nil {
		return []doctor.Finding{doctor.Of("ledger", err)}
	}
	defer j.db.Close() //nolint:errcheck // it only reads
	subject := "journal in postgres " + j.db.Place
	var standby, durable, allowed bool
	_, err = j.row(ctx, "querying the server's status", `SELECT pg_is_in_recovery(), current_setting('fsync') = 'on',
		coalesce(bool_and(has_table_privilege(to_regclass(t), p)), has_schema_privilege(current_schema(), 'CREATE'), false)
		FROM unnest('{tridentd_journals,tridentd_journal_writes,tridentd_journal_images}'::text[]) t, unnest('{SELECT,INSERT,UPDATE,DELETE}'::text[]) p`, nil, &standby, &durable, &allowed)
	switch {
	case err != nil:
		return []doctor.Finding{doctor.Of(subject, err)}
	case standby:
		return []doctor.Finding{{Level: doctor.Error, Subject: subject, Code: batch.CodeUnavailable, Text: "the server is a standby, which takes no writes", Remedy: "connect to the primary server"}}
	case !allowed:
		return []doctor.Finding{{
			Level: doctor.Error, Subject: subject, Code: batch.CodeUnauthorized, Text: "this user may not make or write the tables tridentd_journal…",
			Remedy: "grant CREATE on the schema, or SELECT, INSERT, UPDATE and DELETE on the three tables",
		}}
	}
	var head txstate.JournalHead
	if err := j.Read(ctx, func(v txstate.JournalView) error { head = v.Head(); return nil }); err != nil {
		return []doctor.Finding{doctor.Of(subject, err)}
	}
	all := []doctor.Finding{{Subject: subject, Text: "holds nothing yet: the next run copies its data directory there"}}
	if !head.Empty() {
		all[0].Text = fmt.Sprintf("holds txid %d, in about %d bytes", head.End.Txid, head.ImageBytes+head.End.Offset-head.Image)
	}
	if !durable {
		all = append(all, doctor.Finding{
			Level: doctor.Warn, Subject: subject, Code: batch.CodeConfiguration, Text: "a crash of the server may lose batches that have committed", Remedy: "set fsync to on",
		})
	}
	return all
}
