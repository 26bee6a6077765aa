package yaml

import (
	"strings"
	"time"

	connect "github.com/tridentd/tridentd/connect/zookeeper"
)

func keeperField() *field {
	return &field{name: "zookeeper", kind: kindObject, doc: "Publishes committed offsets to ZooKeeper, and optionally holds a lock there. See [zookeeper.md](zookeeper.md).", fields: []*field{
		{name: "servers", kind: kindList, required: true, item: &field{kind: kindString}, doc: "The servers, as `host:port` or a connect string: `a:2181,b:2181/chroot`.", example: `servers: ["${ZK_SERVERS}"]`},
		{name: "chroot", kind: kindString, def: "none", doc: "The prefix of all paths."},
		{name: "path", kind: kindString, def: "/trident", doc: "The path below the chroot (Storm's zkPath)."},
		{name: "id", kind: kindString, def: "the pipeline's name", doc: "The pipeline's znode name (Storm's spoutId)."},
		{name: "role", kind: kindEnum, enum: []string{"record", "lock"}, def: "record", doc: "`record` publishes offsets. `lock` also elects the process that runs the pipeline."},
		{name: "while_away", kind: kindEnum, enum: []string{"continue", "stall"}, def: "continue", doc: "Whether batches commit while ZooKeeper is unwritable. Always `stall` with `role: lock`."},
		{name: "update_interval", kind: kindDuration, def: "2s", doc: "The minimum time between writes; `0s` writes after each batch."},
		{name: "session_timeout", kind: kindDuration, def: "10s", min: 1, doc: "The requested session timeout; servers may grant another."},
		{name: "connect_timeout", kind: kindDuration, def: "5s", min: 1, doc: "The connection timeout per server."},
		{name: "call_timeout", kind: kindDuration, def: "10s", min: 1, doc: "The request timeout, including waiting for a connection."},
		{name: "retry", kind: kindObject, doc: "Retries of failed writes.", fields: []*field{
			{name: "min", kind: kindDuration, def: "100ms", min: 1, doc: "The initial backoff, doubled after each failure."},
			{name: "max", kind: kindDuration, def: "30s", min: 1, doc: "The maximum backoff. Reconnecting ends it early."},
			{name: "for", kind: kindDuration, def: "0s", doc: "How long a stalled pipeline waits before it stops; `0s` is unlimited."},
		}},
		{name: "auth", kind: kindObject, doc: "A digest identity.", fields: []*field{
			{name: "user", kind: kindString, required: true, doc: "The username."},
			{name: "password", kind: kindString, doc: "The password. Prefer an environment variable or file.", example: "password: ${ZK_PASSWORD}"},
			{name: "password_file", kind: kindString, doc: "A password file."},
		}},
		{name: "acl", kind: kindList, item: &field{kind: kindString}, def: "`auth:cdrwa` with `auth`, else `world:cdrwa`", doc: "The ACL of new znodes, as `scheme:id:permissions` (no id for `world` and `auth`). Only the default adds `world:cr` on new parents.", example: `acl: ["auth:cdrwa", "world:r"]`},
		{name: "tls", kind: kindObject, doc: "Enables TLS. `tls: {}` trusts the system's CAs.", fields: []*field{
			{name: "enabled", kind: kindBool, def: "true", doc: "`false` disables TLS."},
			{name: "ca_file", kind: kindString, doc: "Trusted CAs (PEM), replacing the system's."},
			{name: "cert_file", kind: kindString, doc: "The client certificate (PEM)."},
			{name: "key_file", kind: kindString, doc: "The client key (PEM)."},
			{name: "server_name", kind: kindString, def: "the server's host", doc: "The name expected in server certificates."},
			{name: "insecure_skip_verify", kind: kindBool, def: "false", doc: "Accepts any certificate. For testing only."},
		}},
	}}
}

// keeper makes what keeps the pipeline's record; nil if nothing does. It reports settings that can't be used.
func (c *checker) keeper(n *node) *connect.Keeper {
	if n == nil || len(n.failed) > 0 || !n.has("servers") {
		return nil // not given, or reported already
	}
	cfg := connect.Defaults()
	cfg.Servers = n.get("servers").texts()
	cfg.Chroot, cfg.Path, cfg.ID = n.get("chroot").str(), n.get("path").str(), n.get("id").str()
	cfg.Lock, cfg.WhileAway = n.get("role").str() == "lock", n.get("while_away").str()
	if v := n.get("update_interval"); v != nil {
		cfg.UpdateInterval = v.dur
	}
	retry := n.get("retry")
	for _, d := range []struct {
		n    *node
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
		if v := d.n.get(d.name); v != nil {
			*d.to = v.dur
		}
	}
	if a := n.get("auth"); a != nil {
		cfg.Auth = connect.Auth{User: a.get("user").str(), Password: a.get("password").str(), PasswordFile: a.get("password_file").str()}
	}
	cfg.ACL = n.get("acl").texts()
	if t := n.get("tls"); t != nil && (t.get("enabled") == nil || t.get("enabled").yes) {
		cfg.TLS = connect.TLS{
			Enabled: true, CAFile: t.get("ca_file").str(), CertFile: t.get("cert_file").str(), KeyFile: t.get("key_file").str(),
			ServerName: t.get("server_name").str(), InsecureSkipVerify: t.get("insecure_skip_verify") != nil && t.get("insecure_skip_verify").yes,
		}
	}
	k := connect.FromConfig(cfg)
	if err := k.Validate(c.d.name); err != nil {
		c.keeperError(n, err)
		return nil
	}
	return k
}

// keeperError reports what ZooKeeper's settings say of themselves, at the setting that the text begins with.
func (c *checker) keeperError(n *node, err error) {
	msg, hint := saying(err)
	name, _, _ := strings.Cut(msg, ":")
	at := n.keyAt
	for part := range strings.SplitSeq(name, ".") {
		v := n.get(part)
		if v == nil {
			break
		}
		n, at = v, v.at
	}
	c.add(at, hint, "%s", msg)
}
