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
	"github.com/tridentd/tridentd/internal/client/redisdb"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// The progress is a second hash: txid, epoch, chain, the row count and the number of claims so far. Staged keys have
// the claim's number in their names, and a script applies them only if that claim is still the latest. Delayed commands
// of an earlier claim therefore have no effect.

// claimScript takes the state over. KEYS: the rows, the progress. ARGV: the epoch, the form of values, and whether the caller knows the rows
// to be the state's. It returns the progress, the claim's number, whether the rows are stale, and the claim before. Rows are stale where they are the
// state's and the server has thrown some away, or their progress, or where they have another form: nothing is left of the txid then.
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

// owned begins the scripts that change something. KEYS: the rows, the progress, what is kept aside, the progress with the row count.
// ARGV: the epoch, the claim, the new txid and chain,
// a length, and the txid and chain that the server was left at: one that has fallen back to a snapshot, or a replica, needn't drop a call to show it.
const owned = `
local held = redis.call('HMGET', KEYS[2], 'epoch', 'claim', 'txid', 'chain')
if held[1] ~= ARGV[1] or held[2] ~= ARGV[2] then return 'claimed' end
if (held[3] or '0') ~= ARGV[6] or (held[4] or '0') ~= ARGV[7] then return 'lost' end
`

// commitScript applies a list of fields and values, where an empty value removes the field. ARGV[5]: its length.
const commitScript = owned + `
local n = redis.call('LLEN', KEYS[3])
if n ~= tonumber(ARGV[5]) or redis.call('HLEN', KEYS[1]) ~= tonumber(redis.call('HGET', KEYS[4], 'rows') or '0') then return 'lost' end
for i = 0, n - 1, 2000 do
  local part, set, gone = redis.call('LRANGE', KEYS[3], i, i + 1999), {}, {}
  for j = 1, #part, 2 do
    if part[j + 1] == '' then
      gone[#gone + 1] = part[j]
    else
      set[#set + 1] = part[j]
      set[#set + 1] = part[j + 1]
    end
  end
  if #set > 0 then redis.call('HSET', KEYS[1], unpack(set)) end
  if #gone > 0 then redis.call('HDEL', KEYS[1], unpack(gone)) end
end
redis.call('DEL', KEYS[3])
redis.call('HSET', KEYS[2], 'txid', ARGV[3], 'chain', ARGV[4])
redis.call('HSET', KEYS[4], 'rows', redis.call('HLEN', KEYS[1]))
return 'done'`

