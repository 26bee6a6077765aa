package zkstore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/txstate"
)

// CheckConn is a session without a chroot, so that the chroot's parents can be checked too.
type CheckConn interface {
	Conn
	Exists(ctx context.Context, path string) (bool, *zk.Stat, error)
	Create(ctx context.Context, path string, data []byte, flags int32, acl []zk.ACL) (string, error)
	Set(ctx context.Context, path string, data []byte, version int32) (*zk.Stat, error)
	Delete(ctx context.Context, path string, version int32) error
	ACL(ctx context.Context, path string) ([]zk.ACL, *zk.Stat, error)
	// Identity returns the session's authenticated identity.
	Identity() string
}

const (
	// probeName is the prefix of the znodes that a check creates.
	probeName = "tridentd-doctor-"
	// clockSlack is the largest difference between clocks that is not reported.
	clockSlack = 30 * time.Second
)

// Check tests the permissions that a pipeline needs, on the znodes that exist and under the configured ACL. It creates
// one ephemeral znode. All other writes are in transactions that are made to fail, so nothing changes.
func Check(ctx context.Context, conn CheckConn, cfg Config) []doctor.Finding {
	if err := cfg.Validate(); err != nil {
		return []doctor.Finding{doctor.Of("zookeeper", err)}
	}
	c := &check{conn: conn, cfg: cfg, base: cfg.Chroot + cfg.Base(), probe: probeName + rand.Text()}
	c.speller = phrase.FromContext(ctx)
	c.run(ctx)
	return c.findings
}

// WriteSize returns the approximate size of the largest request that writes these positions, and the bound for any
// number of positions.
func WriteSize(cfg Config, positions []batch.Position) (size, bound int) {
	const header = 40 // the bytes of an operation's header, and of its path below the base
	want, overhead := sampleContent(&cfg, positions), header+len(cfg.Chroot+cfg.Base())
	size = overhead + len(want.record.encode())
	for _, p := range want.pages {
		size += overhead + len(p.data)
	}
	return min(size, maxRequest), maxRequest
}

// sampleContent returns znodes as large as those that hold these positions, or one position if there are none yet.
func sampleContent(cfg *Config, positions []batch.Position) content {
	if len(positions) == 0 {
		positions = []batch.Position{{Partition: batch.Partition{Source: "source", Topic: "topic"}}}
	}
	var at txstate.Point
	for _, p := range positions {
		at.Positions = append(at.Positions, txstate.SavedPosition{Position: p})
	}
	const storeID = "0123456789abcdef0123456789abcdef"
	return contentOf(cfg.Pipeline, storeID, &at, nil, time.Time{})
}

type check struct {
	speller  phrase.Speller
	conn     CheckConn
	cfg      Config
	base     string // the base path, including the chroot
	probe    string // a name that no znode has
	findings []doctor.Finding
}

func (c *check) add(f doctor.Finding) {
	if f.Subject == "" {
		f.Subject = "zookeeper " + c.base
	}
	c.findings = append(c.findings, f)
}

