package zkstore

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/txstate"
)

const (
	lockDirName = "lock"
	epochName   = "epoch"

	// lockFormat is the version of the content of the lock and epoch znodes. Readers accept later ones, which only add
	// fields.
	lockFormat = 1

	// sequenceDigits is the number of digits that ZooKeeper appends to the name of a sequential znode.
	sequenceDigits = 10
	// cleanupLimit bounds the removal of a znode that no caller waits for.
	cleanupLimit = time.Second
	// claims is the number of times that Claim tries to write the epoch.
	claims = 3
)

// Session is a connection's current session. The zero value means that there is none yet.
type Session struct {
	ID      int64         // assigned by ZooKeeper and never reused; NoSession once it has expired
	Timeout time.Duration // as negotiated
	Up      bool          // there is a connection
}

// NoSession is the ID between the end of a session and the beginning of the next.
const NoSession int64 = -1

// LockConn has the additional connection methods that a lock needs.
type LockConn interface {
	Conn
	Create(ctx context.Context, path string, data []byte, flags int32, acl []zk.ACL) (string, error)
	Delete(ctx context.Context, path string, version int32) error
	ExistsW(ctx context.Context, path string) (bool, *zk.Stat, <-chan zk.Event, error)
	// Session does no I/O.
	Session() Session
}

// Lock elects the process that may run a pipeline, using ephemeral sequential znodes in <path>/<id>/lock. The process
// with the lowest number holds the lock, and each of the others watches its predecessor. The znode <path>/<id>/epoch
// holds the highest claimed epoch. A write to it is conditional on the claimer's znode still existing.
type Lock struct {
	cfg     Config
	conn    LockConn
	release func(ctx context.Context) error
	name    string
	dir     string // the parent of the queue's znodes, relative to the chroot
	epoch   string // the path of the znode that holds the epoch
	log     hclog.Logger
	now     func() time.Duration // the clock; sinceBoot, except in tests
	process string               // a random prefix of the names of our znodes

	mu       sync.Mutex
	holder   string
	queued   *queued // our znode in the queue, or nil
	attempts int     // the number of attempts to create that znode
	lease    *Lease
	watched  watched // the node before ours
}

// queued is this process's znode in the lock's queue.
type queued struct {
	name    string // below dir
	session int64  // the session that owns it
}

// watched is a znode that is watched for removal. Clients keep each requested watch until it fires, so a znode is
// watched only once.
type watched struct {
	name    string // below dir
	session int64  // the session in which the watch was set
	gone    <-chan zk.Event
}

var _ txstate.Lock = (*Lock)(nil)

// NewLock returns a lock that is held through conn. It does no I/O before Acquire. free, which may be nil, is called at
// the end to release the connection.
func NewLock(cfg Config, conn LockConn, free func(ctx context.Context) error) (*Lock, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	var id [8]byte
	_, _ = rand.Read(id[:]) // it never fails
	return &Lock{
		cfg: cfg, conn: conn, release: free,
		name:    "zookeeper lock " + cfg.Chroot + cfg.Base() + "/" + lockDirName,
		dir:     cfg.Base() + "/" + lockDirName,
		epoch:   cfg.Base() + "/" + epochName,
		log:     cfg.Logger.With("lock", cfg.Chroot+cfg.Base()+"/"+lockDirName),
		now:     sinceBoot,
		process: hex.EncodeToString(id[:]),
	}, nil
}

// Name implements txstate.Lock.
func (l *Lock) Name() string { return l.name }

// Holder implements txstate.Lock.
func (l *Lock) Holder() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.holder
}

// holderNode is the content of a lock's node.
type holderNode struct {
	Version int       `json:"tridentd"`
	Host    string    `json:"host"`
	PID     int       `json:"pid"`
	Since   time.Time `json:"since"` // when it took the lock or, while it waits, when it requested it
	Holds   bool      `json:"holds"`
}

func (h holderNode) String() string {
	what := "waits"
	if h.Holds {
		what = "holds it"
	}
	return fmt.Sprintf("process %d on %s, which %s since %s", h.PID, h.Host, what, h.Since.UTC().Format(time.RFC3339))
}

