package zkstore

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// Defaults of Config.
const (
	DefaultPath           = "/trident"
	DefaultUpdateInterval = 2 * time.Second
	DefaultRetryMin       = 100 * time.Millisecond
	DefaultRetryMax       = 30 * time.Second
)

// Policy selects what happens to batches while the record can't be written.
type Policy uint8

const (
	Continue Policy = iota // batches continue, and the record catches up
	Stall                  // no batch commits
)

func (p Policy) String() string {
	if p == Stall {
		return "stall"
	}
	return "continue"
}

// ParsePolicy parses the result of Policy.String.
func ParsePolicy(text string) (Policy, error) {
	for _, p := range []Policy{Continue, Stall} {
		if p.String() == text {
			return p, nil
		}
	}
	return Continue, fmt.Errorf("%q is neither continue nor stall", text)
}

// Config selects what is stored and where. Pipeline and ID are required.
type Config struct {
	Pipeline string
	// Chroot is the prefix of all paths. It is used only in messages, because the connection adds it.
	Chroot string
	// Path and ID name the parent of all znodes: <Path>/<ID>, under the chroot.
	Path      string
	ID        string
	WhileAway Policy
	// UpdateInterval is the minimum time between two writes. With 0, every batch is written, and batches that commit
	// during a write are combined. Under Stall, a batch then commits only after the previous one has been written.
	UpdateInterval time.Duration
	RetryMin       time.Duration // the initial backoff after a failure
	RetryMax       time.Duration // the maximum backoff
	// RetryFor limits how long a failure may last; 0 means no limit. After that, a run under Stall fails, and one under
	// Continue keeps running.
	RetryFor time.Duration
	// ACL is the ACL of new znodes. The default grants all permissions to everyone.
	ACL []zk.ACL
	// ShareParents adds world:cr to the ACL of the znodes above Base that are created, so that other users' pipelines
	// can use them. Leave it unset for an ACL that the user chose.
	ShareParents bool

	Logger hclog.Logger
	// Guard returns the checks that each write is to be conditional on, for example on a lock's epoch. May be nil.
	Guard func() []any
	// Now is the clock; nil means time.Now.
	Now func() time.Time
}

// Base returns the parent of all znodes.
func (c *Config) Base() string { return strings.TrimSuffix(c.Path, "/") + "/" + c.ID }

// Validate checks c and fills in defaults.
func (c *Config) Validate() error {
	if c.Path == "" {
		c.Path = DefaultPath
	}
	if err := CheckPath(c.Path); err != nil {
		return configError("path", "write it like /trident", "%w", err)
	}
	if !idPattern.MatchString(c.ID) || c.ID == "." || c.ID == ".." {
		return configError("id", "use letters, digits, dots, - and _", "%q is not a valid znode name here", c.ID)
	}
	if c.Pipeline == "" {
		return configError("pipeline", "name it", "none is given")
	}
	for _, d := range []struct {
		name  string
		value *time.Duration
		def   time.Duration
	}{
		{"update_interval", &c.UpdateInterval, 0},
		{"retry.min", &c.RetryMin, DefaultRetryMin},
		{"retry.max", &c.RetryMax, DefaultRetryMax},
		{"retry.for", &c.RetryFor, 0},
	} {
		if *d.value < 0 {
			return configError(d.name, "give a positive duration, or leave it out", "%s is negative", *d.value)
		}
		if *d.value == 0 {
			*d.value = d.def
		}
	}
	if c.RetryMin > c.RetryMax {
		return configError("retry.min", "lower it, or raise retry.max", "%s is above retry.max %s", c.RetryMin, c.RetryMax)
	}
	if len(c.ACL) == 0 {
		c.ACL = zk.WorldACL(zk.PermAll)
	}
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	return nil
}

var idPattern = regexp.MustCompile(`^[A-Za-z0-9._-]{1,128}$`)

