package testenv

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
)

// ZooKeeperServer is a ZooKeeper ensemble. It has one node, unless the option Nodes requests more. Its sessions last at
// least one second, all four-letter words are allowed, and ACLs are enforced.
type ZooKeeperServer struct {
	// Addr is host:port of each node, comma-separated.
	Addr string

	dir string // empty for the shared server, which a test must not stop
}

// SuperUser is a digest identity that bypasses all ACLs on the servers that scripts/servers starts.
const SuperUser = "super:super"

// Nodes asks for a ZooKeeper ensemble of n nodes: 1 or 3.
func Nodes(n int) Option {
	return func(args *[]string) { *args = append(*args, "--nodes", fmt.Sprint(n)) }
}

// ZooKeeper returns the server that the tests of this run share. If there is none, it starts one for this test. Use
// Chroot to keep the test's data apart from that of other tests.
func ZooKeeper(tb testing.TB) *ZooKeeperServer {
	tb.Helper()
	if addr := os.Getenv(ZooKeeperVar); addr != "" {
		return &ZooKeeperServer{Addr: addr}
	}
	return OwnZooKeeper(tb)
}

// OwnZooKeeper starts an ensemble for this test alone.
func OwnZooKeeper(tb testing.TB, opts ...Option) *ZooKeeperServer {
	tb.Helper()
	dir, err := os.MkdirTemp("", "tridentd-zookeeper-") //nolint:usetesting // scripts/test knows what to end by this name
	if err != nil {
		tb.Fatalf("testenv: no directory for ZooKeeper: %v", err)
	}
	z := &ZooKeeperServer{dir: dir}
	tb.Cleanup(func() {
		// The test's own context has ended by now.
		if out, err := z.script(context.Background(), startTimeout, "kill"); err != nil {
			tb.Errorf("testenv: ending ZooKeeper: %v\n%s", err, out)
		}
		if out, err := z.script(context.Background(), startTimeout, "clean"); err != nil {
			tb.Errorf("testenv: removing ZooKeeper: %v\n%s", err, out)
		}
		os.RemoveAll(dir) //nolint:errcheck // what a failed start left; the script has removed the rest
	})
	args := []string{"--port", "auto"}
	for _, o := range opts {
		o(&args)
	}
	if out, err := z.script(tb.Context(), startTimeout, "start", args...); err != nil {
		tb.Fatalf("testenv: this test needs a real ZooKeeper, which didn't start: %v\n%s", err, out)
	}
	out, err := z.script(tb.Context(), callTimeout, "address")
	if err != nil {
		tb.Fatalf("testenv: address of ZooKeeper: %v\n%s", err, out)
	}
	z.Addr = strings.TrimSpace(out)
	return z
}

// Servers lists the addresses, node 1 first.
func (z *ZooKeeperServer) Servers() []string { return strings.Split(z.Addr, ",") }

// Start starts the nodes that are not running, and waits until they serve. If nodes is not empty, it starts only those
// nodes, which are numbered from 1. Together with the running nodes they must form a quorum.
func (z *ZooKeeperServer) Start(tb testing.TB, nodes ...int) {
	tb.Helper()
	z.control(tb, "start", nodes)
}

// Stop shuts nodes down gracefully, and keeps their data.
func (z *ZooKeeperServer) Stop(tb testing.TB, nodes ...int) {
	tb.Helper()
	z.control(tb, "stop", nodes)
}

// Kill ends nodes by SIGKILL: a crash.
func (z *ZooKeeperServer) Kill(tb testing.TB, nodes ...int) {
	tb.Helper()
	z.control(tb, "kill", nodes)
}

// Wipe kills all nodes and deletes their data. Start then brings up an empty ensemble at the same addresses.
func (z *ZooKeeperServer) Wipe(tb testing.TB) {
	tb.Helper()
	z.control(tb, "wipe", nil)
}

// Reconfigure restarts all nodes with these settings in place of the earlier ones. Their data stay.
func (z *ZooKeeperServer) Reconfigure(tb testing.TB, opts ...Option) {
	tb.Helper()
	z.Kill(tb)
	var args []string
	for _, o := range opts {
		o(&args)
	}
	if out, err := z.script(tb.Context(), startTimeout, "start", args...); err != nil {
		tb.Fatalf("testenv: restarting ZooKeeper: %v\n%s", err, out)
	}
}

// SetQuota sets a hard limit on the bytes below a top-level znode, as the command setquota -B does. The server needs
// the setting enforceQuota.
func (z *ZooKeeperServer) SetQuota(tb testing.TB, path string, bytes int) {
	tb.Helper()
	c, dir := z.Conn(tb), "/zookeeper/quota"+path
	limits := fmt.Appendf(nil, "count=-1,bytes=-1=;byteHardLimit=%d;countHardLimit=-1", bytes)
	_, err := c.Set(dir+"/zookeeper_limits", limits, -1)
	if errors.Is(err, zk.ErrNoNode) {
		acl := zk.WorldACL(zk.PermAll)
		_, err = c.Multi(&zk.CreateRequest{Path: dir, Acl: acl},
			&zk.CreateRequest{Path: dir + "/zookeeper_limits", Data: limits, Acl: acl},
			&zk.CreateRequest{Path: dir + "/zookeeper_stats", Data: []byte("count=0,bytes=0"), Acl: acl})
	}
	if err != nil {
		tb.Fatalf("testenv: setting a quota on %s: %v", path, err)
	}
}

// Pause stops nodes with SIGSTOP: connections stay open, new ones are taken by the kernel, and nothing answers.
func (z *ZooKeeperServer) Pause(tb testing.TB, nodes ...int) {
	tb.Helper()
	z.control(tb, "pause", nodes)
}

