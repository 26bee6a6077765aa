package redisstate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/capacity"
	"github.com/tridentd/tridentd/internal/client/redisdb"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// The progress is a second hash: txid, epoch, chain, the row count and the number of claims so far. Staged keys have
// the claim's number in their names, and a script applies them only if that claim is still the latest. Delayed commands
// of an earlier claim therefore have no effect.

// claimScript claims the state for an epoch, unless a higher epoch has claimed it. KEYS are the hash of the rows and
// the progress hash. ARGV holds the epoch, the Form, and whether the caller knows that the rows belong to the state.
// The script returns the txid, epoch and chain, the claim's number, whether the rows are stale, and the previous claim.
//
// The state's rows are stale if their number differs from the recorded count, as when the server has lost rows or the
// progress, or if they were written in another Form. The script then resets the txid and the chain to 0.
const claimScript = `
local held = redis.call('HMGET', KEYS[2], 'epoch', 'claim', 'rows', 'form')
if not held[1] or tonumber(held[1]) <= tonumber(ARGV[1]) then
  local rows = redis.call('HLEN', KEYS[1])
  redis.call('HSET', KEYS[2], 'epoch', ARGV[1], 'form', ARGV[2], 'before', (held[1] or '') .. '.' .. (held[2] or ''))
  redis.call('HINCRBY', KEYS[2], 'claim', 1)
  if (held[3] or ARGV[3] == 'true') and (rows ~= tonumber(held[3] or '0') or rows > 0 and held[4] ~= ARGV[2]) then
    redis.call('HSET', KEYS[2], 'txid', '0', 'chain', '0', 'rows', rows, 'stale', rows > 0 and '1' or '')
  end
end
return redis.call('HMGET', KEYS[2], 'txid', 'epoch', 'chain', 'claim', 'stale', 'before')`

// checkClaim is the start of commitScript and refillScript. It verifies that the caller's claim is still the latest,
// and that the server has the progress that the caller expects. A restart from a snapshot or a failover to a replica
// can lose writes without failing any command, so the progress must be compared each time.
//
// KEYS are the hash of the rows, the progress hash, the staged data, and the progress hash with the row count. ARGV
// holds the epoch, the claim's number, the new txid and chain, the length of the staged data, and the expected txid and
// chain.
const checkClaim = `
local held = redis.call('HMGET', KEYS[2], 'epoch', 'claim', 'txid', 'chain')
if held[1] ~= ARGV[1] or held[2] ~= ARGV[2] then return 'claimed' end
if (held[3] or '0') ~= ARGV[6] or (held[4] or '0') ~= ARGV[7] then return 'lost' end
`

// commitScript applies a staged list of alternating fields and values. An empty value deletes its field, and the last
// value of a field wins. ARGV[5] is the expected length of the list.
const commitScript = checkClaim + `
local n = redis.call('LLEN', KEYS[3])
if n ~= tonumber(ARGV[5]) or redis.call('HLEN', KEYS[1]) ~= tonumber(redis.call('HGET', KEYS[4], 'rows') or '0') then return 'lost' end
for i = 0, n - 1, 2000 do
  local part, set, gone, deleted = redis.call('LRANGE', KEYS[3], i, i + 1999), {}, {}, {}
  for j = #part - 1, 1, -2 do
    if part[j + 1] == '' then
      gone[#gone + 1] = part[j]
      deleted[part[j]] = deleted[part[j]] or j
    end
  end
  for j = 1, #part, 2 do
    if j > (deleted[part[j]] or 0) then
      set[#set + 1] = part[j]
      set[#set + 1] = part[j + 1]
    end
  end
  if #gone > 0 then redis.call('HDEL', KEYS[1], unpack(gone)) end
  if #set > 0 then redis.call('HSET', KEYS[1], unpack(set)) end
end
redis.call('DEL', KEYS[3])
redis.call('HSET', KEYS[2], 'txid', ARGV[3], 'chain', ARGV[4])
redis.call('HSET', KEYS[4], 'rows', redis.call('HLEN', KEYS[1]))
return 'done'`