// CheckPath validates an absolute ZooKeeper path.
func CheckPath(path string) error {
	if path == "/" {
		return nil
	}
	if !strings.HasPrefix(path, "/") {
		return fmt.Errorf("%q doesn't begin with /", path)
	}
	for name := range strings.SplitSeq(path[1:], "/") {
		switch {
		case name == "":
			return fmt.Errorf("%q has an empty part", path)
		case name == "." || name == "..":
			return fmt.Errorf("%q is not absolute: it has a part %s", path, name)
		case strings.ContainsFunc(name, func(r rune) bool {
			return r < ' ' || r >= 0x7f && r <= 0x9f || r >= 0xd800 && r <= 0xf8ff || r >= 0xfff0
		}):
			return fmt.Errorf("%q has a character that ZooKeeper does not allow in a path", path)
		}
	}
	if path == "/zookeeper" || strings.HasPrefix(path, "/zookeeper/") {
		return fmt.Errorf("%q is reserved by ZooKeeper", path)
	}
	return nil
}

func configError(field, remedy, format string, args ...any) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "zookeeper", phrase.SettingErrorf(field, format, args...), remedy)
}

var rights = map[rune]int32{'c': zk.PermCreate, 'd': zk.PermDelete, 'r': zk.PermRead, 'w': zk.PermWrite, 'a': zk.PermAdmin}

// DefaultACL returns the default ACL of new znodes: all permissions for the authenticated creator or, without
// authentication, for everyone.
func DefaultACL(authenticated bool) []string {
	if authenticated {
		return []string{"auth:cdrwa"}
	}
	return []string{"world:cdrwa"}
}

// ParseACL parses entries of the form scheme:id:permissions, where permissions are letters of cdrwa. The id is optional
// for the schemes world and auth. Without entries it returns DefaultACL.
func ParseACL(entries []string, authenticated bool) ([]zk.ACL, error) {
	if len(entries) == 0 {
		entries = DefaultACL(authenticated)
	}
	var all []zk.ACL
	for _, entry := range entries {
		a, err := parseEntry(entry, authenticated)
		if err != nil {
			return nil, configError("acl", `write entries like "auth:cdrwa", "world:r" or "digest:user:hash:cdrw"`, "%q: %w", entry, err)
		}
		all = append(all, a)
	}
	return all, nil
}

func parseEntry(entry string, authenticated bool) (a zk.ACL, err error) {
	end := strings.LastIndexByte(entry, ':')
	scheme, id, _ := strings.Cut(entry[:max(end, 0)], ":")
	if end < 0 || scheme == "" {
		return a, errors.New("it has no permissions")
	}
	letters := entry[end+1:]
	if letters == "" {
		return a, errors.New("it has no permissions")
	}
	for _, l := range letters {
		p, ok := rights[l]
		if !ok {
			return a, fmt.Errorf("%q is not a permission; use c, d, r, w and a", string(l))
		}
		if a.Perms&p != 0 {
			return a, fmt.Errorf("the permission %q is listed twice", string(l))
		}
		a.Perms |= p
	}
	a.Scheme, a.ID = scheme, id
	switch scheme {
	case "world":
		if id != "" && id != "anyone" {
			return a, errors.New("the scheme world has only the id anyone")
		}
		a.ID = "anyone"
	case "auth":
		switch {
		case id != "":
			return a, errors.New("the scheme auth has no id: it stands for the authenticated client")
		case !authenticated:
			return a, errors.New("there is no identity to grant permissions to without auth")
		}
	case "digest", "ip", "x509", "sasl":
		if id == "" {
			return a, fmt.Errorf("the scheme %s needs an id", scheme)
		}
		if user, hash, ok := strings.Cut(id, ":"); scheme == "digest" && (!ok || user == "" || hash == "") {
			return a, errors.New("the scheme digest needs user:hash")
		}
	default:
		return a, fmt.Errorf("there is no scheme %q; there are world, auth, digest, ip, x509 and sasl", scheme)
	}
	return a, nil
}
