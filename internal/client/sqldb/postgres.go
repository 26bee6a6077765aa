package sqldb

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	neturl "net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/secret"
)

// connectTimeout limits the time to establish a connection, unless the URL says otherwise.
const connectTimeout = 10 * time.Second

// OpenPostgres returns the database at a URL (postgres://user:password@host:port/database?sslmode=…) or a connection
// string (host=… user=…). It does not connect. The password comes from passwordFile, which is reread for each
// connection. If passwordFile is empty, it comes from the URL, PGPASSWORD or ~/.pgpass. Of several hosts it picks the
// primary, unless the URL has target_session_attrs. Connections are closed when their server stops answering.
func OpenPostgres(url, passwordFile string) (*DB, error) {
	cfg, err := ParsePostgres(url, passwordFile)
	if err != nil {
		return nil, err
	}
	cfg.DefaultQueryExecMode = pgx.QueryExecModeExec
	cfg.StatementCacheCapacity, cfg.DescriptionCacheCapacity = 0, 0
	if cfg.ConnectTimeout == 0 {
		cfg.ConnectTimeout = connectTimeout
	}
	if cfg.RuntimeParams["application_name"] == "" {
		cfg.RuntimeParams["application_name"] = "tridentd"
	}
	if passwordFile != "" {
		if _, err := readPassword(passwordFile); err != nil {
			return nil, err
		}
	}
	beforeConnect := func(ctx context.Context, c *pgx.ConnConfig) (err error) {
		monitorConnection(ctx, url, passwordFile, &c.Config)
		if passwordFile != "" {
			c.Password, err = readPassword(passwordFile)
		}
		return err
	}
	pool := stdlib.OpenDB(*cfg, stdlib.OptionResetSession(leaveStandby), stdlib.OptionBeforeConnect(beforeConnect))
	place := strings.Join(hostNames(&cfg.Config), ",") + "/" + cfg.Database
	return &DB{DB: pool, Dialect: Postgres{}, Place: place}, nil
}

// HasSeveralHosts reports whether a URL lists more than one server.
func HasSeveralHosts(cfg *pgconn.Config) bool { return len(hostNames(cfg)) > 1 }

// leaveStandby keeps a pool from reusing a connection to a standby. After a failover, a name can lead to the former
// primary for a while.
func leaveStandby(_ context.Context, c *pgx.Conn) error {
	if c.PgConn().ParameterStatus("in_hot_standby") == "on" {
		return driver.ErrBadConn
	}
	return nil
}

// ParsePostgres reads a URL or a string of settings, without the password's file. No error quotes anything of it.
func ParsePostgres(url, passwordFile string) (*pgx.ConnConfig, error) {
	url, err := secret.EscapeUserinfo(url)
	if err != nil {
		return nil, configError(secret.AmbiguousURLRemedy, "url: %w", err)
	}
	cfg, err := pgx.ParseConfig(url)
	if err != nil {
		// The cause quotes parts of the URL.
		return nil, configError("write it as postgres://user:password@host:port/database?sslmode=verify-full", "url: cannot be parsed")
	}
	if passwordFile != "" && hasPassword(url) {
		return nil, configError("keep one of them", "password_file: the URL has a password, too")
	}
	// Go's strings are UTF-8. Without this the server takes their bytes for text in the database's own encoding.
	cfg.RuntimeParams["client_encoding"] = "UTF8"
	return cfg, nil
}

// PostgresSession returns the configuration for ConnectPostgres. It reads the password's file.
func PostgresSession(url, passwordFile string) (*pgconn.Config, error) {
	cfg, err := ParsePostgres(url, passwordFile)
	if err != nil {
		return nil, err
	}
	if cfg.ConnectTimeout == 0 {
		cfg.ConnectTimeout = connectTimeout
	}
	if cfg.RuntimeParams["application_name"] == "" {
		cfg.RuntimeParams["application_name"] = "tridentd"
	}
	if passwordFile != "" {
		cfg.Password, err = readPassword(passwordFile)
	}
	return &cfg.Config, err
}

// hasPassword reports whether a readable URL or string of settings holds a password.
func hasPassword(url string) bool {
	if u, err := neturl.Parse(url); err == nil && u.Scheme != "" {
		_, has := u.User.Password()
		return has || u.Query().Has("password")
	}
	return slices.ContainsFunc(strings.Fields(url), func(s string) bool { return strings.HasPrefix(s, "password=") })
}

// PostgresPlace returns host:port/database, which names the database in messages.
func PostgresPlace(cfg *pgx.ConnConfig) string {
	return net.JoinHostPort(cfg.Host, strconv.Itoa(int(cfg.Port))) + "/" + cfg.Database
}