func self(now time.Time, holds bool) holderNode {
	host, err := os.Hostname()
	if err != nil {
		host = "a host without a name"
	}
	return holderNode{Version: lockFormat, Host: host, PID: os.Getpid(), Since: now.UTC().Truncate(time.Millisecond), Holds: holds}
}

func encodeNode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic("zkstore: plain fields don't encode: " + err.Error())
	}
	return b
}

// Acquire implements txstate.Lock. It returns connection failures, but keeps its position in the queue for the next
// call as long as the session lasts.
func (l *Lock) Acquire(ctx context.Context, wait bool) (txstate.Lease, error) {
	l.mu.Lock()
	leased := l.lease != nil
	l.mu.Unlock()
	if leased {
		panic("zkstore: Acquire while the lock is held")
	}
	if err := makePath(ctx, l.conn, &l.cfg, l.dir); err != nil {
		return nil, err
	}
	for {
		q, err := l.queue(ctx)
		switch {
		case err != nil:
			return nil, err
		case q == nil:
			continue
		}
		sent := l.now()
		first, before, err := l.place(ctx, q)
		switch {
		case err != nil:
			return nil, err
		case first == "":
			l.forget() // our znode is gone, so queue again with a new one
			continue
		case first == q.name:
			lease, err := l.take(ctx, q, sent)
			if lease == nil && err == nil {
				continue
			}
			return lease, err
		}
		holder, err := l.readHolder(ctx, first)
		switch {
		case err != nil:
			return nil, err
		case !wait:
			l.withdraw(ctx)
			return nil, l.held(holder)
		}
		if err := l.await(ctx, before); err != nil {
			if ctx.Err() != nil {
				l.withdraw(ctx)
			}
			return nil, err
		}
	}
}

func (l *Lock) held(holder string) error {
	e := phrase.NewError(batch.Permanent, batch.CodeLockHeld, "lock", fmt.Errorf("%s is held by %s", l.name, holder),
		phrase.Of("stop that process first, or start this one with %s: it takes over when the other ends", cmdline.Standby))
	e.Pipeline = l.cfg.Pipeline
	return e
}

