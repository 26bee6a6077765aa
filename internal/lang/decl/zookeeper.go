package decl

import (
	"time"

	connect "github.com/tridentd/tridentd/connect/zookeeper"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

func keeperField() *setting.Field {
	return &setting.Field{
		Name: "zookeeper", Kind: setting.Object,
		Doc: "Publishes committed offsets to ZooKeeper, and optionally holds a lock there. See " +
			"[zookeeper.md](zookeeper.md).",
		Fields: []*setting.Field{
			{
				Name: "servers", Kind: setting.List, Required: true, Item: &setting.Field{Kind: setting.String},
				Doc:     "The servers, as `host:port` or a connect string: `a:2181,b:2181/chroot`.",
				Example: `servers: ["${ZK_SERVERS}"]`,
			},
			{Name: "chroot", Kind: setting.String, Default: "none", Doc: "The prefix of all paths."},
			{
				Name: "path", Kind: setting.String, Default: "/trident",
				Doc: "The path below the chroot (Storm's zkPath).",
			},
			{
				Name: "id", Kind: setting.String, Default: "the pipeline's name",
				Doc: "The pipeline's znode name (Storm's spoutId).",
			},
			{
				Name: "role", Kind: setting.Enum, Enum: []string{"record", "lock"}, Default: "record",
				Doc: "`record` publishes offsets. `lock` also elects the process that runs the pipeline.",
			},
			{
				Name: "while_away", Kind: setting.Enum, Enum: []string{"continue", "stall"}, Default: "continue",
				Doc: "Whether batches commit while ZooKeeper is unwritable. Always `stall` with `role: lock`.",
			},
			{
				Name: "update_interval", Kind: setting.Duration, Default: "2s",
				Doc: "The minimum time between writes; `0s` writes after each batch.",
			},
			{
				Name: "session_timeout", Kind: setting.Duration, Default: "10s", Min: 1,
				Doc: "The requested session timeout; servers may grant another.",
			},
			{
				Name: "connect_timeout", Kind: setting.Duration, Default: "5s", Min: 1,
				Doc: "The connection timeout per server.",
			},
			{
				Name: "call_timeout", Kind: setting.Duration, Default: "10s", Min: 1,
				Doc: "The request timeout, including waiting for a connection.",
			},
			{Name: "retry", Kind: setting.Object, Doc: "Retries of failed writes.", Fields: []*setting.Field{
				{
					Name: "min", Kind: setting.Duration, Default: "100ms", Min: 1,
					Doc: "The initial backoff, doubled after each failure.",
				},
				{
					Name: "max", Kind: setting.Duration, Default: "30s", Min: 1,
					Doc: "The maximum backoff. Reconnecting ends it early.",
				},
				{
					Name: "for", Kind: setting.Duration, Default: "0s",
					Doc: "How long a stalled pipeline waits before it stops; `0s` is unlimited.",
				},
			}},
			{Name: "auth", Kind: setting.Object, Doc: "A digest identity.", Fields: []*setting.Field{
				{Name: "user", Kind: setting.String, Required: true, Doc: "The username."},
				{
					Name: "password", Kind: setting.String,
					Doc: "The password. Prefer an environment variable or file.", Example: "password: ${ZK_PASSWORD}",
				},
				{Name: "password_file", Kind: setting.String, Doc: "A password file."},
			}},
			{
				Name: "acl", Kind: setting.List, Item: &setting.Field{Kind: setting.String},
				Default: "`auth:cdrwa` with `auth`, else `world:cdrwa`",
				Doc: "The ACL of new znodes, as `scheme:id:permissions` (no id for `world` and `auth`). Only the " +
					"default adds `world:cr` on new parents.",
				Example: `acl: ["auth:cdrwa", "world:r"]`,
			},
			{
				Name: "tls", Kind: setting.Object, Doc: "Enables TLS. `tls: {}` trusts the system's CAs.",
				Fields: []*setting.Field{
					{Name: "enabled", Kind: setting.Bool, Default: "true", Doc: "`false` disables TLS."},
					{Name: "ca_file", Kind: setting.String, Doc: "Trusted CAs (PEM), replacing the system's."},
					{Name: "cert_file", Kind: setting.String, Doc: "The client certificate (PEM)."},
					{Name: "key_file", Kind: setting.String, Doc: "The client key (PEM)."},
					{
						Name: "server_name", Kind: setting.String, Default: "the server's host",
						Doc: "The name expected in server certificates.",
					},
					{
						Name: "insecure_skip_verify", Kind: setting.Bool, Default: "false",
						Doc: "Accepts any certificate. For testing only.",
					},
				},
			},
		},
	}
}

// keeper builds the pipeline's connect.Keeper from n, and reports the settings that are invalid. It returns nil if the
// pipeline does not use ZooKeeper.
func (c *connecting) keeper(n *setting.Node) *connect.Keeper {
	if n == nil || len(n.Failed) > 0 || !n.Has("servers") {
		return nil // not given, or reported already
	}
	cfg := connect.Defaults()
	cfg.Servers = n.Get("servers").Texts()
	cfg.Chroot = n.Get("chroot").Str()
	cfg.Path = n.Get("path").Str()
	cfg.ID = n.Get("id").Str()
	cfg.Lock, cfg.WhileAway = n.Get("role").Str() == "lock", n.Get("while_away").Str()
	if v := n.Get("update_interval"); v != nil {
		cfg.UpdateInterval = v.Duration
	}
	retry := n.Get("retry")
	for _, d := range []struct {
		n    *setting.Node
		name string
		to   *time.Duration
	}{
		{n, "session_timeout", &cfg.SessionTimeout},
		{n, "connect_timeout", &cfg.ConnectTimeout},
		{n, "call_timeout", &cfg.CallTimeout},
		{retry, "min", &cfg.RetryMin},
		{retry, "max", &cfg.RetryMax},
		{retry, "for", &cfg.RetryFor},
	} {
		if v := d.n.Get(d.name); v != nil {
			*d.to = v.Duration
		}
	}
	if a := n.Get("auth"); a != nil {
		cfg.Auth = connect.Auth{
			User: a.Get("user").Str(), Password: a.Get("password").Str(), PasswordFile: a.Get("password_file").Str(),
		}
	}
	cfg.ACL = n.Get("acl").Texts()
	if t := n.Get("tls"); t != nil && (t.Get("enabled") == nil || t.Get("enabled").Bool) {
		cfg.TLS = connect.TLS{
			Enabled: true, CAFile: t.Get("ca_file").Str(), CertFile: t.Get("cert_file").Str(),
			KeyFile:            t.Get("key_file").Str(),
			ServerName:         t.Get("server_name").Str(),
			InsecureSkipVerify: t.Get("insecure_skip_verify") != nil && t.Get("insecure_skip_verify").Bool,
		}
	}
	k := connect.FromConfig(cfg)
	if err := k.Validate(c.d.Name); err != nil {
		c.keeperError(n, err)
		return nil
	}
	return k
}

// keeperError reports an error of ZooKeeper's settings at the setting that it is about.
func (c *connecting) keeperError(n *setting.Node, err error) {
	msg, hint := diag.MessageAndHint(err)
	at := n.KeyAt
	for _, part := range phrase.SettingOf(err) {
		v := n.Get(part)
		if v == nil {
			break
		}
		n, at = v, v.At
	}
	c.Add(at, hint, "%s", msg)
}
