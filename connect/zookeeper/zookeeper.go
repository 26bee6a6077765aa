// Package zookeeper stores a Go pipeline's status record in ZooKeeper, and can run the pipeline under a ZooKeeper lock:
//
//	zk := zookeeper.New("zk-1:2181", "zk-2:2181", "zk-3:2181").Chroot("/prod")
//	p := engine.New("words", engine.KeptBy(zk))
//
// The record in ZooKeeper is never ahead of the pipeline's store, and losing it loses no data: see package
// txstate/zkstore, whose README.md describes the znodes.
package zookeeper

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/zkaddr"
	"github.com/tridentd/tridentd/internal/client/zkconn"
	"github.com/tridentd/tridentd/txstate/zkstore"
)

// Config holds the settings of a Keeper. The zero value of a field selects its default, except for UpdateInterval.
// Servers is required.
type Config struct {
	Servers []string // host:port, or connect strings such as "a:2181,b:2181/chroot"
	Chroot  string   // prefix of all znode paths
	Path    string   // default /trident
	ID      string   // default: the pipeline's name. All znodes are under <chroot><path>/<id>

	Lock      bool   // also use ZooKeeper for leader election
	WhileAway string // continue (default) or stall batches while ZooKeeper is down; always stall with Lock
	// UpdateInterval is the minimum time between two writes of the record. 0 writes after each batch. See Defaults.
	UpdateInterval time.Duration
	SessionTimeout time.Duration // default 10 s; the server may grant another value
	ConnectTimeout time.Duration // default 5 s
	CallTimeout    time.Duration // default 10 s

	RetryMin time.Duration // the initial backoff after a failure; default 100 ms
	RetryMax time.Duration // the maximum backoff; default 30 s
	RetryFor time.Duration // how long a failure may last before a stalled run fails; default: no limit

	Auth Auth
	ACL  []string // of new znodes: scheme:id:permissions. Default: auth:cdrwa with Auth, else world:cdrwa
	TLS  TLS
}

// Defaults returns the Config that New starts from.
func Defaults() Config { return Config{UpdateInterval: zkstore.DefaultUpdateInterval} }

// Auth is a digest identity.
type Auth struct {
	User         string
	Password     string
	PasswordFile string // instead of Password; trailing newlines are removed
}

// TLS holds the settings of an encrypted connection.
type TLS struct {
	Enabled            bool
	CAFile             string // PEM; empty: the system's roots
	CertFile, KeyFile  string // PEM; both or neither; a client certificate
	ServerName         string // if the certificates don't carry the servers' host names
	InsecureSkipVerify bool
}

// Keeper stores the status records of pipelines in ZooKeeper. Its setters return modified copies.
type Keeper struct {
	cfg    Config
	shared *shared
}

// New returns a Keeper for the given servers: host:port, or connect strings such as "a:2181,b:2181/chroot".
func New(servers ...string) *Keeper {
	cfg := Defaults()
	cfg.Servers = slices.Clone(servers)
	return FromConfig(cfg)
}

// FromConfig returns a Keeper with the given settings.
func FromConfig(cfg Config) *Keeper { return &Keeper{cfg: cfg, shared: &shared{}} }

func (k *Keeper) with(change func(*Config)) *Keeper {
	cfg := k.cfg
	change(&cfg)
	return FromConfig(cfg)
}

// Chroot sets the prefix of all znode paths.
func (k *Keeper) Chroot(path string) *Keeper { return k.with(func(c *Config) { c.Chroot = path }) }

// Path sets the path below the chroot; the default is /trident. It is what Storm calls zkPath.
func (k *Keeper) Path(path string) *Keeper { return k.with(func(c *Config) { c.Path = path }) }

// ID sets the name of the pipeline's node; the default is the pipeline's name. It is what Storm calls spoutId.
func (k *Keeper) ID(id string) *Keeper { return k.with(func(c *Config) { c.ID = id }) }

// Lock makes the pipeline run only while it holds a lock in ZooKeeper.
func (k *Keeper) Lock() *Keeper { return k.with(func(c *Config) { c.Lock = true }) }

// Stall blocks commits while ZooKeeper is unavailable.
func (k *Keeper) Stall() *Keeper {
	return k.with(func(c *Config) { c.WhileAway = zkstore.Stall.String() })
}

// UpdateInterval sets the minimum time between two writes of the record. 0 writes after each batch. The default is 2 s.
func (k *Keeper) UpdateInterval(d time.Duration) *Keeper {
	return k.with(func(c *Config) { c.UpdateInterval = d })
}

// Timeouts sets the session, connection and request timeouts. 0 keeps the default.
func (k *Keeper) Timeouts(session, connect, call time.Duration) *Keeper {
	return k.with(func(c *Config) {
		c.SessionTimeout = session
		c.ConnectTimeout = connect
		c.CallTimeout = call
	})
}

// Retry sets the initial and maximum backoff after a failure, and how long a failure may last before a stalled run
// fails. 0 keeps the default.
func (k *Keeper) Retry(first, largest, lasting time.Duration) *Keeper {
	return k.with(func(c *Config) {
		c.RetryMin = first
		c.RetryMax = largest
		c.RetryFor = lasting
	})
}

// Auth sets a digest identity.
func (k *Keeper) Auth(a Auth) *Keeper { return k.with(func(c *Config) { c.Auth = a }) }

