// Package pgjournal keeps a pipeline's store (txid, epoch, ranges, ledger and states) and its lock in PostgreSQL, so that the pipeline
// needs no disk that outlives its process, and another process can take over anywhere:
//
//	p := engine.New("orders", engine.WithLedger(engine.Ledger{In: pgjournal.New(url)}))
//
// The lock is a row with a lease, by the server's clock. Each write is one statement that is conditional on that row: a process that
// was deposed changes nothing, whatever the clocks say, and one that is stopped holds no lock of the database. Nothing is kept in
// a session, so that a pooler in transaction mode will do.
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
	"github.com/tridentd/tridentd/internal/sqldb"
	"github.com/tridentd/tridentd/txstate"
)

const (
	// DefaultLease is how long after a leader's last sign of life another process may take over.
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

// New is the database at a URL, postgres://user:password@host:port/database?sslmode=…, or a string of settings (host=… user=…).
// The tables are made in the user's own schema if they aren't there.
func New(url string) Place { return Place{url: url, lease: DefaultLease} }

// PasswordFile holds the password, and is read for each connection. A relative path is relative to the pipeline's file where it has
// one, to the working directory otherwise.
func (p Place) PasswordFile(path string) Place { p.passwordFile = path; return p }

// Lease sets how long after a leader's last sign of life another process may take over: at least MinLease, by default DefaultLease. No
// result depends on it; one that is too short lets a pause depose a leader.
func (p Place) Lease(d time.Duration) Place { p.lease = d; return p }

// Describe names the place without its address, or says what is wrong with the settings. It contacts nobody.
func (p Place) Describe() (string, error) {
	if p.lease < MinLease {
		return "", batch.NewError(batch.Permanent, batch.CodeConfiguration, "postgres", fmt.Errorf("lease: %s is too short", p.lease), fmt.Sprintf("give at least %s", MinLease))
	}
	if _, err := sqldb.ParsePostgres(p.url, p.passwordFile); err != nil {
		return "", err
	}
	return fmt.Sprintf("postgres, under a lease of %s", p.lease), nil
}

// Open returns the journal of a pipeline. It contacts nobody.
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

// Check implements doctor.Checker: whether the database can be reached, keeps what it has committed and lets this user write, and
// what the journal holds.
func (p Place) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	j, err := p.open(env.Pipeline, env.Dir)
	if err != nil {
		return []doctor.Finding{doctor.Of("ledger", err)}
	}
	defer j.db.Close() //nolint:errcheck // it has been asked only
	subject := "ledger in postgres " + j.db.Place
	var standby, durable, allowed bool
	_, err = j.row(ctx, "asking how it is", `SELECT pg_is_in_recovery(), current_setting('fsync') = 'on' AND current_setting('synchronous_commit') <> 'off',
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
			Level: doctor.Warn, Subject: subject, Code: batch.CodeConfiguration, Text: "a crash of the server may lose batches that have committed", Remedy: "set fsync and synchronous_commit to on",
		})
	}
	return all
}