func readPassword(file string) (string, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return "", configError("name a readable file", "password_file: %w", err)
	}
	password := strings.TrimRight(string(b), "\r\n")
	if password == "" {
		return "", configError("put the password into it", "password_file: %s is empty", file)
	}
	return password, nil
}

func configError(remedy, format string, args ...any) *batch.Error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "postgres", fmt.Errorf(format, args...), remedy)
}

// PostgresError is an error that the server has reported.
type PostgresError = pgconn.PgError

// PostgresConnectError is the failure to connect to the server.
type PostgresConnectError = pgconn.ConnectError

// Postgres is the dialect of PostgreSQL 12 and later.
type Postgres struct{}

var _ Dialect = Postgres{}

// Param implements Dialect.
func (Postgres) Param(n int) string { return "$" + strconv.Itoa(n) }

// TableExists implements Dialect.
func (Postgres) TableExists(ctx context.Context, q Queryer, table string) (there bool, err error) {
	err = q.QueryRowContext(ctx, "SELECT to_regclass($1) IS NOT NULL", table).Scan(&there)
	return there, err
}

// Columns implements Dialect. A column inherits NOT NULL and the default from its domain.
func (Postgres) Columns(ctx context.Context, q Queryer, table string) ([]Column, error) {
	return ScanColumns(q.QueryContext(ctx, `WITH RECURSIVE t (num, type, modifier, not_null, depth) AS (
	SELECT attnum, atttypid, atttypmod, attnotnull, 0 FROM pg_attribute
	WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped
	UNION ALL
	SELECT num, typbasetype, typtypmod, not_null OR typnotnull, depth + 1 FROM t JOIN pg_type y ON y.oid = type WHERE typtype = 'd')
SELECT DISTINCT ON (num) attname, format_type(atttypid, atttypmod), not_null,
	not_null AND NOT atthasdef AND attidentity = '' AND typdefault IS NULL, attgenerated <> '' OR attidentity = 'a',
	CASE WHEN depth > 0 THEN format_type(type, modifier) ELSE '' END
FROM t JOIN pg_attribute ON attrelid = to_regclass($1) AND attnum = num JOIN pg_type y ON y.oid = atttypid
ORDER BY num, depth DESC`, table))
}

// Unique implements Dialect.
func (Postgres) Unique(ctx context.Context, q Queryer, table string) ([][]string, error) {
	indexes, err := Texts(q.QueryContext(ctx, `SELECT indexrelid::text FROM pg_index
WHERE indrelid = to_regclass($1) AND indisunique AND indisvalid AND indimmediate AND indpred IS NULL AND indexprs IS NULL ORDER BY indexrelid`, table))
	if err != nil {
		return nil, err
	}
	return IndexColumns(indexes, func(index string) ([]string, error) {
		return Texts(q.QueryContext(ctx, `SELECT a.attname FROM pg_index i CROSS JOIN LATERAL unnest(i.indkey::int2[]) WITH ORDINALITY AS k(num, ord)
JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = k.num WHERE i.indexrelid = $1::oid AND k.ord <= i.indnkeyatts ORDER BY k.ord`, index))
	})
}

// Failure implements Dialect. It classifies an error by its SQLSTATE.
func (Postgres) Failure(op string, err error) *batch.Error {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		return e
	}
	pe, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return NoAnswer(op, err, "check that PostgreSQL runs and can be reached from here")
	}
	kind, code, remedy := explainPostgres(pe)
	if IsUnknownParameter(err) {
		remedy = remedyURLParameter
	}
	return batch.NewError(kind, code, op, fmt.Errorf("%s: %w", op, err), remedy)
}

const remedyURLParameter = "remove that parameter from the URL: PostgreSQL does not know those of frameworks, such as " +
	"Prisma's schema and connection_limit; name a table outside the schema public as schema.table"

// IsUnknownParameter reports whether the server has refused a connection because of a parameter of its URL.
func IsUnknownParameter(err error) bool {
	_, connecting := errors.AsType[*pgconn.ConnectError](err)
	pe, refused := errors.AsType[*pgconn.PgError](err)
	return connecting && refused && pe.Code == "42704"
}