// ACL sets the ACL of new znodes. Entries have the form scheme:id:permissions, such as auth:cdrwa and world:r.
func (k *Keeper) ACL(entries ...string) *Keeper {
	return k.with(func(c *Config) { c.ACL = slices.Clone(entries) })
}

// TLS encrypts connections.
func (k *Keeper) TLS(t TLS) *Keeper {
	t.Enabled = true
	return k.with(func(c *Config) { c.TLS = t })
}

// Describe implements engine.Keeper.
func (k *Keeper) Describe(pipeline string) string {
	s, err := k.settings(pipeline)
	if err != nil {
		return "zookeeper: invalid settings"
	}
	role := "record"
	if k.cfg.Lock {
		role = "record and lock"
	}
	every := "after each batch"
	if s.store.UpdateInterval > 0 {
		every = "every " + s.store.UpdateInterval.String()
	}
	return fmt.Sprintf("zookeeper: %s at %s%s, written %s; while it is away: %s", role, s.store.Chroot, s.store.Base(), every, s.store.WhileAway)
}

// Validate checks the settings for the named pipeline. It does no I/O. Each error message begins with the setting's
// name.
func (k *Keeper) Validate(pipeline string) error {
	_, err := k.settings(pipeline)
	return err
}

// settings is a validated Config, converted for the packages zkstore and zkconn.
type settings struct {
	store zkstore.Config
	conn  zkconn.Config // without TLS, password file and logger
}

func (k *Keeper) settings(pipeline string) (*settings, error) {
	c := &k.cfg
	servers, chroot, err := zkaddr.Parse(c.Servers, c.Chroot)
	if err != nil {
		return nil, configError("servers", zkaddr.Syntax, "%w", err)
	}
	if chroot != "" {
		if err := zkstore.CheckPath(chroot); err != nil {
			return nil, configError("chroot", "write it like /a/b", "%w", err)
		}
	}
	policy, err := c.policy()
	if err != nil {
		return nil, err
	}
	if a := c.Auth; a != (Auth{}) {
		switch {
		case a.User == "" || strings.Contains(a.User, ":"):
			return nil, configError("auth.user", "name a user, without a colon", "%q can't be a digest user", a.User)
		case (a.Password == "") == (a.PasswordFile == ""):
			return nil, configError("auth.password", "give either password or password_file", "there must be exactly one of password and password_file")
		}
	}
	if t := c.TLS; t.Enabled && (t.CertFile == "") != (t.KeyFile == "") {
		return nil, configError("tls.cert_file", "give both, or neither", "cert_file and key_file must be set together")
	}
	acl, err := zkstore.ParseACL(c.ACL, c.Auth.User != "" || c.TLS.Enabled && c.TLS.CertFile != "")
	if err != nil {
		return nil, err
	}
	s := &settings{
		store: zkstore.Config{
			Pipeline: pipeline, Chroot: chroot, Path: c.Path, ID: c.ID, WhileAway: policy, UpdateInterval: c.UpdateInterval,
			RetryMin: c.RetryMin, RetryMax: c.RetryMax, RetryFor: c.RetryFor, ACL: acl, ShareParents: len(c.ACL) == 0,
		},
		conn: zkconn.Config{
			Servers: servers, Chroot: chroot, SessionTimeout: c.SessionTimeout, ConnectTimeout: c.ConnectTimeout, CallTimeout: c.CallTimeout,
			User: c.Auth.User, Password: c.Auth.Password,
		},
	}
	if s.store.ID == "" {
		s.store.ID = pipeline
	}
	for _, d := range []struct {
		name  string
		value *time.Duration
		def   time.Duration
	}{
		{"session_timeout", &s.conn.SessionTimeout, zkconn.DefaultSessionTimeout},
		{"connect_timeout", &s.conn.ConnectTimeout, zkconn.DefaultConnectTimeout},
		{"call_timeout", &s.conn.CallTimeout, zkconn.DefaultCallTimeout},
	} {
		if *d.value < 0 {
			return nil, configError(d.name, "give a positive duration, or leave it out", "%s is negative", *d.value)
		}
		if *d.value == 0 {
			*d.value = d.def
		}
		if *d.value < time.Millisecond {
			return nil, configError(d.name, "set at least 1ms", "%s is too short", *d.value)
		}
	}
	if err := s.store.Validate(); err != nil {
		return nil, err
	}
	return s, nil
}

func (c *Config) policy() (zkstore.Policy, error) {
	def := zkstore.Continue
	if c.Lock {
		def = zkstore.Stall
	}
	if c.WhileAway == "" {
		return def, nil
	}
	p, err := zkstore.ParsePolicy(c.WhileAway)
	switch {
	case err != nil:
		return p, configError("while_away", "choose continue or stall", "%w", err)
	case c.Lock && p == zkstore.Continue:
		return p, configError("while_away", "leave it out, or choose the role record", "a pipeline under a lock can't continue while it doesn't know whether it holds it")
	}
	return p, nil
}

func configError(field, remedy, format string, args ...any) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "zookeeper", phrase.SettingErrorf(field, format, args...), remedy)
}

// shared is the session that the record and the lock of one run use together.
type shared struct {
	mu           sync.Mutex
	conn         *zkconn.Conn
	users        int
	stopWarnings func() // see warnOfDownServers
}