// refillScript puts another hash in the place of the rows. ARGV[5]: how many fields it has.
const refillScript = owned + `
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
	// asideFor is the expiry of staged keys, in seconds. It cleans up after a process that has died.
	asideFor = "86400"
	// chunk is how many fields are sent with one command, and read by one.
	chunk = 1000
	// sendBytes is about how much is sent before the answers are read.
	sendBytes = 4 << 20
)

// table is a state's rows in Redis.
type table struct {
	db      *redisdb.DB
	key     string // of the rows
	beside  string // what the other keys begin with
	counted string // the progress that has the count of the rows
	schema  state.Schema
	form    Form
	timeout time.Duration
	keys    reader
	values  reader

	claimed    bool
	held       sink.Progress // what the server was found or left at
	stale      bool          // the rows are to be filled again
	ours       bool          // they were seen with a txid
	epoch      batch.Epoch
	claim      string
	formerKeys reader // see sinkport.Rekeyer
	rekeyedAt  batch.Txid

	out      *sink.Output // what is prepared
	prepared int          // how long the list is that it makes
}

var _ sink.Table = (*table)(nil)

func newTable(db *redisdb.DB, key string, s state.Schema, form Form, timeout time.Duration) *table {
	beside := key + ":tridentd:"
	if at := strings.IndexByte(key, '{'); at < 0 || strings.IndexByte(key[at:], '}') < 2 {
		beside = "{" + key + "}:tridentd:" // the slot of a key without a tag is that of all of it
	}
	t := &table{db: db, key: key, beside: beside, schema: s, form: form, timeout: timeout, keys: newReader(s.Key), values: newReader(s.Values)}
	t.counted = t.progress()
	return t
}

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

func (t *table) progress() string { return t.beside + "progress" }

// aside names a key of this claim.
func (t *table) aside(what string) string {
	return fmt.Sprintf("%s%s.%d.%s", t.beside, what, t.epoch, t.claim)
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

// read reads the progress, and returns the three fields behind it.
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
	if _, err := t.do(ctx, redisdb.Command{"UNLINK", t.beside + "batch." + text(rest[2]), t.beside + "rows." + text(rest[2])}); err != nil {
		return sink.Progress{}, t.failure("removing the previous claim's staged data", err)
	}
	t.claimed, t.epoch, t.claim = true, epoch, text(rest[0])
	t.held, t.stale, t.ours = p, text(rest[1]) != "", t.ours || p.Txid > 0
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
	t.claimed = true // the next batch replaces what was sent ahead
	return refused, nil
}

// send keeps a batch's changes aside, and returns how long their list is.
func (t *table) send(ctx context.Context, out *sink.Output) (n int, err error) {
	list := t.aside("batch")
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

// formerFields yields the fields that the records of the first output after a change of the key had before.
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

// pipe sends many commands that fill a key aside, and reads their answers from time to time.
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
	if p.bytes < sendBytes {
		return nil
	}
	return p.flush(ctx)
}

func (p *pipe) flush(ctx context.Context) error {
	if len(p.commands) == 0 {
		return nil
	}
	_, err := p.t.do(ctx, append(p.commands, redisdb.Command{"EXPIRE", p.key, asideFor})...)
	p.commands, p.bytes = p.commands[:0], 0
	return err
}

// stamp puts values into the form of the state. The empty ones are of rows that go.
func (t *table) stamp(ctx context.Context, txid batch.Txid, fields, values []string) error {
	var was []redisdb.Reply
	if t.form == Opaque {
		replies, err := t.do(ctx, append(redisdb.Command{"HMGET", t.key}, fields...))
		if err != nil {
			return err
		}
		was, _ = replies[0].([]redisdb.Reply)
	}
	for i, v := range values {
		if v == "" {
			continue
		}
		var before json.RawMessage
		if i < len(was) {
			var held []json.RawMessage
			if json.Unmarshal([]byte(text(was[i])), &held) == nil && len(held) > 1 {
				before = held[1]
			}
		}
		values[i] = t.valueOf(txid, v, before)
	}
	return nil
}

// valueOf writes a value in the form of the state. before is nil if there was none.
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

// evaluate runs a script that changes the state.
func (t *table) evaluate(ctx context.Context, script, aside string, next sink.Progress, n int) error {
	replies, err := t.do(ctx, redisdb.Command{
		"EVAL", script, "4", t.key, t.progress(), aside, t.counted,
		strconv.FormatUint(uint64(t.epoch), 10), t.claim, strconv.FormatUint(uint64(next.Txid), 10), strconv.FormatUint(next.Chain, 16), strconv.Itoa(n),
		strconv.FormatUint(uint64(t.held.Txid), 10), strconv.FormatUint(t.held.Chain, 16),
	})
	if err != nil {
		return err
	}
	switch text(replies[0]) {
	case "done":
		t.held, t.stale, t.ours = next, false, true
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
	err := t.evaluate(ctx, commitScript, t.aside("batch"), sink.Progress{Txid: t.out.Txid, Chain: t.out.Chain}, t.prepared)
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
	_, err := t.do(ctx, redisdb.Command{"DEL", t.aside("batch")})
	t.claimed = err == nil
	return t.failure("abort", err)
}

// Forget implements sink.Sink.
func (t *table) Forget(ctx context.Context) error {
	if !t.claimed || t.out != nil {
		return t.failure("forget", errUnclaimed)
	}
	err := t.evaluate(ctx, commitScript, t.aside("batch"), sink.Progress{}, 0)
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
	hash := t.aside("rows")
	p := pipe{t: t, key: hash, commands: []redisdb.Command{{"DEL", hash}}}
	set := redisdb.Command{"HSET", hash}
	n := 0 // counted here: the server may lose some meanwhile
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
	old := map[string]bool{} // fields that were put, of windows whose rows stay
	for rec, err := range r.Rows {
		if err != nil {
			return err
		}
		field, value, err := t.fieldOf(rec)
		if err != nil && r.Refused != nil {
			r.Refused(rec.Key, err.Error())
			continue
		}
		if err != nil {
			return batch.NewError(batch.Permanent, batch.CodeBadRecord, "write", err, "give the state's key a value")
		}
		if r.Keep != sink.NoTimestamp && t.beganBefore(field, r.Keep) {
			old[field] = true
		}
		if err := put(field, t.valueOf(r.Progress.Txid, value, nil)); err != nil {
			return err
		}
	}
	if r.Keep != sink.NoTimestamp {
		if err := t.oldRows(ctx, r.Keep, func(field, value string) error {
			if old[field] {
				return nil
			}
			old[field] = true
			return put(field, value)
		}); err != nil {
			return err
		}
	}
	if len(set) > 2 {
		if err := p.add(ctx, set); err != nil {
			return err
		}
	}
	if err := p.flush(ctx); err != nil {
		return err
	}
	return t.evaluate(ctx, refillScript, hash, r.Progress, n)
}

// oldRows passes on the rows of windows that began before a time; some may come twice.
func (t *table) oldRows(ctx context.Context, before int64, yield func(field, value string) error) error {
	for cursor := "0"; ; {
		replies, err := t.do(ctx, redisdb.Command{"HSCAN", t.key, cursor, "COUNT", strconv.Itoa(chunk)})
		if err != nil {
			return err
		}
		page, _ := replies[0].([]redisdb.Reply)
		if len(page) != 2 {
			return errors.New("unexpected reply format for HSCAN")
		}
		rows, _ := page[1].([]redisdb.Reply)
		for i := 0; i+1 < len(rows); i += 2 {
			if field := text(rows[i]); t.beganBefore(field, before) {
				if err := yield(field, text(rows[i+1])); err != nil {
					return err
				}
			}
		}
		cursor = text(page[0])
		if cursor == "0" {
			return nil
		}
	}
}

// beganBefore tells of a row's field whether its window began before a time.
func (t *table) beganBefore(field string, nanos int64) bool {
	start := field
	if len(t.schema.Key) > 1 {
		var key []json.RawMessage
		if json.Unmarshal([]byte(field), &key) != nil || len(key) == 0 || json.Unmarshal(key[0], &start) != nil {
			return false
		}
	}
	at, err := time.Parse(time.RFC3339Nano, start)
	return err == nil && at.UnixNano() < nanos
}

// Close implements sink.Sink.
func (t *table) Close(context.Context) error {
	t.claimed = false
	t.db.Close()
	return nil
}