// queue returns our znode in the lock's queue, and creates one if the current session has none. It returns nil, nil if
// the new znode has already disappeared.
func (l *Lock) queue(ctx context.Context) (*queued, error) {
	l.mu.Lock()
	q := l.queued
	l.mu.Unlock()
	if q != nil && q.session == l.conn.Session().ID {
		return q, nil
	}
	// Delete the znodes of earlier attempts. They would stay ahead of us in the queue for as long as our session lasts.
	mine, err := l.mine(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range mine {
		if err := l.conn.Delete(ctx, l.dir+"/"+name, -1); err != nil && !errors.Is(err, zk.ErrNoNode) {
			return nil, err
		}
	}
	l.mu.Lock()
	l.queued = nil
	l.attempts++
	prefix := fmt.Sprintf("%s-%d-", l.process, l.attempts)
	l.mu.Unlock()
	path, err := l.conn.Create(ctx, l.dir+"/"+prefix, encodeNode(self(l.cfg.Now(), false)), zk.FlagEphemeral|zk.FlagSequence, l.cfg.ACL)
	name := path[strings.LastIndexByte(path, '/')+1:]
	if err != nil {
		// The znode may exist although the reply was lost. Look for it by its prefix.
		all, lerr := l.mine(ctx)
		if lerr != nil {
			return nil, err
		}
		i := slices.IndexFunc(all, func(n string) bool { return strings.HasPrefix(n, prefix) })
		if i < 0 {
			return nil, err
		}
		name = all[i]
	}
	// Ask the server which session owns the znode, because the connection may have a new session by now.
	_, stat, err := l.conn.Get(ctx, l.dir+"/"+name)
	switch {
	case errors.Is(err, zk.ErrNoNode):
		return nil, nil //nolint:nilnil // its session has ended, or another client has deleted it
	case err != nil:
		return nil, err
	}
	warning, err := sameEnsemble(ctx, l.conn, l.dir+"/"+name)
	if err != nil {
		return nil, err // the end of the session, or the next attempt, removes the znode
	}
	if warning != "" {
		l.log.Warn(warning, "remedy", remedyUnchecked, "code", string(batch.CodeZKEnsemble))
	}
	q = &queued{name: name, session: stat.EphemeralOwner}
	l.mu.Lock()
	l.queued = q
	l.mu.Unlock()
	return q, nil
}

// remedyUnchecked is the remedy for the warning of sameEnsemble.
const remedyUnchecked = "run doctor when all servers answer; if they are slow, raise zookeeper.connect_timeout"

// sameEnsemble checks that all servers know a znode that this session has created, if the connection can do that. The
// warning names the servers that could not be checked.
func sameEnsemble(ctx context.Context, conn Conn, node string) (warning string, err error) {
	c, ok := conn.(interface {
		SameEnsemble(ctx context.Context, node string) (unchecked []string, err error)
	})
	if !ok {
		return "", nil
	}
	unchecked, err := c.SameEnsemble(ctx, node)
	if err != nil || len(unchecked) == 0 {
		return "", err
	}
	return "could not check that " + strings.Join(unchecked, ", ") + " and the other servers are of one ensemble", nil
}

// mine lists the nodes that this process has made.
func (l *Lock) mine(ctx context.Context) ([]string, error) {
	all, _, err := l.conn.Children(ctx, l.dir)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(all, func(name string) bool { return !strings.HasPrefix(name, l.process+"-") }), nil
}

// place returns the first node of the queue and the one before ours; first is empty if ours is gone.
func (l *Lock) place(ctx context.Context, q *queued) (first, before string, err error) {
	all, _, err := l.conn.Children(ctx, l.dir)
	if err != nil {
		return "", "", err
	}
	all = slices.DeleteFunc(all, func(name string) bool { return sequence(name) < 0 })
	slices.SortFunc(all, func(a, b string) int { return cmp.Or(cmp.Compare(sequence(a), sequence(b)), cmp.Compare(a, b)) })
	i := slices.Index(all, q.name)
	switch {
	case i < 0 || q.session != l.conn.Session().ID:
		return "", "", nil
	case i > 0:
		before = all[i-1]
	}
	return all[0], before, nil
}

// sequence returns the sequence number at the end of a znode's name, or -1 if there is none.
func sequence(name string) int64 {
	if len(name) <= sequenceDigits {
		return -1
	}
	n, err := strconv.ParseUint(name[len(name)-sequenceDigits:], 10, 63)
	if err != nil {
		return -1
	}
	return int64(n)
}

// readHolder reads the first znode of the queue, and returns a description of the lock's holder.
func (l *Lock) readHolder(ctx context.Context, first string) (string, error) {
	data, _, err := l.conn.Get(ctx, l.dir+"/"+first)
	if err != nil && !errors.Is(err, zk.ErrNoNode) {
		return "", err
	}
	holder := "an unknown process (znode " + first + ")"
	var h holderNode
	if err == nil && json.Unmarshal(data, &h) == nil && h.Version >= 1 {
		holder = h.String()
	}
	l.mu.Lock()
	changed := l.holder != holder
	l.holder = holder
	l.mu.Unlock()
	if changed {
		l.log.Info("another process has the lock", "holder", holder)
	}
	return holder, nil
}

// await returns when the node before ours has gone, or when it is time to look again.
func (l *Lock) await(ctx context.Context, before string) error {
	gone, err := l.watch(ctx, before)
	if err != nil || gone == nil {
		return err
	}
	// A watch may die with its session, and our own node may be removed by hand.
	t := time.NewTimer(max(l.conn.Session().Timeout, time.Second) / 2)
	defer t.Stop()
	select {
	case <-gone:
		l.unwatch()
	case <-t.C:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return nil
}

// watch returns a channel that receives when the znode before ours is removed or changed, or when the session ends. It
// returns nil if that znode is already gone.
func (l *Lock) watch(ctx context.Context, before string) (<-chan zk.Event, error) {
	session := l.conn.Session().ID // read before the request, so that a new session at worst causes a second watch
	l.mu.Lock()
	w := l.watched
	l.mu.Unlock()
	if w.gone != nil && w.name == before && w.session == session {
		return w.gone, nil
	}
	ok, _, gone, err := l.conn.ExistsW(ctx, l.dir+"/"+before)
	if err != nil || !ok {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.watched = watched{name: before, session: session, gone: gone}
	return gone, nil
}

func (l *Lock) unwatch() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.watched = watched{}
}

// take marks our znode as the holder's, and returns the lease. The write goes through the ensemble's leader, so it
// succeeds only if the znode and its session still exist. The lease counts from sent, the time at which the request to
// list the queue was sent. take returns nil, nil if we have lost our place in the queue.
func (l *Lock) take(ctx context.Context, q *queued, sent time.Duration) (txstate.Lease, error) {
	node := l.dir + "/" + q.name
	text := encodeNode(self(l.cfg.Now(), true))
	err := l.conn.Multi(ctx, &zk.SetDataRequest{Path: node, Data: text, Version: -1})
	if errors.Is(err, zk.ErrNoNode) {
		l.forget()
		return nil, nil //nolint:nilnil // see above
	}
	if err != nil {
		return nil, err
	}
	_, stat, err := l.conn.Get(ctx, node)
	switch {
	case errors.Is(err, zk.ErrNoNode):
		l.forget()
		return nil, nil //nolint:nilnil // see above
	case err != nil:
		return nil, err
	}
	epoch, _, err := l.readEpoch(ctx)
	if err != nil {
		return nil, err
	}
	s := l.conn.Session()
	if s.ID != q.session {
		l.forget()
		return nil, nil //nolint:nilnil // see above
	}
	lease := newLease(l, node, stat.Version, s, epoch, sent)
	l.mu.Lock()
	l.lease, l.holder = lease, ""
	l.mu.Unlock()
	l.log.Info("the lock is held", "node", q.name, "session_timeout", s.Timeout, "epoch", uint64(epoch))
	return lease, nil
}

func (l *Lock) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queued = nil
}

// withdraw tries to delete our znode within cleanupLimit. If that fails, the end of the session or the next Acquire
// removes it.
func (l *Lock) withdraw(ctx context.Context) {
	l.mu.Lock()
	q := l.queued
	l.queued = nil
	l.mu.Unlock()
	if q == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupLimit)
	defer cancel()
	if err := l.conn.Delete(ctx, l.dir+"/"+q.name, -1); err != nil && !errors.Is(err, zk.ErrNoNode) {
		l.log.Debug("could not leave the lock queue; the znode is removed when the session ends", "node", q.name, "error", err)
	}
}

