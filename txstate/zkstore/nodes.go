package zkstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/go-zookeeper/zk"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/txstate"
)

// Conn is a session with an ensemble, such as a *zkconn.Conn. Its calls have timeouts, and its errors are *batch.Error
// values that wrap those of package zk. Paths are relative to the chroot.
type Conn interface {
	Get(ctx context.Context, path string) ([]byte, *zk.Stat, error)
	Children(ctx context.Context, path string) ([]string, *zk.Stat, error)
	MakePath(ctx context.Context, path string, acl []zk.ACL) error
	Multi(ctx context.Context, ops ...any) error
	// Err returns the current failure, or nil if calls may succeed. It does no I/O.
	Err() error
	// Warnings returns problems that do not make calls fail yet.
	Warnings() []*batch.Error
}

// remedyParent is the remedy for a pipeline that may not create its znode in a parent.
const remedyParent = "the parent may carry another pipeline's zookeeper.acl: have its owner grant this client create " +
	"on it with setAcl, or choose another zookeeper.chroot; if this user is the owner, check the password in zookeeper.auth"

// makePath creates the pipeline's znode, or one below it, and the missing ancestors.
func makePath(ctx context.Context, conn Conn, cfg *Config, node string) error {
	err := makeSharedParents(ctx, conn, cfg)
	if err == nil {
		err = conn.MakePath(ctx, cfg.Base(), cfg.ACL)
	}
	if e, ok := errors.AsType[*batch.Error](err); ok && e.Code == batch.CodeZKNoRights {
		lockedOut := *e // its text names the parent
		lockedOut.Remedy = remedyParent
		return &lockedOut
	}
	if err != nil || node == cfg.Base() {
		return err
	}
	return conn.MakePath(ctx, node, cfg.ACL)
}

// makeSharedParents creates the missing znodes above the pipeline's own if they need a wider ACL than that. Everyone may
// list them and create children there. Deleting stays restricted.
func makeSharedParents(ctx context.Context, conn Conn, cfg *Config) error {
	const shared = zk.PermRead | zk.PermCreate
	open := func(a zk.ACL) bool { return a.Scheme == "world" && a.Perms&shared == shared }
	if !cfg.ShareParents || slices.ContainsFunc(cfg.ACL, open) {
		return nil
	}
	parent := path.Dir(cfg.Base())
	switch _, _, err := conn.Get(ctx, parent); {
	case err == nil, errors.Is(err, zk.ErrNoAuth): // only a znode that exists has an ACL
		return nil
	case !errors.Is(err, zk.ErrNoNode):
		return err
	}
	if err := conn.MakePath(ctx, parent, slices.Concat(cfg.ACL, zk.WorldACL(shared))); err != nil {
		return err
	}
	cfg.Logger.Warn("created the parent znodes with world:cr, so any client can create znodes in them; "+
		"restrict them with setAcl, or set zookeeper.acl before the first run", "node", path.Join(cfg.Chroot, parent))
	return nil
}

// held is the last known content of a znode. data is nil for a znode that serves only as a directory.
type held struct {
	data    []byte
	version int32
	mzxid   int64
}

// mark holds the contents of a znode that this run recognizes as its own. last is what the run last wrote, or read and
// accepted. tried is the data of a later write whose outcome is unknown.
type mark struct{ last, tried []byte }

func (m mark) is(data []byte) bool {
	return m.last != nil && bytes.Equal(m.last, data) || m.tried != nil && bytes.Equal(m.tried, data)
}

// errChanged means that a znode has changed since it was last read.
var errChanged = errors.New("a znode was changed by another client")

func isConflict(err error) bool {
	return errors.Is(err, zk.ErrBadVersion) || errors.Is(err, zk.ErrNoNode) || errors.Is(err, zk.ErrNodeExists) || errors.Is(err, zk.ErrNotEmpty)
}

func names[V any](nodes map[string]V) []string { return slices.Sorted(maps.Keys(nodes)) }

var pagePattern = regexp.MustCompile(`^sources/([^/]+)/[0-9]{4,}$`)

func isPage(name string) bool { return pagePattern.MatchString(name) }

func isDir(name string) bool { return name != recordName && !isPage(name) }

func sourceDir(source string) string { return sourcesName + "/" + source }

func pagePath(source string, page int) string { return sourceDir(source) + "/" + pageName(page) }

