//go:build realredis

package redisdb

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func open(t *testing.T, url, passwordFile string) *DB {
	t.Helper()
	db, err := Open(url, passwordFile)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(db.Close)
	return db
}

func do(t *testing.T, db *DB, command ...string) Reply {
	t.Helper()
	replies, err := db.Do(t.Context(), command)
	if err != nil {
		t.Fatalf("%s: %v", command[0], err)
	}
	return replies[0]
}

// TestCluster asks the node of a cluster that has no slot.
func TestCluster(t *testing.T) {
	var nodes [2]*DB
	var addr, bus string
	for i := range nodes {
		l := testenv.Listen(t)
		_, bus, _ = net.SplitHostPort(l.Addr().String())
		l.Close()
		addr = testenv.OwnRedis(t, testenv.Set("cluster-enabled", "yes"), testenv.Set("cluster-port", bus)).Addr
		nodes[i] = open(t, "redis://"+addr, "")
	}
	host, port, _ := net.SplitHostPort(addr)
	do(t, nodes[1], "CLUSTER", "ADDSLOTSRANGE", "0", "16383")
	do(t, nodes[0], "CLUSTER", "MEET", host, port, bus)
	for _, node := range nodes {
		for deadline := time.Now().Add(time.Minute); !strings.Contains(do(t, node, "CLUSTER", "INFO").(string), "cluster_state:ok"); time.Sleep(50 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("the nodes form no cluster")
			}
		}
	}
	replies, err := nodes[0].Do(t.Context(), Command{"RPUSH", "{rows}:aside", "a", "b"},
		Command{"EVAL", "return redis.call('INCRBY', KEYS[1], redis.call('LLEN', KEYS[2]))", "2", "rows", "{rows}:aside"})
	if err != nil || replies[1] != int64(2) {
		t.Fatalf("%v, %v", replies, err)
	}
	if got := do(t, nodes[1], "GET", "rows"); got != "2" {
		t.Errorf("the node with the slot has %v", got)
	}
}

func TestPasswordFile(t *testing.T) {
	addr, user := testenv.Redis(t).Addr, testenv.Unique("user")
	do(t, open(t, "redis://"+addr, ""), "ACL", "SETUSER", user, "on", ">hidden-new", "+@all")
	file := filepath.Join(t.TempDir(), "password")
	db := open(t, "redis://"+user+"@"+addr, file)
	for _, step := range []struct {
		code batch.Code
		next string
	}{{batch.CodeConfiguration, "hidden-old\n"}, {batch.CodeUnauthorized, "hidden-new\n"}} {
		_, err := db.Do(t.Context(), Command{"PING"})
		if err == nil {
			t.Fatalf("no error, want %s", step.code)
		}
		if e := db.Failure("ping", err); e.Code != step.code || strings.Contains(e.Error(), "hidden") {
			t.Errorf("%s: %v, want %s", e.Code, e, step.code)
		}
		if err := os.WriteFile(file, []byte(step.next), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got := do(t, db, "ACL", "WHOAMI"); got != user {
		t.Errorf("connected as %v", got)
	}
}