// refillScript replaces the rows with a staged hash. ARGV[5] is the expected number of fields in that hash.
const refillScript = checkClaim + `
if redis.call('HLEN', KEYS[3]) ~= tonumber(ARGV[5]) then return 'lost' end
if ARGV[5] == '0' then
  redis.call('DEL', KEYS[1])
else
  redis.call('RENAME', KEYS[3], KEYS[1])
  redis.call('PERSIST', KEYS[1])
end
redis.call('HSET', KEYS[2], 'txid', ARGV[3], 'chain', ARGV[4], 'rows', ARGV[5], 'stale', '')
return 'done'`

const (
	// stagingTTL is the expiry of staged keys, in seconds. It cleans up after a process that has died.
	stagingTTL = "86400"
	// chunk is the number of fields that one command writes or reads.
	chunk = 1000
	// sendBytes is roughly how many bytes of commands are sent before their replies are read.
	sendBytes = 4 << 20
	// sendCommands limits their number too, because they share one timeout and small rows can be slow as well.
	sendCommands = 8
	// elementsPerTimeout is the number of staged fields and values for which a script gets the time of one step.
	elementsPerTimeout = 100_000
)

// table is a state's rows in Redis.
type table struct {
	sinkport.Port
	db      *redisdb.DB
	key     string // the key of the hash that holds the rows
	prefix  string // the prefix of the progress key and the staging keys
	counted string // the key of the progress hash that holds the row count
	schema  state.Schema
	form    Form
	timeout time.Duration
	keys    reader
	values  reader

	claimed    bool
	held       sink.Progress // the progress that was last read or written
	stale      bool          // the rows need a refill
	ours       bool          // the rows are known to belong to this state
	epoch      batch.Epoch
	claim      string
	keptBy     int    // the column of the key to which sink.Refill.Keep refers
	formerKeys reader // see sinkport.Rekeyer
	rekeyedAt  batch.Txid

	out      *sink.Output // the prepared output, or nil
	prepared int          // the length of the list that is staged for out
}

var _ sink.Table = (*table)(nil)

func newTable(db *redisdb.DB, key string, s state.Schema, form Form, timeout time.Duration) *table {
	prefix := key + ":tridentd:"
	if at := strings.IndexByte(key, '{'); at < 0 || strings.IndexByte(key[at:], '}') < 2 {
		prefix = "{" + key + "}:tridentd:" // Redis hashes all of a key without a tag, so this gives the same slot
	}
	t := &table{db: db, key: key, prefix: prefix, schema: s, form: form, timeout: timeout, keys: newReader(s.Key), values: newReader(s.Values)}
	t.counted = t.progress()
	t.Port = sinkport.New(t, tableAbilities{exclusive{t}})
	return t
}

// tableAbilities has the methods of a table that only the runtime calls.
type tableAbilities struct{ exclusive }

// BatchDeadline implements capacity.Declarer.
func (tableAbilities) BatchDeadline() capacity.Deadline { return capacity.OfEachStep }

// OverwritesLastBatch implements sinkport.Overwriter.
func (tableAbilities) OverwritesLastBatch() {}

func (t *table) failure(op string, err error) error {
	if err == nil {
		return nil
	}
	return t.db.Failure(op, err)
}

// do sends commands within the time limit.
func (t *table) do(ctx context.Context, commands ...redisdb.Command) ([]redisdb.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	return t.db.Do(ctx, commands...)
}

func (t *table) progress() string { return t.prefix + "progress" }

// stagingKey returns the key under which the current claim stages a batch or the rows of a refill.
func (t *table) stagingKey(what string) string {
	return fmt.Sprintf("%s%s.%d.%s", t.prefix, what, t.epoch, t.claim)
}

// Progress implements sink.Sink.
func (t *table) Progress(ctx context.Context) (sink.Progress, error) {
	replies, err := t.do(ctx, redisdb.Command{"HMGET", t.progress(), "txid", "epoch", "chain", "claim", "stale", "before"})
	if err != nil {
		return sink.Progress{}, t.failure("reading the progress", err)
	}
	p, _, err := t.read(replies[0])
	return p, err
}