func (c *check) run(ctx context.Context) {
	at, err := c.nearest(ctx)
	if err != nil {
		c.add(doctor.Of("", c.speller.Error(err)))
		return
	}
	if root := c.cfg.Chroot; root != "" && len(at) < len(root) {
		c.add(doctor.Finding{
			Level: doctor.Warn, Code: batch.CodeZKNoChroot,
			Text:   fmt.Sprintf("the chroot %s does not exist: the first run creates it", root),
			Remedy: "create it, or correct zookeeper.chroot if it should exist",
		})
	}
	node, sent := path.Join(at, c.probe), c.cfg.Now()
	_, err = c.conn.Create(ctx, node, nil, zk.FlagEphemeral, zk.WorldACL(zk.PermRead))
	took := c.cfg.Now().Sub(sent)
	if !c.allowed(ctx, at, zk.PermCreate, err) {
		if f := &c.findings[len(c.findings)-1]; at != c.base && f.Code == batch.CodeZKNoRights {
			f.Remedy = remedyParent
		}
		return
	}
	// The pipeline needs no permission to delete here. If the delete fails, the znode is removed when the session ends.
	defer c.conn.Delete(ctx, node, -1) //nolint:errcheck // see above
	warning, err := sameEnsemble(ctx, c.conn, node)
	if err != nil {
		c.add(doctor.Of("zookeeper ensemble", c.speller.Error(err)))
		return
	}
	if warning != "" {
		c.add(doctor.Finding{
			Level: doctor.Warn, Subject: "zookeeper ensemble", Code: batch.CodeZKEnsemble,
			Text: warning, Remedy: remedyUnchecked,
		})
	}
	if !c.configuredACL(ctx, at) || at == c.base && !c.existing(ctx, "") {
		return
	}
	text := fmt.Sprintf("%s can create, read, write and delete znodes", c.conn.Identity())
	if at != c.base {
		text += "; the first run creates it in " + at
	}
	c.add(doctor.Finding{Text: text})
	if _, stat, err := c.conn.Get(ctx, node); err == nil {
		c.clock(time.UnixMilli(stat.Ctime), sent, took)
	}
}

// nearest returns the base, or its nearest ancestor that exists.
func (c *check) nearest(ctx context.Context) (string, error) {
	p := c.base
	for ; p != "/"; p = path.Dir(p) {
		there, _, err := c.conn.Exists(ctx, p)
		if there || errors.Is(err, zk.ErrNoAuth) { // only a znode that exists has an ACL
			break
		}
		if err != nil {
			return "", err
		}
	}
	return p, nil
}

// dryRun returns the error that the operations would fail with. A last operation that always fails undoes them.
func (c *check) dryRun(ctx context.Context, ops ...any) error {
	err := c.conn.Multi(ctx, append(ops, &zk.CheckVersionRequest{Path: "/" + c.probe + "-absent"})...)
	if errors.Is(err, zk.ErrNoNode) {
		return nil
	}
	return err
}

// configuredACL checks that the pipeline could use the znodes that it creates below dir.
func (c *check) configuredACL(ctx context.Context, dir string) bool {
	parent := path.Join(dir, c.probe+"-new")
	child := parent + "/child"
	var data []byte
	if there, _, err := c.conn.Exists(ctx, c.base+"/"+recordName); err == nil && !there {
		first := sampleContent(&c.cfg, nil)
		data = first.record.encode() // a quota must have room for it
	}
	ops := []any{&zk.CreateRequest{Path: parent, Acl: c.cfg.ACL}}
	for _, step := range []struct {
		permission string
		op         any
	}{
		{"create", &zk.CreateRequest{Path: child, Acl: c.cfg.ACL}},
		{"read", &zk.CheckVersionRequest{Path: child, Version: -1}},
		{"write", &zk.SetDataRequest{Path: child, Data: data, Version: -1}},
		{"delete", &zk.DeleteRequest{Path: child, Version: -1}},
	} {
		ops = append(ops, step.op)
		err := c.dryRun(ctx, ops...)
		if err == nil {
			continue
		}
		f := doctor.Of("", c.speller.Error(err))
		if f.Code == batch.CodeZKNoRights {
			f.Text = fmt.Sprintf("zookeeper.acl (%s) does not give %s the permission %s on the znodes that it creates",
				aclText(c.cfg.ACL), c.conn.Identity(), step.permission)
			f.Remedy = "grant the pipeline's identity at least cdrw in zookeeper.acl"
		}
		c.add(f)
		return false
	}
	return true
}

