package pgsource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// settings override those of the server, the database, the role and the URL.
var settings = map[string]string{
	// These decide the text of values.
	"datestyle": "ISO, MDY", "timezone": "UTC", "intervalstyle": "postgres", "extra_float_digits": "1",
	"bytea_output": "hex", "client_encoding": "UTF8",
	// A policy would filter a copy, but not the changes. This makes it an error.
	"row_security": "off",
	// These decide what our statements mean and cost.
	"search_path": "pg_catalog", "standard_conforming_strings": "on", "jit": "off", "synchronous_commit": "local",
	"default_transaction_read_only": "off", "default_transaction_isolation": "read committed",
	"plan_cache_mode": "force_generic_plan",
	// A copy takes as long as it takes. Statements that wait for a lock set their own limit.
	"statement_timeout": "0", "lock_timeout": "0", "idle_in_transaction_session_timeout": "0",
	"wal_sender_timeout": "60s",
}

// limitLocks makes the rest of a transaction give up on a lock. Other sessions queue up behind one that waits.
const limitLocks = "SET LOCAL lock_timeout = '3s'; "

// minVersion is the oldest major version of PostgreSQL that can be read.
const minVersion = 14

// conn is a connection that uses only the simple query protocol, as one for replication must.
type conn struct {
	*pgconn.PgConn
	version     int // the server's major version
	application string
	user        string
	prepared    map[string]string     // see repeated
	expressions map[generation]string // see readExpressions
	tables      tableDescriptions     // see readCatalog
	probed      string                // see reviewAcknowledged
	// storedExpressions has those that the state had when the session began.
	storedExpressions map[generation]string
}

type purpose bool

const (
	forQueries     purpose = false
	forReplication purpose = true
)

func (d Database) connect(ctx context.Context, p purpose) (*conn, error) {
	cfg, err := sqldb.PostgresSession(d.URL, d.PasswordFile)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(cfg.RuntimeParams, func(name, _ string) bool {
		return settings[strings.ToLower(name)] != "" || name == "replication"
	})
	maps.Copy(cfg.RuntimeParams, settings)
	if p == forReplication {
		cfg.RuntimeParams["replication"] = "database"
	}
	cfg.ValidateConnect = requirePrimary
	pg, err := sqldb.ConnectPostgres(ctx, d.URL, d.PasswordFile, cfg)
	if err != nil {
		return nil, connectFailure(cfg, err)
	}
	c := &conn{PgConn: pg, application: cfg.RuntimeParams["application_name"], user: cfg.User, prepared: map[string]string{}}
	c.expressions = map[generation]string{}
	c.tables = tableDescriptions{}
	if err := c.adaptToVersion(ctx); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *conn) adaptToVersion(ctx context.Context) error {
	version := c.ParameterStatus("server_version")
	digits := strings.IndexFunc(version+".", func(r rune) bool { return r < '0' || r > '9' })
	c.version, _ = strconv.Atoi(version[:digits])
	switch {
	case c.version < minVersion:
		return refusal(fmt.Errorf("the server has PostgreSQL %s, and the source needs version %d or later", version, minVersion),
			"upgrade the server, or read its changes with Debezium")
	case c.version < 17:
		return c.exec(ctx, "connect", "SET idle_session_timeout = 0")
	default:
		return c.exec(ctx, "connect", "SET idle_session_timeout = 0; SET transaction_timeout = 0")
	}
}

// close ends the connection, and with it any open transaction and temporary slot. c may be nil.
func (c *conn) close() {
	if c == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = c.Close(ctx) // the socket is closed in any case
}

// exec runs statements. op names them in an error.
func (c *conn) exec(ctx context.Context, op, sql string) error {
	_, err := c.row(ctx, op, sql)
	return err
}

// execAsLogin is exec with the permissions of the user who has logged in. That user has REPLICATION and owns our other
// connections, but the setting role can make a session act as another. If the user lacks a permission, that role tries.
func (c *conn) execAsLogin(ctx context.Context, op, sql string) error {
	err := c.exec(ctx, op, "SET LOCAL ROLE NONE; "+sql)
	if sqlState(err) == insufficientPrivilege {
		return c.exec(ctx, op, sql)
	}
	return err
}

// row runs statements, and returns the first row of the last, or nil. A null is an empty text.
func (c *conn) row(ctx context.Context, op, sql string) (row []string, _ error) {
	results, err := c.Exec(ctx, sql).ReadAll()
	if err != nil {
		return nil, failure(op, err)
	}
	if len(results) > 0 && len(results[len(results)-1].Rows) > 0 {
		for _, text := range results[len(results)-1].Rows[0] {
			row = append(row, string(text))
		}
	}
	return row, nil
}