// read parses a reply with the fields of the progress hash. rest holds the fields claim, stale and before.
func (t *table) read(r redisdb.Reply) (p sink.Progress, rest []redisdb.Reply, err error) {
	fields, _ := r.([]redisdb.Reply)
	if len(fields) != 6 {
		return p, nil, t.failure("reading the progress", errors.New("unexpected reply format"))
	}
	var all [3]uint64
	for i, base := range []int{10, 10, 16} {
		if s := text(fields[i]); s != "" {
			if all[i], err = strconv.ParseUint(s, base, 64); err != nil {
				return p, nil, batch.NewError(batch.Permanent, batch.CodeStoreDamaged, "progress", fmt.Errorf("the hash %s says %q", t.progress(), s), "remove it and the rows; the next start fills them again")
			}
		}
	}
	return sink.Progress{Txid: batch.Txid(all[0]), Epoch: batch.Epoch(all[1]), Chain: all[2]}, fields[3:], nil
}

// Claim implements sink.Sink.
func (t *table) Claim(ctx context.Context, epoch batch.Epoch) (sink.Progress, error) {
	t.claimed, t.out = false, nil
	reply, err := t.runClaim(ctx, strconv.FormatUint(uint64(epoch), 10), strconv.Itoa(int(t.form)), strconv.FormatBool(t.ours))
	if err != nil {
		return sink.Progress{}, err
	}
	p, rest, err := t.read(reply)
	if err != nil {
		return sink.Progress{}, err
	}
	if p.Epoch != epoch {
		return sink.Progress{}, sink.Deposed("hash "+t.key, p.Epoch, epoch)
	}
	if _, err := t.do(ctx, redisdb.Command{"UNLINK", t.prefix + "batch." + text(rest[2]), t.prefix + "rows." + text(rest[2])}); err != nil {
		return sink.Progress{}, t.failure("removing the previous claim's staged data", err)
	}
	t.claimed = true
	t.epoch = epoch
	t.claim = text(rest[0])
	t.held = p
	t.stale = text(rest[1]) != ""
	t.ours = t.ours || p.Txid > 0
	return p, nil
}

var errUnclaimed = errors.New("the state isn't claimed, or has nothing prepared")

// Prepare implements sink.Sink.
func (t *table) Prepare(ctx context.Context, out *sink.Output) error {
	if !t.claimed || t.out != nil {
		return t.failure("prepare", errUnclaimed)
	}
	if t.stale {
		return phrase.NewError(batch.Permanent, batch.CodeSinkDiffers, "prepare",
			fmt.Errorf("the hash %s holds rows left by an earlier run", t.key),
			phrase.Of("run once with %s", cmdline.Refill.Set(t.schema.Name)))
	}
	n, err := t.send(ctx, out)
	if err != nil {
		t.claimed = false
		return t.failure("writing the batch", err)
	}
	t.out, t.prepared = out, n
	return nil
}

var _ sink.Screener = (*table)(nil)

// Streamer implements sink.Streamer.
func (t *table) Streamer() sink.Streamer { return t }

// Screen implements sink.Screener. Redis accepts any value, so only a row without a key is refused.
func (t *table) Screen(ctx context.Context, out *sink.Output, limit int) (refused []sink.Refusal, _ error) {
	err := t.Prepare(ctx, out)
	if batch.CodeOf(err) != batch.CodeBadRecord {
		return nil, err
	}
	index := 0
	for _, r := range out.All() {
		if _, _, err := t.fieldOf(r); err != nil && r.Value != nil && len(refused) < max(limit, 1) {
			refused = append(refused, sink.Refusal{Index: index, Cause: err.Error()})
		}
		index++
	}
	if len(refused) == 0 {
		return nil, err
	}
	t.claimed = true // the next batch replaces the staged changes
	return refused, nil
}