// existing checks the permissions on those of the pipeline's znodes that are at or below name, a path below the base.
func (c *check) existing(ctx context.Context, name string) bool {
	node := path.Join(c.base, name)
	source := path.Dir(name) == sourcesName
	switch {
	case name == "":
		return c.children(ctx, name, []string{recordName, epochName, sourcesName, lockDirName})
	case name == recordName || name == epochName || isPage(name):
		data, _, err := c.conn.Get(ctx, node)
		data = append(data, '\n') // the servers check quotas only if the size changes
		return errors.Is(err, zk.ErrNoNode) || c.allowed(ctx, node, zk.PermRead, err) &&
			c.allowed(ctx, node, zk.PermWrite, c.dryRun(ctx, &zk.SetDataRequest{Path: node, Data: data, Version: -1}))
	case name != sourcesName && name != lockDirName && !source:
		return true // the pipeline does not use it
	}
	children, _, err := c.conn.Children(ctx, node)
	if errors.Is(err, zk.ErrNoNode) {
		return true
	}
	create := &zk.CreateRequest{Path: node + "/" + c.probe, Acl: c.cfg.ACL}
	remove := &zk.DeleteRequest{Path: create.Path, Version: -1}
	return c.allowed(ctx, node, zk.PermRead, err) && c.allowed(ctx, node, zk.PermCreate, c.dryRun(ctx, create)) &&
		(name == sourcesName || c.allowed(ctx, node, zk.PermDelete, c.dryRun(ctx, create, remove))) &&
		c.children(ctx, name, children)
}

func (c *check) children(ctx context.Context, dir string, names []string) bool {
	slices.Sort(names)
	return !slices.ContainsFunc(names, func(name string) bool { return !c.existing(ctx, path.Join(dir, name)) })
}

// allowed reports whether err is nil, and adds a finding otherwise. err comes from a request that needs a permission on
// node.
func (c *check) allowed(ctx context.Context, node string, permission int32, err error) bool {
	if err == nil {
		return true
	}
	f := doctor.Of("", c.speller.Error(err))
	if f.Code == batch.CodeZKNoRights {
		if acl, _, err := c.conn.ACL(ctx, node); err == nil {
			f.Text += fmt.Sprintf("; the ACL of %s is %s", node, aclText(acl))
			if c.listsUser(acl, permission) {
				f.Text += ", which names this user, so the password is wrong"
			}
		}
	}
	c.add(f)
	return false
}

// listsUser reports whether an ACL grants a permission to a digest user with this session's name.
func (c *check) listsUser(acl []zk.ACL, permission int32) bool {
	return slices.ContainsFunc(acl, func(a zk.ACL) bool {
		user, _, _ := strings.Cut(a.ID, ":")
		return a.Scheme == "digest" && a.Perms&permission != 0 && c.conn.Identity() == "digest user "+user
	})
}

func aclText(acl []zk.ACL) string {
	var all []string
	for _, a := range acl {
		var letters []byte
		for _, l := range "cdrwa" {
			if a.Perms&rights[l] != 0 {
				letters = append(letters, byte(l))
			}
		}
		id := a.ID
		if a.Scheme == "digest" {
			id, _, _ = strings.Cut(id, ":") // the rest is a hash of the password
		}
		all = append(all, a.Scheme+":"+id+":"+string(letters))
	}
	return strings.Join(all, ", ")
}

// clock compares the clock of the ensemble's leader, which stamps nodes, with this machine's.
func (c *check) clock(stamped, sent time.Time, took time.Duration) {
	off := stamped.Sub(sent.Add(took / 2))
	if off.Abs() <= clockSlack+took {
		c.add(doctor.Finding{Subject: "zookeeper clock", Text: "the leader's clock agrees with this machine's, within " + clockSlack.String()})
		return
	}
	which := "ahead of"
	if off < 0 {
		which = "behind"
	}
	c.add(doctor.Finding{
		Level: doctor.Warn, Subject: "zookeeper clock", Code: doctor.CodeClock, Text: fmt.Sprintf("the leader's clock is %s %s this machine's", doctor.Duration(off.Abs()), which),
		Remedy: "synchronize the clocks with NTP",
	})
}
