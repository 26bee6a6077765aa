package redisstate

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/redisdb"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// DefaultTimeout limits each step that waits for the server.
const DefaultTimeout = 30 * time.Second

// Form is the format in which a row's value is written.
type Form uint8

const (
	Plain         Form = iota // the value
	Transactional             // [txid, value], as Trident's JSONTransactionalSerializer writes it
	Opaque                    // [txid, value, previous value], as Trident's JSONOpaqueSerializer writes it
)

// Store is an engine.Outside that writes states to a Redis database. Its methods return modified copies.
type Store struct {
	url, file, key string
	form           Form
	expires        bool
	timeout        time.Duration
}

// Redis returns the database at a URL: redis://user:password@host:port/0, or rediss://… for TLS. For a cluster, name
// any node.
func Redis(url string) Store { return Store{url: url, timeout: DefaultTimeout} }

// Key names the hash that holds the rows. The default is tridentd:{PIPELINE.STATE}.
func (s Store) Key(key string) Store { s.key = key; return s }

// Values sets the format of values. The default is Plain.
func (s Store) Values(f Form) Store { s.form = f; return s }

// PasswordFile sets the file with the password, which is reread for each connection. A relative path is resolved
// against the pipeline file, if any, or else the working directory.
func (s Store) PasswordFile(path string) Store { s.file = path; return s }

// Timeout limits each step that waits for the server.
func (s Store) Timeout(d time.Duration) Store { s.timeout = d; return s }

// DeleteExpired removes the rows of windows whose retention has ended. By default they stay.
func (s Store) DeleteExpired() Store { s.expires = true; return s }

// Expires reports whether rows of windows are deleted when their retention ends.
func (s Store) Expires() bool { return s.expires }

func (s Store) keyOf(pipeline, name string) string {
	if s.key != "" {
		return s.key
	}
	return "tridentd:{" + pipeline + "." + name + "}"
}

// Describe names the hash. It does no I/O.
func (s Store) Describe(_ state.Schema) (string, error) {
	if _, err := redisdb.Open(s.url, s.file); err != nil {
		return "", err
	}
	if s.key == "" {
		return "a hash of redis", nil
	}
	return "redis hash " + s.key, nil
}

// Open returns the table of one run. It does not connect.
func (s Store) Open(pipeline string, schema state.Schema, env emitter.Env) (sink.Table, error) {
	return s.open(pipeline, schema, env.Dir)
}

func (s Store) open(pipeline string, schema state.Schema, dir string) (*table, error) {
	if s.file != "" && !filepath.IsAbs(s.file) {
		s.file = filepath.Join(dir, s.file)
	}
	db, err := redisdb.Open(s.url, s.file)
	if err != nil {
		return nil, err
	}
	return newTable(db, s.keyOf(pipeline, schema.Name), schema, s.form, s.timeout), nil
}

// Check probes the server, and warns about settings that can lose data.
func (s Store) Check(ctx context.Context, schema state.Schema, env doctor.Env) []doctor.Finding {
	return s.check(ctx, "state "+schema.Name, "the next start of the pipeline refills it", schema, env)
}

// check implements Check for a state or a sink. afterLoss tells the user what happens if the server loses data.
func (s Store) check(ctx context.Context, subject, afterLoss string, schema state.Schema, env doctor.Env) []doctor.Finding {
	t, err := s.open(env.Pipeline, schema, env.Dir)
	if err != nil {
		return []doctor.Finding{doctor.Of(subject, err)}
	}
	defer t.db.Close()
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	server := "redis " + t.db.Place
	kind := "none"
	if replies, err := t.db.Do(ctx, redisdb.Command{"TYPE", t.key}); err == nil {
		kind = text(replies[0])
	} else if _, unusable := t.Progress(ctx); unusable != nil { // an ACL may deny TYPE, which a run does not need
		return []doctor.Finding{doctor.Of(server, t.db.Failure("querying the server's status", err))}
	}
	all := t.checkSettings(ctx, server, afterLoss)
	if kind != "hash" && kind != "none" {
		return append(all, doctor.Of(subject, batch.NewError(batch.Permanent, batch.CodeConfiguration, "", fmt.Errorf("the key %s holds a %s", t.key, kind), "name another key")))
	}
	p, err := t.Progress(ctx)
	if err != nil {
		return append(all, doctor.Of(subject, err))
	}
	return append(all, doctor.Finding{Subject: subject, Text: p.Text()})
}

// checkSettings warns of settings with which the server can lose rows. A run does not need INFO, which ACLs often deny.
func (t *table) checkSettings(ctx context.Context, server, afterLoss string) []doctor.Finding {
	replies, err := t.db.Do(ctx, redisdb.Command{"INFO"})
	if err != nil {
		unknown := doctor.Of(server, t.db.Failure("querying the server's settings", err))
		unknown.Level = doctor.Warn
		return []doctor.Finding{unknown}
	}
	info := fieldsOf(text(replies[0]))
	all := []doctor.Finding{{Subject: server, Text: "Redis " + info["redis_version"]}}
	if info["aof_enabled"] != "1" {
		all = append(all, doctor.Finding{
			Level: doctor.Warn, Subject: server, Code: batch.CodeConfiguration, Text: "a crash of the server loses all writes since its last snapshot; " + afterLoss,
			Remedy: "set appendonly yes",
		})
	}
	if policy := info["maxmemory_policy"]; info["maxmemory"] != "0" && strings.HasPrefix(policy, "allkeys-") {
		all = append(all, doctor.Finding{
			Level: doctor.Warn, Subject: server, Code: batch.CodeConfiguration, Text: "maxmemory-policy " + policy + " evicts states when memory is short",
			Remedy: "set maxmemory-policy noeviction, or a volatile one",
		})
	}
	return all
}

// fieldsOf parses the name:value lines of a reply to INFO.
func fieldsOf(info string) map[string]string {
	all := map[string]string{}
	for line := range strings.Lines(info) {
		if name, v, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			all[name] = v
		}
	}
	return all
}

func text(r redisdb.Reply) string {
	s, _ := r.(string)
	return s
}
