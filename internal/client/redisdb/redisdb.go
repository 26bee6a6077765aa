// Package redisdb connects to a Redis server or cluster, and classifies each failure as transient or permanent. All
// keys of one call must be in one slot, so give them a hash tag. No error contains a password.
package redisdb

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	redislog "github.com/redis/go-redis/v9/logging"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/logging"
	"github.com/tridentd/tridentd/internal/base/secret"
)

// connectTimeout limits the time to establish a connection.
const connectTimeout = 10 * time.Second

// go-redis logs to standard error. Everything of importance is also returned as an error.
func init() { logging.RegisterLibrary(redislog.Disable) }

// DB is a client of one Redis database. It is not safe for concurrent use, and the caller must close it.
type DB struct {
	Place string // host:port/database, for messages; it has no secrets

	conn connection
}

// connection keeps the types of go-redis out of DB. Otherwise the compiler would generate wrappers for the hundreds of
// methods of redis.Client again in every package that can reach a DB.
type connection interface {
	do(ctx context.Context, commands []Command) ([]Reply, error)
	close()
}

// lazyClient is a connection that is established by its first call.
type lazyClient struct {
	options redis.UniversalOptions
	client  redis.UniversalClient // nil until the first call
}

// Open returns the database at a URL (redis://user:password@host:port/0, or rediss://… for TLS). It does not connect.
// The password comes from passwordFile, which is reread for each connection, or from the URL if passwordFile is empty.
func Open(url, passwordFile string) (*DB, error) {
	url, err := secret.EscapeUserinfo(url)
	if err != nil {
		return nil, configError(secret.AmbiguousURLRemedy, "url: %w", err)
	}
	u, err := redis.ParseURL(url)
	if err != nil || u.Network != "tcp" || u.DB < 0 || strings.Contains(url, "?") {
		// The cause quotes parts of the URL.
		return nil, configError("write it as redis://user:password@host:port/0, or rediss:// for TLS", "url: cannot be parsed")
	}
	if u.Password != "" && passwordFile != "" {
		return nil, configError("keep one of them", "password_file: the URL has a password, too")
	}
	if u.TLSConfig != nil {
		u.TLSConfig.ServerName = "" // use the name of whichever node is dialled
	}
	credentials := func(context.Context) (user, password string, err error) {
		if passwordFile == "" {
			return u.Username, u.Password, nil
		}
		b, err := os.ReadFile(passwordFile)
		if err != nil {
			return "", "", configError("name a readable file", "password_file: %w", err)
		}
		return u.Username, strings.TrimRight(string(b), "\r\n"), nil
	}
	conn := &lazyClient{options: redis.UniversalOptions{
		Addrs: []string{u.Addr}, DB: u.DB, TLSConfig: u.TLSConfig, CredentialsProviderContext: credentials, Protocol: 2, DisableIdentity: true,
		// The caller sets each call's deadline and decides what to retry.
		DialTimeout: connectTimeout, ReadTimeout: -1, WriteTimeout: -1, ContextTimeoutEnabled: true, MaxRetries: -1, DialerRetries: 1,
	}}
	return &DB{Place: u.Addr + "/" + strconv.Itoa(u.DB), conn: conn}, nil
}

func configError(remedy, format string, args ...any) *batch.Error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "redis", fmt.Errorf(format, args...), remedy)
}

// Reply is the result of a command: a string, an int64, nil or a []Reply.
type Reply = any

// Command is the name of a Redis command, followed by its arguments.
type Command []string

// Do sends all commands at once and returns the answers, in order. After an error it is unknown which commands have
// run. In a cluster they may even have run twice, because they are redirected when their slot moves.
func (db *DB) Do(ctx context.Context, commands ...Command) ([]Reply, error) {
	return db.conn.do(ctx, commands)
}

// Close closes the connections. The next call reconnects.
func (db *DB) Close() { db.conn.close() }

func (l *lazyClient) do(ctx context.Context, commands []Command) ([]Reply, error) {
	replies, err := l.try(ctx, commands)
	if redis.HasErrorPrefix(err, "MOVED ") && !l.options.IsClusterMode {
		// All keys are in one slot, so this node has run none of the commands.
		l.close()
		l.options.IsClusterMode = true
		return l.try(ctx, commands)
	}
	return replies, err
}

func (l *lazyClient) try(ctx context.Context, commands []Command) ([]Reply, error) {
	if l.client == nil {
		l.client = redis.NewUniversalClient(&l.options)
	}
	pipe := l.client.Pipeline()
	sent := make([]*redis.Cmd, len(commands))
	for i, c := range commands {
		args := make([]any, len(c))
		for j := range c {
			args[j] = c[j]
		}
		sent[i] = pipe.Do(ctx, args...)
	}
	// While the client waits, it honours the context's deadline but not its cancellation. Close the client to interrupt
	// it.
	client := l.client
	stop := context.AfterFunc(ctx, func() { _ = client.Close() })
	_, err := pipe.Exec(ctx)
	if !stop() {
		l.client = nil
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, err
	}
	replies := make([]Reply, len(sent))
	for i, c := range sent {
		replies[i] = c.Val()
	}
	return replies, nil
}

func (l *lazyClient) close() {
	if l.client != nil {
		l.client.Close() //nolint:errcheck // nothing is left to be sent
		l.client = nil
	}
}

// Failure classifies an error as transient or permanent, and adds a code and a remedy.
func (db *DB) Failure(op string, err error) *batch.Error {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		return e
	}
	kind := batch.Transient
	code := batch.CodeUnavailable
	remedy := "if this persists, check the server's log"
	var word, rest string
	if refusal, ok := errors.AsType[redis.Error](err); ok {
		word, rest, _ = strings.Cut(refusal.Error(), " ")
	}
	switch word {
	case "":
		remedy = "check that Redis runs and can be reached from here"
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
			code = batch.CodeTimeout
		}
	case "NOAUTH", "WRONGPASS":
		code, remedy = batch.CodeUnauthorized, "check the user and the password"
	case "NOPERM":
		code, remedy = batch.CodeUnauthorized, "grant this user what the message names"
	case "OOM":
		code, remedy = batch.CodeStoreFull, "raise the server's maxmemory"
	case "MISCONF":
		code, remedy = batch.CodeStoreFull, "find out why the server cannot write to its disk"
	case "READONLY":
		remedy = "connect to the primary server: this one is read-only"
	case "WRONGTYPE":
		kind = batch.Permanent
		code = batch.CodeConfiguration
		remedy = "use another key: this one holds a different type"
	case "ERR": // this prefix also covers transient errors, such as too many clients
		if strings.HasPrefix(rest, "unknown command") || strings.HasPrefix(rest, "DB index") || strings.HasPrefix(rest, "SELECT") {
			kind = batch.Permanent
			code = batch.CodeConfiguration
			remedy = "use an existing database number, on Redis 6 or later with scripting enabled"
		}
	}
	return batch.NewError(kind, code, op, fmt.Errorf("%s: %w", op, err), remedy)
}