// Close implements txstate.Lock.
func (l *Lock) Close(ctx context.Context) error {
	l.mu.Lock()
	lease := l.lease
	l.mu.Unlock()
	var err error
	if lease != nil {
		err = lease.Release(ctx)
	} else {
		l.withdraw(ctx)
	}
	if l.release != nil {
		err = errors.Join(err, l.release(ctx))
	}
	return err
}

// epochNode is the content of the node that holds the epoch.
type epochNode struct {
	Version  int         `json:"tridentd"`
	Pipeline string      `json:"pipeline"`
	Epoch    batch.Epoch `json:"epoch"`
	Host     string      `json:"host"`
	PID      int         `json:"pid"`
	Claimed  time.Time   `json:"claimed"`
}

// readEpoch returns the highest epoch that was claimed, and the node's version, -1 if there is none.
func (l *Lock) readEpoch(ctx context.Context) (batch.Epoch, int32, error) {
	data, stat, err := l.conn.Get(ctx, l.epoch)
	switch {
	case errors.Is(err, zk.ErrNoNode):
		return 0, -1, nil
	case err != nil:
		return 0, 0, err
	}
	var n epochNode
	if err := json.Unmarshal(data, &n); err != nil || n.Version < 1 || n.Epoch < 1 {
		e := batch.NewError(batch.Permanent, batch.CodeRecordGarbled, "lock", fmt.Errorf("the node %s can't be read: %w", l.cfg.Chroot+l.epoch, describeUnreadable(data, cmp.Or(err, errNoEpoch))),
			"stop all processes of this pipeline, then run in zkCli: delete "+l.cfg.Chroot+l.epoch)
		e.Pipeline = l.cfg.Pipeline
		return 0, 0, e
	}
	if n.Pipeline != l.cfg.Pipeline {
		return 0, 0, foreign(l.cfg.Chroot+l.epoch, l.cfg.Pipeline, "it holds the epoch of pipeline "+n.Pipeline,
			remedyShared(l.cfg.Chroot+l.cfg.Base()))
	}
	return n.Epoch, stat.Version, nil
}

var errNoEpoch = errors.New("it holds no epoch")
