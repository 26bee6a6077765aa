package zkconn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-zookeeper/zk"

	"github.com/tridentd/tridentd/batch"
)

// checkPath returns an error unless p is a valid znode path, such as "/" or "/a/b".
func checkPath(p string) error {
	switch {
	case p == "/":
		return nil
	case !strings.HasPrefix(p, "/"):
		return fmt.Errorf("%q doesn't begin with a slash", p)
	case strings.HasSuffix(p, "/"):
		return fmt.Errorf("%q ends with a slash", p)
	}
	for part := range strings.SplitSeq(p[1:], "/") {
		if part == "" || part == "." || part == ".." {
			return fmt.Errorf("%q has a part %q", p, part)
		}
		for _, r := range part {
			if r < 0x20 || r >= 0x7f && r < 0xa0 || r >= 0xd800 && r < 0xf900 || r >= 0xfff0 {
				return fmt.Errorf("%q has a character that ZooKeeper doesn't allow", p)
			}
		}
	}
	return nil
}

func parent(p string) string {
	if i := strings.LastIndexByte(p, '/'); i > 0 {
		return p[:i]
	}
	return "/"
}

// node is a node's data or children, with its metadata.
type node struct {
	data     []byte
	children []string
	acl      []zk.ACL
	there    bool
	stat     *zk.Stat
	events   <-chan zk.Event
}

// A missing znode is reported as zk.ErrNoNode. If the chroot is missing too, that error is wrapped in CodeZKNoChroot.

// Get returns a node's data.
func (c *Conn) Get(ctx context.Context, path string) ([]byte, *zk.Stat, error) {
	n, err := c.read(ctx, "get", path, func(z *zk.Conn, full string) (n node, err error) {
		n.data, n.stat, err = z.Get(full)
		return n, err
	})
	return n.data, n.stat, err
}

// GetW is Get with a watch. The channel receives one event when the znode changes or the session ends, and is then
// closed. The event's path includes the chroot.
func (c *Conn) GetW(ctx context.Context, path string) ([]byte, *zk.Stat, <-chan zk.Event, error) {
	n, err := c.read(ctx, "get", path, func(z *zk.Conn, full string) (n node, err error) {
		n.data, n.stat, n.events, err = z.GetW(full)
		return n, err
	})
	return n.data, n.stat, n.events, err
}

// Exists reports whether a node is there.
func (c *Conn) Exists(ctx context.Context, path string) (bool, *zk.Stat, error) {
	n, err := c.read(ctx, "exists", path, func(z *zk.Conn, full string) (n node, err error) {
		n.there, n.stat, err = z.Exists(full)
		return n, err
	})
	return n.there, n.stat, err
}

// ExistsW is like Exists, and also sets a watch as GetW does.
func (c *Conn) ExistsW(ctx context.Context, path string) (bool, *zk.Stat, <-chan zk.Event, error) {
	n, err := c.read(ctx, "exists", path, func(z *zk.Conn, full string) (n node, err error) {
		n.there, n.stat, n.events, err = z.ExistsW(full)
		return n, err
	})
	return n.there, n.stat, n.events, err
}

// Children returns the names of a node's children, in no order.
func (c *Conn) Children(ctx context.Context, path string) ([]string, *zk.Stat, error) {
	n, err := c.read(ctx, "children", path, func(z *zk.Conn, full string) (n node, err error) {
		n.children, n.stat, err = z.Children(full)
		return n, err
	})
	return n.children, n.stat, err
}

// ACL returns a node's access list.
func (c *Conn) ACL(ctx context.Context, path string) ([]zk.ACL, *zk.Stat, error) {
	n, err := c.read(ctx, "acl", path, func(z *zk.Conn, full string) (n node, err error) {
		n.acl, n.stat, err = z.GetACL(full)
		return n, err
	})
	return n.acl, n.stat, err
}

func (c *Conn) read(ctx context.Context, name, path string, get func(z *zk.Conn, full string) (node, error)) (node, error) {
	full := c.full(path)
	op := call{name: name, path: full, right: "read on " + full, size: len(full)}
	n, err := do(ctx, c, op, func(z *zk.Conn) (node, error) { return get(z, full) })
	if err != nil {
		return node{}, c.chrootMissing(ctx, err)
	}
	return n, nil
}

// Create creates a znode and returns its path, which ZooKeeper completes for a sequential one.
func (c *Conn) Create(ctx context.Context, path string, data []byte, flags int32, acl []zk.ACL) (string, error) {
	full := c.full(path)
	op := call{name: "create", path: full, right: "create on " + parent(full), write: true, size: requestSize(full, data, acl)}
	made, err := do(ctx, c, op, func(z *zk.Conn) (string, error) { return z.Create(full, data, flags, acl) })
	return strings.TrimPrefix(made, c.cfg.Chroot), c.chrootMissing(ctx, err)
}

// MakePath creates a znode without data and its missing ancestors, including the chroot.
func (c *Conn) MakePath(ctx context.Context, path string, acl []zk.ACL) error {
	if c.cfg.Chroot != "" {
		err := c.makePath(ctx, c.cfg.Chroot, acl)
		if errors.Is(err, zk.ErrNoAuth) {
			return newError(batch.Transient, batch.CodeZKNoChroot,
				fmt.Errorf("the chroot %s does not exist and cannot be created: %w", c.cfg.Chroot, cause(err)))
		}
		if err != nil {
			return err
		}
	}
	return c.makePath(ctx, c.full(path), acl)
}

