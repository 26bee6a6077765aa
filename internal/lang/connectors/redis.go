package connectors

import (
	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/state/redisstate"
)

func init() {
	connector.States.Register(connector.Entry[connector.State]{
		Name: "redis",
		Doc:  "Like `postgres`, in a Redis hash.",
		Settings: append(RedisConnection(false),
			connector.Setting{
				Name: "key", Kind: connector.String, Default: "`tridentd:{PIPELINE.STATE}`", Example: "key: revenue",
				Doc: "The hash that holds the rows.",
			},
			connector.Setting{
				Name: "values", Kind: connector.Enum, Enum: []string{"plain", "transactional", "opaque"},
				Default: "plain",
				Doc:     "The value format: plain, or Trident's `[txid, value]` or `[txid, value, previous value]`.",
			},
			deleteExpired(),
		),
		New: newRedisState,
	})
	fields := &connector.Setting{Kind: connector.Field}
	connector.Sinks.Register(connector.Entry[connector.Sink]{
		Name: "redis",
		Doc:  "A Redis hash with one entry per key. Each batch is applied atomically.",
		Settings: append(RedisConnection(false),
			connector.Setting{Name: "hash", Kind: connector.String, Required: true, Doc: "The hash name."},
			connector.Setting{
				Name: "columns", Kind: connector.List, Required: true, Item: fields,
				Doc: "The fields to write, including the key.",
			},
			connector.Setting{
				Name: "key", Kind: connector.List, Required: true, Item: fields,
				Doc: "The columns that identify an entry.",
			},
			connector.Setting{
				Name: "delete_if", Kind: connector.Expr, Default: "none",
				Doc: "Selects the rows that delete their entry.",
			},
		),
		New: newRedisSink,
	})
	builtinTraits["redis"] = Traits{Rows: AsColumns}
}

// RedisConnection returns the settings of a database. shared selects those under `connections`.
func RedisConnection(shared bool) []connector.Setting {
	url := connector.Setting{
		Name: "url", Kind: connector.String, Required: shared, Default: "from `connections`",
		Example: "url: ${REDIS_URL}",
		Doc: "`redis://user:password@host:port/0`, or `rediss://…` for TLS. For a cluster, any node. Keep " +
			"passwords in the environment.",
	}
	if shared {
		url.Default = ""
	}
	return []connector.Setting{url, passwordFile()}
}

func newRedisState(c connector.Config) (connector.State, error) {
	url, passwordFile, err := databaseURL(c)
	if err != nil {
		return nil, err
	}
	s := redisstate.Redis(url).PasswordFile(passwordFile).Key(c.Get("key").Text)
	switch c.Get("values").Text {
	case "transactional":
		s = s.Values(redisstate.Transactional)
	case "opaque":
		s = s.Values(redisstate.Opaque)
	}
	if c.Get("delete_expired").Bool {
		s = s.DeleteExpired()
	}
	return s, nil
}

func newRedisSink(c connector.Config) (connector.Sink, error) {
	url, passwordFile, err := databaseURL(c)
	if err != nil {
		return nil, err
	}
	h := redisstate.Hash{
		Store:   redisstate.Redis(url).PasswordFile(passwordFile).Key(c.Get("hash").Text),
		Columns: c.Get("columns").Texts(), Key: c.Get("key").Texts(),
	}
	return &redisSink{h}, h.Validate()
}

// redisSink writes rows to a hash.
type redisSink struct{ redisstate.Hash }

// SetOutput makes a sink that upserts write distinct hash fields for the jsonb keys 1 and "1". A sink that only appends
// writes both as the field 1, as earlier releases did, because its readers rely on that.
func (r *redisSink) SetOutput(o Output) {
	if o.Upsert {
		r.Untyped = o.JSONB
	}
}
