//go:build realredis

package remedies

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/redisdb"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestRemedyForSinkBehindInAnEmptiedHash(t *testing.T) {
	t.Parallel()
	url := "redis://" + testenv.Redis(t).Addr
	hash := testenv.Unique("totals")
	p := counting(t, fromFile,
		"CREATE TABLE cached WITH (connector = 'redis', url = '"+url+"', hash = '"+hash+"') AS SELECT * FROM totals;")
	p.write("in.jsonl", events("aab"))
	p.run().succeeds()
	db, err := redisdb.Open(url, "")
	p.check(err)
	defer db.Close()
	_, err = db.Do(t.Context(), redisdb.Command{"DEL", hash})
	p.check(err)

	p.command("doctor").prints("sinks reset")
	p.subcommand("sinks reset", "--yes").succeeds()
	p.write("in.jsonl", events("aabc"))
	p.run().succeeds()
	replies, err := db.Do(t.Context(), redisdb.Command{"HMGET", hash, "a", "b", "c"})
	p.check(err)
	if got := fmt.Sprintf("%s", replies[0]); got != "[2 1 1]" {
		t.Errorf("the hash has the totals %s", got)
	}
}

func TestTwoAddressesOfOneHashAreRefused(t *testing.T) {
	t.Parallel()
	addr := testenv.Redis(t).Addr
	alias := strings.Replace(addr, ":", ":0", 1)
	hash := testenv.Unique("totals")
	const sink = "CREATE TABLE %s WITH (connector = 'redis', url = 'redis://%s', hash = '%s') AS SELECT * FROM totals;"
	p := counting(t, fromFile, fmt.Sprintf(sink+sink, "one", addr, hash, "two", alias, hash))
	p.write("in.jsonl", events("a"))
	p.run().fails(batch.CodeConfiguration).says("sink one also writes to the hash")
	p.edit(alias, addr+"/1")
	p.continuesWith("a,1")
}
