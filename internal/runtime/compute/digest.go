package compute

import (
	"math/bits"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/txstate"
)

// The primes of xxHash64; digests here are its rounds over 64-bit words, with fixed seeds. They are part of the
// ledger's format (docs/internals/format.md): a change needs a new semantics version.
const (
	prime1 = 0x9E3779B185EBCA87
	prime2 = 0xC2B2AE3D27D4EB4F
	prime3 = 0x165667B19E3779F9

	seedInput  = 0x7472_6964_656e_7401
	seedChange = 0x7472_6964_656e_7402
	seedChain  = 0x7472_6964_656e_7403
	seedReset  = 0x7472_6964_656e_7404
	seedOutput = 0x7472_6964_656e_7405
)

// digest folds 64-bit words, in order. Two sequences of different length or order differ.
type digest uint64

func (d digest) word(v uint64) digest {
	return digest(bits.RotateLeft64(uint64(d)^v*prime2, 31) * prime1)
}

func (d digest) bytes(b []byte) digest {
	return d.word(xxhash.Sum64(b)).word(uint64(len(b)))
}

func (d digest) text(s string) digest {
	return d.word(xxhash.Sum64String(s)).word(uint64(len(s)))
}

func (d digest) sum() uint64 {
	h := uint64(d)
	h ^= h >> 33
	h *= prime2
	h ^= h >> 29
	h *= prime3
	return h ^ h>>32
}

// shardDigest returns the digest of the n changes of one shard. A write set adds them up, so the digests of the slots of a
// cluster add up to that of a single process.
func shardDigest(shard int, n int64, changes digest) uint64 {
	return digest(seedChange).word(uint64(shard)).word(uint64(n)).word(changes.sum()).sum()
}

// null stands for a nil key or value, which is not the empty one.
const null = ^uint64(0)

func (d digest) nullable(b []byte) digest {
	if b == nil {
		return d.word(null)
	}
	return d.word(xxhash.Sum64(b)).word(uint64(len(b)))
}

func (d digest) headers(all []batch.Header) digest {
	d = d.word(uint64(len(all)))
	for _, h := range all {
		d = d.text(h.Key).nullable(h.Value)
	}
	return d
}

func (d digest) record(r *sink.Record) digest {
	return d.text(r.Topic).word(uint64(r.Timestamp)).nullable(r.Key).nullable(r.Value).headers(r.Headers)
}

// summedOutputDigest extends a sink's chain by a batch's output. It adds up a digest for each task,
// which covers the task's number and its records in order, so tasks can be digested separately. sum is that of the
// tasks whose records are not in out.
func summedOutputDigest(before uint64, out *sink.Output, sum uint64) uint64 {
	var task batch.Partition
	d, begun := digest(0), false
	for p := range out.Pieces() {
		if !begun || p.Partition != task {
			sum += d.sum() // 0 before the first task
			d = digest(seedOutput).word(uint64(p.Partition.Number))
			task = p.Partition
			begun = true
		}
		for i := range p.Records {
			d = d.record(&p.Records[i])
		}
	}
	return digest(seedOutput).word(before).word(uint64(out.Txid)).word(uint64(out.Count)).word(sum + d.sum()).sum()
}

// DigestFor returns the task's term in summedOutputDigest for sink i.
func (t *Task) DigestFor(i int) (uint64, error) {
	d := digest(seedOutput).word(uint64(t.Partition.Number))
	err := t.EachRecords(i, func(records []sink.Record) bool {
		for k := range records {
			d = d.record(&records[k])
		}
		return true
	})
	return d.sum(), err
}

// OutputDigest covers all records of an output in order, but not their tasks.
func OutputDigest(out *sink.Output) uint64 {
	d := digest(seedOutput).word(uint64(out.Count))
	for _, r := range out.All() {
		d = d.record(r)
	}
	return d.sum()
}

// Chain extends the ledger's chain by an entry.
func Chain(before uint64, e *txstate.Entry) uint64 {
	d := digest(seedChain).word(before).word(uint64(e.Txid)).word(uint64(e.Time.UnixMilli())).word(e.Seed)
	for _, r := range e.Ranges {
		d = d.text(r.Source).text(r.Topic).word(uint64(r.Number)).word(uint64(r.Start)).word(uint64(r.End)).
			word(uint64(r.Records)).word(r.Digest)
	}
	for _, s := range e.States {
		d = d.text(s.State).word(uint64(s.Writes)).word(s.Digest)
	}
	for _, s := range e.Statics {
		d = d.text(s.Name).word(s.Digest)
	}
	for _, c := range e.Calls {
		d = d.text(c.Call).word(c.Digest)
	}
	if e.Reset {
		d = d.word(seedReset)
		for _, r := range e.Ranges {
			d = d.text(r.Identity)
		}
	}
	if e.Imported != "" {
		d = d.text(e.Imported)
	}
	for _, a := range e.Drain {
		d = d.text(a.Source).word(uint64(a.Time))
	}
	for _, deleted := range e.Deleted {
		d = d.text(deleted.State)
		for _, key := range deleted.Keys {
			d = d.text(key)
		}
	}
	for _, m := range e.Migrated {
		d = d.text(m)
	}
	return d.sum()
}

// input accumulates what was read of one range: offset, timestamp, key, value and headers of each record.
type input struct {
	d digest
	n batch.Input

	firstTimestamp int64
}

func newInput() input { return input{d: seedInput} }

func (in *input) add(recs []batch.Record) {
	if in.n.Records == 0 && len(recs) > 0 {
		in.firstTimestamp = recs[0].Timestamp
	}
	d, n := in.d, in.n.Bytes
	for i := range recs {
		r := &recs[i]
		d = d.word(uint64(r.Offset)).word(uint64(r.Timestamp)).nullable(r.Key).nullable(r.Value)
		n += int64(len(r.Key) + len(r.Value))
		if len(r.Headers) > 0 {
			d = d.word(uint64(len(r.Headers)))
			for _, h := range r.Headers {
				d = d.text(h.Key).nullable(h.Value)
				n += int64(len(h.Value))
			}
		}
	}
	in.d, in.n.Bytes = d, n
	in.n.Records += int64(len(recs))
}

// addChunk adds the records of a chunk that a later read must repeat.
func (in *input) addChunk(c *batch.Chunk) {
	if !c.IsProjected {
		in.add(c.Records)
		return
	}
	for i := range c.Records {
		in.d = in.d.word(uint64(c.Records[i].Offset))
		in.n.Bytes += int64(len(c.Records[i].Value))
	}
	in.n.Records += int64(len(c.Records))
}

// isSameInput compares two reads of a range. It ignores their sizes, which differ between projections.
func isSameInput(a, b batch.Input) bool { return a.Records == b.Records && a.Digest == b.Digest }

func (in *input) result() batch.Input {
	r := in.n
	r.Digest = in.d.sum()
	return r
}
