//go:build realredis

package yaml

import (
	"fmt"
	"maps"
	"testing"

	"github.com/tridentd/tridentd/internal/client/redisdb"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestRedisSinkFollowsChanges(t *testing.T) {
	url := "redis://" + testenv.Redis(t).Addr
	db, err := redisdb.Open(url, "")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	dir, hash := t.TempDir(), testenv.Unique("users")
	want := writeUsers(t, dir)
	want["other"] = "stays"
	if _, err := db.Do(t.Context(), redisdb.Command{"HSET", hash, "other", "stays"}); err != nil {
		t.Fatal(err)
	}
	runUsers(t, dir, fmt.Sprintf("changes: upsert, redis: {url: %q, hash: %s, columns: [name, id], key: name}", url, hash))
	replies, err := db.Do(t.Context(), redisdb.Command{"HGETALL", hash})
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for all := replies[0].([]redisdb.Reply); len(all) > 0; all = all[2:] {
		got[all[0].(string)] = all[1].(string)
	}
	if !maps.Equal(got, want) {
		t.Errorf("the hash holds %v, want %v", got, want)
	}
}
