package redisstate

import (
	"context"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/client/redisdb"
	"github.com/tridentd/tridentd/sink"
)

// Each slot of a cluster has its own progress hash. The row count, which is used to detect lost rows, is shared: all
// slots keep it in the progress hash of the sink as a whole.

// slotClaimScript is the variant of claimScript for a slot. KEYS[3] is the progress hash with the row count. The script
// returns an empty list if the number of rows differs from that count.
const slotClaimScript = `
if redis.call('HLEN', KEYS[1]) ~= tonumber(redis.call('HGET', KEYS[3], 'rows') or '0') then return {} end
local held = redis.call('HMGET', KEYS[2], 'epoch', 'claim')
if not held[1] or tonumber(held[1]) <= tonumber(ARGV[1]) then
  redis.call('HSET', KEYS[2], 'epoch', ARGV[1], 'before', (held[1] or '') .. '.' .. (held[2] or ''))
  redis.call('HINCRBY', KEYS[2], 'claim', 1)
end
return redis.call('HMGET', KEYS[2], 'txid', 'epoch', 'chain', 'claim', 'stale', 'before')`

// runClaim runs the script of a claim, and returns the progress.
func (t *table) runClaim(ctx context.Context, args ...string) (redisdb.Reply, error) {
	script := claimScript
	if t.counted != t.progress() {
		script = slotClaimScript
	}
	replies, err := t.do(ctx, append(redisdb.Command{"EVAL", script, "3", t.key, t.progress(), t.counted}, args...))
	if err != nil {
		return nil, t.failure("claim", err)
	}
	if fields, ok := replies[0].([]redisdb.Reply); ok && len(fields) == 0 {
		return nil, phrase.NewError(batch.Permanent, batch.CodeSinkBehind, "claim",
			fmt.Errorf("the hash %s does not have as many entries as the sink has left there", t.key),
			phrase.Of("stop all workers and %s, or write all output again: %s",
				cmdline.ResetSink(t.schema.Name).Run(), remedy.StartOver))
	}
	return replies[0], nil
}

// Router implements sink.Divisible.
func (h Hash) Router() (sink.Router, error) {
	var t *table
	return func(r *sink.Record) (uint64, bool) {
		if t == nil {
			t = &table{keys: newReader(h.schema("").Key)}
		}
		key := sink.Record{Key: r.Value}
		if r.Value == nil {
			key.Key = r.Key
		}
		field, _, err := t.fieldOf(&key)
		return xxhash.Sum64String(field), err == nil
	}, nil
}

// Router implements sink.Divisible.
func (t Target[T]) Router() (sink.Router, error) { return t.hash.Router() }