// Resume resumes paused nodes.
func (z *ZooKeeperServer) Resume(tb testing.TB, nodes ...int) {
	tb.Helper()
	z.control(tb, "resume", nodes)
}

// Word sends a four-letter word to a node, counted from 1, and returns the answer.
func (z *ZooKeeperServer) Word(tb testing.TB, node int, word string) string {
	tb.Helper()
	answer, err := fourLetters(tb.Context(), z.Servers()[node-1], word)
	if err != nil {
		tb.Fatalf("testenv: asking ZooKeeper's node %d for %s: %v", node, word, err)
	}
	return answer
}

// Mode returns what a node is: standalone, leader or follower; empty while it doesn't serve.
func (z *ZooKeeperServer) Mode(tb testing.TB, node int) string {
	tb.Helper()
	answer, err := fourLetters(tb.Context(), z.Servers()[node-1], "srvr")
	if err != nil {
		return ""
	}
	for line := range strings.Lines(answer) {
		if mode, ok := strings.CutPrefix(line, "Mode: "); ok {
			return strings.TrimSpace(mode)
		}
	}
	return ""
}

// Leader returns the node that leads, counted from 1. There must be one.
func (z *ZooKeeperServer) Leader(tb testing.TB) int {
	tb.Helper()
	for i := range z.Servers() {
		if z.Mode(tb, i+1) == "leader" {
			return i + 1
		}
	}
	tb.Fatal("testenv: ZooKeeper has no leader")
	return 0
}

// Cli runs one command of ZooKeeper's own client ("get", "/a") and returns what it printed.
func (z *ZooKeeperServer) Cli(tb testing.TB, args ...string) string {
	tb.Helper()
	at := []string{"--dir", z.dir}
	if z.dir == "" {
		_, port, ok := strings.Cut(z.Servers()[0], ":")
		if !ok {
			tb.Fatalf("testenv: %s=%q is not host:port", ZooKeeperVar, z.Addr)
		}
		at = []string{"--port", port}
	}
	out, err := run(tb.Context(), startTimeout, zooKeeperScript, append(append(append([]string{"cli"}, at...), "--"), args...)...)
	if err != nil {
		tb.Fatalf("testenv: zkCli %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

// Chroot creates a top-level znode with a unique name that begins with prefix, and returns its path. The znode and its
// descendants are deleted when the test ends.
func (z *ZooKeeperServer) Chroot(tb testing.TB, prefix string) string {
	tb.Helper()
	path := "/" + Unique(prefix)
	if _, err := z.Conn(tb).Create(path, nil, 0, zk.WorldACL(zk.PermAll)); err != nil {
		tb.Fatalf("testenv: making %s: %v", path, err)
	}
	if z.dir != "" {
		return path // the znode is deleted with the test's own server
	}
	tb.Cleanup(func() {
		c, err := z.dial(callTimeout)
		if err != nil {
			tb.Errorf("testenv: removing %s: %v", path, err)
			return
		}
		defer c.Close()
		if err := removeAll(c, path); err != nil {
			tb.Errorf("testenv: removing %s: %v", path, err)
		}
	})
	return path
}

// Conn returns a plain client with the super user's rights, for a test to look at nodes and to change them by hand. It is
// closed with the test. Its calls have no time limit: use it while the servers serve.
func (z *ZooKeeperServer) Conn(tb testing.TB) *zk.Conn {
	tb.Helper()
	c, err := z.dial(callTimeout)
	if err != nil {
		tb.Fatalf("testenv: %v", err)
	}
	tb.Cleanup(c.Close)
	return c
}

// dial returns a client that has a session.
func (z *ZooKeeperServer) dial(limit time.Duration) (*zk.Conn, error) {
	const session = 10 * time.Second
	c, events, err := zk.Connect(z.Servers(), session, zk.WithLogger(quiet{}), zk.WithLogInfo(false))
	if err != nil {
		return nil, fmt.Errorf("connecting to ZooKeeper at %s: %w", z.Addr, err)
	}
	timeout := time.After(limit)
	for c.State() != zk.StateHasSession {
		select {
		case <-events:
		case <-timeout:
			c.Close()
			return nil, fmt.Errorf("no session with ZooKeeper at %s within %v", z.Addr, limit)
		}
	}
	if err := c.AddAuth("digest", []byte(SuperUser)); err != nil {
		c.Close()
		return nil, fmt.Errorf("authenticating as super user to ZooKeeper at %s: %w", z.Addr, err)
	}
	return c, nil
}

func removeAll(c *zk.Conn, path string) error {
	children, _, err := c.Children(path)
	if err != nil && !errors.Is(err, zk.ErrNoNode) {
		return err
	}
	for _, child := range children {
		if err := removeAll(c, path+"/"+child); err != nil {
			return err
		}
	}
	if err := c.Delete(path, -1); err != nil && !errors.Is(err, zk.ErrNoNode) {
		return err
	}
	return nil
}

func (z *ZooKeeperServer) control(tb testing.TB, command string, nodes []int) {
	tb.Helper()
	if z.dir == "" {
		tb.Fatalf("testenv: %s on the shared ZooKeeper would break other tests; use OwnZooKeeper", command)
	}
	control(tb, zooKeeperScript, z.dir, command, nodes)
}

func (z *ZooKeeperServer) script(ctx context.Context, limit time.Duration, command string, args ...string) (string, error) {
	return run(ctx, limit, zooKeeperScript, append([]string{command, "--dir", z.dir}, args...)...)
}

// quiet drops what the client logs.
type quiet struct{}

func (quiet) Printf(string, ...any) {}