// values is row for statements that return a row of at least n values.
func (c *conn) values(ctx context.Context, op, sql string, n int) ([]string, error) {
	row, err := c.row(ctx, op, sql)
	if err == nil && len(row) < n {
		return nil, failure(op, fmt.Errorf("the server has answered with %d values instead of %d", len(row), n))
	}
	return row, err
}

// byIndex makes the rest of a transaction look rows up. The planner overestimates the recursive queries of the catalog,
// and would scan pg_type for each column.
const byIndex = "SET LOCAL enable_seqscan = off; SET LOCAL enable_hashjoin = off; SET LOCAL enable_mergejoin = off; "

// repeated is values for a frequent query of the catalog. The server keeps the plan of the last query of each name.
// The arguments are SQL.
func (c *conn) repeated(ctx context.Context, op, name, query string, arguments ...string) ([]string, error) {
	if err := c.prepare(ctx, op, name, query); err != nil {
		return nil, err
	}
	execute := "EXECUTE " + name
	if len(arguments) > 0 {
		execute += " (" + strings.Join(arguments, ", ") + ")"
	}
	if c.TxStatus() != 'I' { // byIndex would apply to the copy that follows
		return c.values(ctx, op, execute, 1)
	}
	return c.values(ctx, op, byIndex+execute, 1)
}

func (c *conn) prepare(ctx context.Context, op, name, query string) error {
	old := c.prepared[name]
	if old == query {
		return nil
	}
	if old != "" {
		if err := c.exec(ctx, op, "DEALLOCATE "+name); err != nil {
			return err
		}
		delete(c.prepared, name)
	}
	if err := c.exec(ctx, op, "PREPARE "+name+" AS "+query); err != nil {
		return err
	}
	c.prepared[name] = query
	return nil
}

// holds reports whether a condition is true. It gives up on a table that stays locked.
func (c *conn) holds(ctx context.Context, op, format string, args ...any) (bool, error) {
	row, err := c.values(ctx, op, limitLocks+"SELECT "+fmt.Sprintf(format, args...), 1)
	return err == nil && row[0] == "t", err
}

// SQLSTATEs that are handled.
const (
	insufficientPrivilege = "42501"
	objectInUse           = "55006"
	lockTimeout           = "55P03"
	tooManyConnections    = "53300"
	limitExceeded         = "53400"
	notInRequiredState    = "55000"
	loginRefusedClass     = "28"
)

// sqlState returns the SQLSTATE of an error that the server has reported, or "".
func sqlState(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

const remedyReplication = "run ALTER ROLE … REPLICATION; on RDS, GRANT rds_replication TO …"

// failure classifies the error of a statement or of a connection.
func failure(op string, err error) error {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		return e
	}
	transient := func(remedy string) error {
		return batch.NewError(batch.Transient, batch.CodeUnavailable, op, err, remedy)
	}
	switch state := sqlState(err); {
	case state == insufficientPrivilege && op == "connect":
		return batch.NewError(batch.Permanent, batch.CodeUnauthorized, op, err,
			"give the user CONNECT on the database, and the right to replicate: "+remedyReplication)
	case state == insufficientPrivilege:
		return batch.NewError(batch.Permanent, batch.CodeUnauthorized, op, err, "grant this user what the message names")
	case state == objectInUse:
		return transient("if this persists, stop the other process that reads the slot")
	case state == limitExceeded:
		return transient("raise the server's max_replication_slots: the pipeline needs one slot, and a second one during a copy")
	case strings.HasPrefix(state, "22"):
		return phrase.NewError(batch.Permanent, batch.CodeBadRecord, op, err,
			phrase.Of("correct the value in the database, then %s", cmdline.Resync.Run()))
	case sqldb.IsUnknownParameter(err): // no retry helps
	case strings.HasPrefix(state, "42"), state == notInRequiredState:
		// Something has changed since the checks. Those of the next session will name it.
		return transient("")
	}
	e := sqldb.Postgres{}.Failure(op, err)
	return batch.NewError(e.Kind, e.Code, op, err, cmp.Or(e.Remedy, "check the server's log"))
}

// refusal is the error for something that the user must change.
func refusal(cause error, remedy string) *batch.Error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "postgres", cause, remedy)
}