// makePath checks what exists first, because creating an existing znode can fail for lack of permission.
func (c *Conn) makePath(ctx context.Context, full string, acl []zk.ACL) error {
	var missing []string
	for p := full; p != "/"; p = parent(p) {
		there, err := do(ctx, c, call{name: "exists", path: p, right: "read on " + p}, func(z *zk.Conn) (bool, error) {
			there, _, err := z.Exists(p)
			return there, err
		})
		if there || errors.Is(err, zk.ErrNoAuth) { // only a znode that exists has an ACL
			break
		}
		if err != nil {
			return err
		}
		missing = append(missing, p)
	}
	for _, p := range slices.Backward(missing) {
		op := call{name: "create", path: p, right: "create on " + parent(p), write: true, size: requestSize(p, nil, acl)}
		_, err := do(ctx, c, op, func(z *zk.Conn) (string, error) { return z.Create(p, nil, 0, acl) })
		if err != nil && !errors.Is(err, zk.ErrNodeExists) {
			return err
		}
	}
	return nil
}

// Set writes a node's data if it has this version; -1 for any.
func (c *Conn) Set(ctx context.Context, path string, data []byte, version int32) (*zk.Stat, error) {
	full := c.full(path)
	op := call{name: "set", path: full, right: "write on " + full, write: true, size: requestSize(full, data, nil)}
	stat, err := do(ctx, c, op, func(z *zk.Conn) (*zk.Stat, error) { return z.Set(full, data, version) })
	if err != nil {
		return nil, c.chrootMissing(ctx, err)
	}
	return stat, nil
}

// Delete removes a node if it has this version; -1 for any.
func (c *Conn) Delete(ctx context.Context, path string, version int32) error {
	full := c.full(path)
	op := call{name: "delete", path: full, right: "delete on " + parent(full), write: true, size: requestSize(full, nil, nil)}
	_, err := do(ctx, c, op, func(z *zk.Conn) (struct{}, error) { return struct{}{}, z.Delete(full, version) })
	if err != nil {
		return c.chrootMissing(ctx, err)
	}
	return nil
}

// Multi applies all operations or none. They are *zk.CreateRequest, *zk.SetDataRequest, *zk.DeleteRequest or
// *zk.CheckVersionRequest, and are not modified. The error names the first one that fails.
func (c *Conn) Multi(ctx context.Context, ops ...any) error {
	const head = 9 // the size of each operation's header
	whole := make([]any, len(ops))
	paths, rights := make([]string, len(ops)), make([]string, len(ops))
	op := call{name: "multi", write: true, size: head}
	for i, o := range ops {
		switch o := o.(type) {
		case *zk.CreateRequest:
			r := *o
			r.Path = c.full(o.Path)
			whole[i] = &r
			paths[i] = r.Path
			rights[i] = "create on " + parent(r.Path)
			op.size += head + requestSize(r.Path, r.Data, r.Acl)
		case *zk.SetDataRequest:
			r := *o
			r.Path = c.full(o.Path)
			whole[i] = &r
			paths[i] = r.Path
			rights[i] = "write on " + r.Path
			op.size += head + requestSize(r.Path, r.Data, nil)
		case *zk.DeleteRequest:
			r := *o
			r.Path = c.full(o.Path)
			whole[i] = &r
			paths[i] = r.Path
			rights[i] = "delete on " + parent(r.Path)
			op.size += head + requestSize(r.Path, nil, nil)
		case *zk.CheckVersionRequest:
			r := *o
			r.Path = c.full(o.Path)
			whole[i] = &r
			paths[i] = r.Path
			rights[i] = "read on " + r.Path
			op.size += head + requestSize(r.Path, nil, nil)
		default:
			panic(fmt.Sprintf("zkconn: %T in a Multi", o))
		}
	}
	if len(ops) == 0 {
		return nil
	}
	op.path, op.right = paths[0], rights[0]
	if len(ops) > 1 {
		op.right = "for one of the operations"
	}
	_, err := do(ctx, c, op, func(z *zk.Conn) (struct{}, error) {
		answers, err := z.Multi(whole...)
		// In a failed Multi, the first operation with an error is the cause.
		for i, a := range answers {
			if err != nil && a.Error != nil && i < len(ops) {
				return struct{}{}, &culprit{paths[i], rights[i], err}
			}
		}
		return struct{}{}, err
	})
	return c.chrootMissing(ctx, err)
}

// culprit is the operation that made a Multi fail.
type culprit struct {
	path, right string
	err         error
}

func (e *culprit) Error() string { return e.path + ": " + e.err.Error() }

func (e *culprit) Unwrap() error { return e.err }

// requestSize returns an upper bound of a request's size on the wire.
func requestSize(path string, data []byte, acl []zk.ACL) int {
	const head = 32
	n := head + len(path) + len(data)
	for _, a := range acl {
		n += 12 + len(a.Scheme) + len(a.ID)
	}
	return n
}

// chrootMissing adds CodeZKNoChroot to a zk.ErrNoNode if the chroot itself is missing. It returns other errors, and
// nil, unchanged.
func (c *Conn) chrootMissing(ctx context.Context, err error) error {
	if c.cfg.Chroot == "" || !errors.Is(err, zk.ErrNoNode) {
		return err
	}
	there, asked := do(ctx, c, call{name: "exists", path: c.cfg.Chroot}, func(z *zk.Conn) (bool, error) {
		there, _, err := z.Exists(c.cfg.Chroot)
		return there, err
	})
	if asked != nil || there {
		return err
	}
	return newError(batch.Transient, batch.CodeZKNoChroot, fmt.Errorf("the chroot %s does not exist: %w", c.cfg.Chroot, err))
}

// cause returns the cause of a *batch.Error, which omits the remedy. It returns any other error unchanged.
func cause(err error) error {
	if e, ok := errors.AsType[*batch.Error](err); ok && e.Err != nil {
		return e.Err
	}
	return err
}