// send stages a batch's changes in a list on the server, and returns the length of that list.
func (t *table) send(ctx context.Context, out *sink.Output) (n int, err error) {
	list := t.stagingKey("batch")
	p := pipe{t: t, key: list, commands: []redisdb.Command{{"DEL", list}}}
	var fields, values []string
	flush := func() error {
		if len(fields) == 0 {
			return nil
		}
		if t.form != Plain {
			if err := t.stamp(ctx, out.Txid, fields, values); err != nil {
				return err
			}
		}
		push := redisdb.Command{"RPUSH", list}
		for i, f := range fields {
			push = append(push, f, values[i])
		}
		n += 2 * len(fields)
		fields, values = fields[:0], values[:0]
		return p.add(ctx, push)
	}
	add := func(field, value string) error {
		fields = append(fields, field)
		values = append(values, value)
		if len(fields) < chunk {
			return nil
		}
		return flush()
	}
	for field := range t.formerFields(out) {
		if err := add(field, ""); err != nil {
			return 0, err
		}
	}
	for from, r := range out.All() {
		field, value, err := t.fieldOf(r)
		if err != nil && r.Value == nil {
			continue // the hash cannot have the row that is to be deleted
		}
		if err != nil {
			return 0, batch.NewError(batch.Permanent, batch.CodeBadRecord, "write", err, "give the state's key a value").At(from, r.Offset)
		}
		if err := add(field, value); err != nil {
			return 0, err
		}
	}
	if err := cmp.Or(out.Err(), flush()); err != nil {
		return 0, err
	}
	return n, p.flush(ctx)
}

// formerFields yields the hash field that each record had under the former key. It yields nothing unless out is the
// first output after a change of the key.
func (t *table) formerFields(out *sink.Output) iter.Seq[string] {
	return func(yield func(string) bool) {
		if t.held.Txid >= t.rekeyedAt {
			return
		}
		former := table{keys: t.formerKeys}
		for _, r := range out.All() {
			if field, _, err := former.fieldOf(&sink.Record{Key: r.Key}); err == nil && !yield(field) {
				return
			}
		}
	}
}

// pipe buffers the commands that fill a staging key, and sends them in pipelines of about sendBytes.
type pipe struct {
	t        *table
	key      string
	commands []redisdb.Command
	bytes    int
}

func (p *pipe) add(ctx context.Context, c redisdb.Command) error {
	p.commands = append(p.commands, c)
	for _, arg := range c {
		p.bytes += len(arg)
	}
	if p.bytes < sendBytes && len(p.commands) < sendCommands {
		return nil
	}
	return p.flush(ctx)
}

func (p *pipe) flush(ctx context.Context) error {
	if len(p.commands) == 0 {
		return nil
	}
	_, err := p.t.do(ctx, append(p.commands, redisdb.Command{"EXPIRE", p.key, stagingTTL})...)
	p.commands, p.bytes = p.commands[:0], 0
	return err
}

// stamp converts values to the table's Form in place. It skips empty values, which stand for deletes.
func (t *table) stamp(ctx context.Context, txid batch.Txid, fields, values []string) error {
	var was []redisdb.Reply
	if t.form == Opaque {
		replies, err := t.do(ctx, append(redisdb.Command{"HMGET", t.key}, fields...))
		if err != nil {
			return err
		}
		was, _ = replies[0].([]redisdb.Reply)
	}
	previous := 1 // where the value before this batch is in a stored [txid, value, previous value]
	if txid == t.held.Txid {
		previous = 2
	}
	for i, v := range values {
		if v == "" {
			continue
		}
		var before json.RawMessage
		if i < len(was) {
			var held []json.RawMessage
			if json.Unmarshal([]byte(text(was[i])), &held) == nil && len(held) > previous {
				before = held[previous]
			}
		}
		values[i] = t.valueOf(txid, v, before)
	}
	return nil
}

// valueOf returns v in the table's Form. before is the row's previous value, or nil if it had none.
func (t *table) valueOf(txid batch.Txid, v string, before json.RawMessage) string {
	switch t.form {
	case Transactional:
		return fmt.Sprintf("[%d,%s]", txid, v)
	case Opaque:
		if before == nil {
			before = json.RawMessage("null")
		}
		return fmt.Sprintf("[%d,%s,%s]", txid, v, before)
	case Plain:
	}
	return v
}

