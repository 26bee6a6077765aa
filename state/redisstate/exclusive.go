package redisstate

import (
	"context"
	"crypto/rand"

	"github.com/tridentd/tridentd/internal/client/redisdb"
	"github.com/tridentd/tridentd/internal/client/sinkport"
)

// exclusive is the sinkport.Exclusive of a table.
type exclusive struct{ t *table }

func (e exclusive) written() *table { return e.t }

// Destination implements sinkport.Exclusive.
func (e exclusive) Destination() string {
	return "the hash " + e.t.key + " in Redis at " + e.t.db.Place
}

// SharesDestination implements sinkport.Exclusive. If only the addresses differ, it writes a temporary key at one and
// looks for it at the other, which also works through proxies.
func (e exclusive) SharesDestination(ctx context.Context, other sinkport.Exclusive) (bool, error) {
	inRedis, ok := other.(interface{ written() *table })
	if !ok || inRedis.written().key != e.t.key {
		return false, nil
	}
	if e.Destination() == other.Destination() {
		return true, nil
	}
	const op = "comparing two addresses"
	probe := e.t.prefix + "probe." + rand.Text()
	if _, err := e.t.do(ctx, redisdb.Command{"HSET", probe, "seen", "1"}, redisdb.Command{"EXPIRE", probe, stagingTTL}); err != nil {
		return false, e.t.failure(op, err)
	}
	replies, err := inRedis.written().do(ctx, redisdb.Command{"HLEN", probe})
	if err != nil {
		return false, inRedis.written().failure(op, err)
	}
	isShared := replies[0] == int64(1)
	_, err = e.t.do(ctx, redisdb.Command{"UNLINK", probe})
	return isShared, e.t.failure(op, err)
}