// explainPostgres returns CodeBadRecord or CodeBatchTooLarge only for errors that the content of a row can cause, because
// a sink may drop the row for those.
func explainPostgres(pe *pgconn.PgError) (kind batch.Kind, code batch.Code, remedy string) {
	const transient, permanent = batch.Transient, batch.Permanent
	const remedyTrigger = "correct the value, or the trigger that refuses it"
	class := pe.Code[:min(len(pe.Code), 2)]
	// A trigger can raise any code. Only the codes of temporary failures are retried.
	retry := pe.Code == "55P03" || slices.Contains([]string{"08", "40", "53", "57", "58"}, class)
	if pe.Routine == "exec_stmt_raise" && !retry {
		return permanent, batch.CodeBadRecord, remedyTrigger
	}
	// Row-level security shares its code with a missing privilege.
	if pe.Code == "42501" && pe.Routine == "ExecWithCheckOptions" {
		return permanent, batch.CodeBadRecord, "correct the value, or the table's row-level security policy"
	}
	// The limits of the server share their code with those of a row.
	if pe.Code == "54000" && slices.Contains([]string{"GetNewTransactionId", "GetNewMultiXactId", "mdextend", "mdzeroextend"}, pe.Routine) {
		return transient, batch.CodeStoreFull, "run VACUUM on the database, or partition a table that has reached its maximum size"
	}
	switch pe.Code {
	case "42501":
		return transient, batch.CodeUnauthorized, "grant this user what the message names"
	case "42P01", "3F000":
		return permanent, batch.CodeConfiguration, "create the table, or correct its name"
	case "3D000":
		return permanent, batch.CodeConfiguration, "create the database, or correct its name in the URL"
	case "53100":
		return transient, batch.CodeStoreFull, "make room on the server's disk"
	case "53300":
		return transient, batch.CodeUnavailable, "raise the server's max_connections, or close connections"
	case "57014":
		return transient, batch.CodeTimeout, RemedySlowStatement
	case "25P03", "25P04":
		return transient, batch.CodeUnavailable, "if this recurs, find out what pauses this process or its connection"
	case "55P03":
		return transient, batch.CodeTimeout, "find the session that holds the lock (pg_stat_activity, pg_locks), and terminate it"
	case "2200H":
		return permanent, batch.CodeConfiguration, "raise the sequence's limit with ALTER SEQUENCE, and widen its column if needed"
	case "2F002", "2F003", "2F004", "2F005", "38001", "38002", "38003", "38004", "39001", "39004", "39P01", "39P02", "39P03", "P0000":
		return permanent, batch.CodeConfiguration, "correct the function that the message names"
	case "54011", "54023":
		return permanent, batch.CodeConfiguration, "use fewer columns or function arguments"
	case "25006":
		return transient, batch.CodeUnavailable, remedyReadOnly
	case "55000":
		return explainObjectState(pe)
	}
	switch class {
	case "08", "40", "53", "57", "25", "58":
		return transient, batch.CodeUnavailable, "if this persists, check the server's log"
	case "28":
		return transient, batch.CodeUnauthorized, "check the user and the password, and the server's pg_hba.conf"
	case "21", "22", "23", "44":
		return permanent, batch.CodeBadRecord, "correct the value, or the type or constraint of the column"
	case "P0", "09", "20", "27", "2F", "38", "39": // errors of functions and triggers
		return permanent, batch.CodeBadRecord, remedyTrigger
	case "42", "0A", "2D":
		return permanent, batch.CodeConfiguration, "correct the table or the sink's settings"
	case "54":
		return permanent, batch.CodeBatchTooLarge, "lower batch.max_records"
	}
	if pe.Code == "XX001" || pe.Code == "XX002" {
		return permanent, batch.CodeStoreDamaged, "restore the database from a backup"
	}
	return transient, batch.CodeUnavailable, "if this persists, check the server's log"
}

// RemedySlowStatement is the remedy for a statement that has reached a time limit or was canceled.
const RemedySlowStatement = "check that the server answers, and see in pg_stat_activity what slows the statement, " +
	"such as a trigger, a lock or the server's load"

const remedyReadOnly = "connect to the primary server: this one is read-only"

// explainObjectState explains object_not_in_prerequisite_state, a code that many unrelated conditions share.
func explainObjectState(pe *pgconn.PgError) (kind batch.Kind, code batch.Code, remedy string) {
	switch {
	case pe.Routine == "CheckCmdReplicaIdentity":
		return batch.Permanent, batch.CodeConfiguration, "run `ALTER TABLE NAME REPLICA IDENTITY FULL` for the table " +
			"that the message names, or remove it from the publication, and start again"
	case pe.Routine == "LockAcquireExtended": // during recovery
		return batch.Transient, batch.CodeUnavailable, remedyReadOnly
	case pe.SeverityUnlocalized == "FATAL": // such as a database that does not allow connections at present
		return batch.Transient, batch.CodeUnavailable, "if this persists, check the server's log"
	}
	return batch.Permanent, batch.CodeConfiguration, "correct the table, view or function that the message names"
}

// NoAnswer returns a transient error for a failure without an error code from the database, such as a lost connection.
func NoAnswer(op string, err error, remedy string) *batch.Error {
	code := batch.CodeUnavailable
	if errors.Is(err, context.DeadlineExceeded) {
		code = batch.CodeTimeout
	}
	return batch.NewError(batch.Transient, code, op, fmt.Errorf("%s: %w", op, err), remedy)
}
