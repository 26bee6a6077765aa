package spec

import (
	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/state/redisstate"
)

func init() {
	connector.States.Register(connector.Entry[connector.State]{
		Name: "redis",
		Doc:  "The same in a hash of Redis.",
		Settings: append(redisConnection(false),
			connector.Setting{Name: "key", Kind: connector.String, Default: "`tridentd:{PIPELINE.STATE}`", Example: "key: revenue", Doc: "The hash that holds the rows."},
			connector.Setting{Name: "values", Kind: connector.Enum, Enum: []string{"plain", "transactional", "opaque"}, Default: "plain", Doc: "The form of the values: as they are, or as Trident writes them, `[txid, value]` and `[txid, value, the one before that txid]`."},
			deleteExpired(),
		),
		New: newRedisState,
	})
}

// redisConnection returns the settings of a database. shared selects those under `connections`.
func redisConnection(shared bool) []connector.Setting {
	url := connector.Setting{
		Name: "url", Kind: connector.String, Required: shared, Default: "that of `connections`", Example: "url: ${REDIS_URL}",
		Doc: "The database, as `redis://user:password@host:port/0`, with TLS `rediss://…`; of a cluster any node. Rather take it from the environment if it holds a password.",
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