// full returns a znode's path including the chroot, for messages.
func (r *Record) full(name string) string { return r.cfg.Chroot + r.base + "/" + name }

// read returns the znodes of the record, keyed by their paths relative to the base. It ignores other znodes.
func (r *Record) read(ctx context.Context) (map[string]held, error) {
	there := map[string]held{}
	get := func(name string) error {
		data, stat, err := r.conn.Get(ctx, r.base+"/"+name)
		switch {
		case errors.Is(err, zk.ErrNoNode):
			return nil
		case err != nil:
			return err
		}
		if data == nil {
			data = []byte{}
		}
		there[name] = held{data: data, version: stat.Version, mzxid: stat.Mzxid}
		return nil
	}
	// Read the record first. A concurrent write can then make the positions newer than the record, but never older.
	if err := get(recordName); err != nil {
		return nil, err
	}
	children := func(name string) ([]string, error) {
		all, _, err := r.conn.Children(ctx, r.base+"/"+name)
		switch {
		case errors.Is(err, zk.ErrNoNode):
			return nil, nil
		case err != nil:
			return nil, err
		}
		there[name] = held{}
		slices.Sort(all)
		return all, nil
	}
	sources, err := children(sourcesName)
	if err != nil {
		return nil, err
	}
	for _, source := range sources {
		pages, err := children(sourceDir(source))
		if err != nil {
			return nil, err
		}
		for _, page := range pages {
			if name := sourceDir(source) + "/" + page; isPage(name) {
				if err := get(name); err != nil {
					return nil, err
				}
			}
		}
	}
	return there, nil
}

// position is a partition's position on a page, with the pipeline that wrote it.
type position struct {
	txstate.Carried
	pipeline string
}

// positions lists the positions on all readable pages, in batch.Partition order. A partition can be on two pages while
// it moves from one to the other. The position with the later txid then wins.
func positions(there map[string]held) []position {
	var epoch batch.Epoch
	if rec, err := parseRecord(there[recordName].data); err == nil {
		epoch = rec.Epoch
	}
	at := map[batch.Partition]position{}
	for name, node := range there { // order: the later txid wins, and what is left is sorted
		if !isPage(name) {
			continue
		}
		page, err := parsePage(node.data)
		if err != nil {
			continue
		}
		for _, p := range page.Positions {
			part := batch.Partition{Source: page.Source, Topic: p.Topic, Number: p.Partition}
			if was, ok := at[part]; ok && (was.Txid > p.Txid || was.Txid == p.Txid && was.Next > p.Next) {
				continue
			}
			at[part] = position{txstate.Carried{Partition: part, Next: p.Next, Txid: p.Txid, Epoch: epoch}, page.Pipeline}
		}
	}
	return sorting.Sorted(maps.Values(at), func(a, b position) int { return a.Compare(b.Partition) })
}

// carried lists the pipeline's own positions.
func (r *Record) carried(there map[string]held) []txstate.Carried {
	var all []txstate.Carried
	for _, p := range positions(there) {
		if p.pipeline == r.cfg.Pipeline {
			all = append(all, p.Carried)
		}
	}
	return all
}

// change is one operation of a write, with the state of its znode afterwards.
type change struct {
	op   any
	name string
	data []byte // what the node holds afterwards; nil if it is removed or only has children
	gone bool
	next int32 // the version afterwards
}

func (c *change) size() int { return len(c.data) + len(c.name) + opSize }

// opSize estimates the size of an operation with its ACL, but without its path and data.
const opSize = 512