// evaluate runs a script that changes the state. The script applies n staged elements atomically, so its time limit
// grows with them.
func (t *table) evaluate(ctx context.Context, script, stagingKey string, next sink.Progress, n int) error {
	ctx, cancel := context.WithTimeout(ctx, t.timeout*time.Duration(1+n/elementsPerTimeout))
	defer cancel()
	replies, err := t.db.Do(ctx, redisdb.Command{
		"EVAL", script, "4", t.key, t.progress(), stagingKey, t.counted,
		strconv.FormatUint(uint64(t.epoch), 10), t.claim, strconv.FormatUint(uint64(next.Txid), 10), strconv.FormatUint(next.Chain, 16), strconv.Itoa(n),
		strconv.FormatUint(uint64(t.held.Txid), 10), strconv.FormatUint(t.held.Chain, 16),
	})
	if err != nil {
		return err
	}
	switch text(replies[0]) {
	case "done":
		t.held = next
		t.stale = false
		t.ours = true
		return nil
	case "claimed":
		return errors.New("the state was claimed by another process")
	}
	return errors.New("the server has lost rows of the state, or the batch's staged changes")
}

// Commit implements sink.Sink.
func (t *table) Commit(ctx context.Context) error {
	if !t.claimed || t.out == nil {
		return t.failure("commit", errUnclaimed)
	}
	err := t.evaluate(ctx, commitScript, t.stagingKey("batch"), sink.Progress{Txid: t.out.Txid, Chain: t.out.Chain}, t.prepared)
	t.out = nil
	t.claimed = err == nil
	return t.failure("commit", err)
}

// Abort implements sink.Sink.
func (t *table) Abort(ctx context.Context) error {
	if !t.claimed || t.out == nil {
		return t.failure("abort", errUnclaimed)
	}
	t.out = nil
	_, err := t.do(ctx, redisdb.Command{"DEL", t.stagingKey("batch")})
	t.claimed = err == nil
	return t.failure("abort", err)
}

// Forget implements sink.Sink.
func (t *table) Forget(ctx context.Context) error {
	if !t.claimed || t.out != nil {
		return t.failure("forget", errUnclaimed)
	}
	err := t.evaluate(ctx, commitScript, t.stagingKey("batch"), sink.Progress{}, 0)
	t.claimed = err == nil
	return t.failure("forget", err)
}

// Empty implements sink.Table.
func (t *table) Empty(ctx context.Context) (bool, error) {
	replies, err := t.do(ctx, redisdb.Command{"EXISTS", t.key})
	if err != nil {
		return false, t.failure("looking for rows", err)
	}
	return t.stale || replies[0] == int64(0), nil
}

// CountRows returns the number of fields in the hash.
func (t *table) CountRows(ctx context.Context) (int64, error) {
	replies, err := t.do(ctx, redisdb.Command{"HLEN", t.key})
	if err != nil {
		return 0, t.failure("counting rows", err)
	}
	n, _ := replies[0].(int64)
	return n, nil
}

// Refill implements sink.Table.
func (t *table) Refill(ctx context.Context, r sink.Refill) error {
	if !t.claimed || t.out != nil {
		return t.failure("refill", errUnclaimed)
	}
	err := t.refill(ctx, r)
	t.claimed = err == nil
	return t.failure("refill", err)
}

func (t *table) refill(ctx context.Context, r sink.Refill) error {
	hash := t.stagingKey("rows")
	n, err := t.stageRows(ctx, hash, r)
	if err != nil {
		return err
	}
	return t.evaluate(ctx, refillScript, hash, r.Progress, n)
}