// changes returns the operations that turn the existing znodes into the wanted ones. Pages are written from last to
// first, so that a partition which moves to a later page is always on some page. The record and the deletions come
// last. If over is true, surplus pages of other pipelines are deleted too.
func (r *Record) changes(there map[string]held, want *content, over bool) []change {
	var all []change
	create := func(name string, data []byte) {
		all = append(all, change{op: &zk.CreateRequest{Path: r.base + "/" + name, Data: data, Acl: r.cfg.ACL}, name: name, data: data})
	}
	set := func(name string, data []byte) {
		was, ok := there[name]
		switch {
		case !ok:
			create(name, data)
		case string(was.data) != string(data):
			all = append(all, change{
				op:   &zk.SetDataRequest{Path: r.base + "/" + name, Data: data, Version: was.version},
				name: name, data: data, next: was.version + 1,
			})
		}
	}
	made := map[string]bool{}
	dir := func(name string) {
		if _, ok := there[name]; !ok && !made[name] {
			made[name] = true
			create(name, nil)
		}
	}
	wanted := map[string]bool{}
	for _, p := range slices.Backward(want.pages) {
		dir(sourcesName)
		dir(sourceDir(p.source))
		name := pagePath(p.source, p.page)
		wanted[name] = true
		set(name, p.data)
	}
	text := want.record.encode()
	if was, ok := there[recordName]; !ok || !sameButWritten(was.data, text) {
		set(recordName, text)
	}
	for _, name := range names(there) {
		if !isPage(name) || wanted[name] {
			continue
		}
		page, err := parsePage(there[name].data)
		// In a run, copyCorruptNodes has already copied an unreadable page.
		if over || err != nil || page.Pipeline == r.cfg.Pipeline {
			all = append(all, change{op: &zk.DeleteRequest{Path: r.base + "/" + name, Version: there[name].version}, name: name, gone: true})
		}
	}
	return all
}

// apply writes changes, in as few requests as their size allows, and updates the maps there and mine.
func (r *Record) apply(ctx context.Context, there map[string]held, mine map[string]mark, all []change) error {
	if len(all) == 0 {
		return nil
	}
	if _, ok := there[recordName]; !ok {
		if err := makePath(ctx, r.conn, &r.cfg, r.base); err != nil {
			return err
		}
	}
	for len(all) > 0 {
		n, size := 0, 0
		for n < len(all) && (n == 0 || size+all[n].size() <= maxRequest) {
			size += all[n].size()
			n++
		}
		ops := r.guard()
		for _, c := range all[:n] {
			ops = append(ops, c.op)
			// Remember the data before sending it, so that it is recognized as ours even if the reply is lost.
			switch {
			case c.gone:
				delete(mine, c.name)
			case c.data != nil:
				mine[c.name] = mark{last: there[c.name].data, tried: c.data}
			}
		}
		if err := r.conn.Multi(ctx, ops...); err != nil {
			return markConflict(err)
		}
		for _, c := range all[:n] {
			if c.gone {
				delete(there, c.name)
				continue
			}
			there[c.name] = held{data: c.data, version: c.next}
			if c.data != nil {
				mine[c.name] = mark{last: c.data}
			}
		}
		all = all[n:]
	}
	return nil
}

// guard returns the checks with which each write request begins.
func (r *Record) guard() []any {
	if r.cfg.Guard == nil {
		return nil
	}
	return r.cfg.Guard()
}

// markConflict marks err with errChanged if it is a conflict with another write. It returns other errors unchanged.
func markConflict(err error) error {
	if isConflict(err) {
		return fmt.Errorf("%w: %w", errChanged, err)
	}
	return err
}

// copyCorruptNodes copies each unreadable znode before it is overwritten. REQUIRES: r.work is held.
func (r *Record) copyCorruptNodes(ctx context.Context) error {
	if len(r.corrupt) == 0 {
		return nil
	}
	for _, name := range names(r.corrupt) {
		node := r.corrupt[name]
		if len(node.data) == 0 {
			r.log.Warn("a znode is empty and cannot be read; rewriting it",
				"node", r.full(name), "code", string(batch.CodeRecordGarbled))
			continue
		}
		copyName := corruptCopyName(name, node.mzxid)
		data := node.data[:min(len(node.data), maxRequest)]
		keep := &zk.CreateRequest{Path: r.base + "/" + copyName, Data: data, Acl: r.cfg.ACL}
		err := r.conn.Multi(ctx, append(r.guard(), keep)...)
		if err != nil && !errors.Is(err, zk.ErrNodeExists) { // an earlier attempt may have made the copy
			return markConflict(err)
		}
		r.log.Warn("a znode cannot be read; keeping a copy and rewriting it",
			"node", r.full(name), "kept", r.full(copyName), "code", string(batch.CodeRecordGarbled))
	}
	r.corrupt = nil
	r.count(batch.CodeRecordGarbled)
	return nil
}

// trimmed joins a few names for a message.
func trimmed(all []string) string {
	const shown = 3
	if len(all) <= shown {
		return strings.Join(all, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(all[:shown], ", "), len(all)-shown)
}