// extraFields passes the fields that a refill would delete to found.
func (t *table) extraFields(ctx context.Context, r sink.Refill, found func(field string)) error {
	hash := t.stagingKey("rows")
	if _, err := t.stageRows(ctx, hash, r); err != nil {
		return err
	}
	err := t.scan(ctx, func(rows []redisdb.Reply) error {
		var lookups []redisdb.Command
		for i := 0; i < len(rows); i += 2 {
			lookups = append(lookups, redisdb.Command{"HEXISTS", hash, text(rows[i])})
		}
		staged, err := t.do(ctx, lookups...)
		for i, exists := range staged {
			if exists == int64(0) {
				found(text(rows[2*i]))
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	_, err = t.do(ctx, redisdb.Command{"UNLINK", hash})
	return err
}

// stageRows writes the rows of a refill to a staging hash, and returns their number.
func (t *table) stageRows(ctx context.Context, hash string, r sink.Refill) (int, error) {
	p := pipe{t: t, key: hash, commands: []redisdb.Command{{"DEL", hash}}}
	set := redisdb.Command{"HSET", hash}
	n := 0 // counted by the client, so that refillScript can detect lost rows
	put := func(field, value string) error {
		n++
		set = append(set, field, value)
		if len(set) < 2*chunk {
			return nil
		}
		full := set
		set = redisdb.Command{"HSET", hash}
		return p.add(ctx, full)
	}
	old := map[string]bool{} // the staged fields of windows that the refill keeps
	for rec, err := range r.Rows {
		if err != nil {
			return 0, err
		}
		field, value, err := t.fieldOf(rec)
		if err != nil && r.Refused != nil {
			r.Refused(rec.Key, err.Error())
			continue
		}
		if err != nil {
			return 0, batch.NewError(batch.Permanent, batch.CodeBadRecord, "write", err, "give the state's key a value")
		}
		if t.isOld(field, r) {
			old[field] = true
		}
		if err := put(field, t.valueOf(r.Progress.Txid, value, nil)); err != nil {
			return 0, err
		}
	}
	if r.Keep != sink.NoTimestamp || r.KeepEnded != 0 {
		if err := t.oldRows(ctx, r, func(field, value string) error {
			if old[field] {
				return nil
			}
			old[field] = true
			return put(field, value)
		}); err != nil {
			return 0, err
		}
	}
	if len(set) > 2 {
		if err := p.add(ctx, set); err != nil {
			return 0, err
		}
	}
	return n, p.flush(ctx)
}

// oldRows calls yield for each row of a window that a refill keeps. HSCAN may return a row more than once.
func (t *table) oldRows(ctx context.Context, r sink.Refill, yield func(field, value string) error) error {
	return t.scan(ctx, func(rows []redisdb.Reply) error {
		for i := 0; i+1 < len(rows); i += 2 {
			if field := text(rows[i]); t.isOld(field, r) {
				if err := yield(field, text(rows[i+1])); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// scan calls yield for each page of the hash, with alternating fields and values.
func (t *table) scan(ctx context.Context, yield func(rows []redisdb.Reply) error) error {
	for cursor := "0"; ; {
		replies, err := t.do(ctx, redisdb.Command{"HSCAN", t.key, cursor, "COUNT", strconv.Itoa(chunk)})
		if err != nil {
			return err
		}
		page, _ := replies[0].([]redisdb.Reply)
		if len(page) != 2 {
			return errors.New("unexpected reply format for HSCAN")
		}
		if rows, _ := page[1].([]redisdb.Reply); len(rows) > 0 {
			if err := yield(rows); err != nil {
				return err
			}
		}
		cursor = text(page[0])
		if cursor == "0" {
			return nil
		}
	}
}

// isOld reports whether the row with the given hash field belongs to a window that a refill keeps.
func (t *table) isOld(field string, r sink.Refill) bool {
	return r.Keep != sink.NoTimestamp && t.isBefore(field, t.keptBy, r.Keep) ||
		r.KeepEnded != 0 && t.isBefore(field, 1, r.KeepEnded)
}

// isBefore reports whether a column of the key in a hash field is a time before nanos.
func (t *table) isBefore(field string, column int, nanos int64) bool {
	bound := field
	if len(t.schema.Key) > 1 {
		var key []json.RawMessage
		if json.Unmarshal([]byte(field), &key) != nil || len(key) <= column || json.Unmarshal(key[column], &bound) != nil {
			return false
		}
	}
	at, err := time.Parse(time.RFC3339Nano, bound)
	return err == nil && at.UnixNano() < nanos
}

// Close implements sink.Sink.
func (t *table) Close(context.Context) error {
	t.claimed = false
	t.db.Close()
	return nil
}
