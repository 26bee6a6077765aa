package pebblestate

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"runtime"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/txstate"
)

// Defaults of Options.
const (
	DefaultShards        = 256
	DefaultCacheBytes    = 128 << 20
	DefaultMemTableBytes = 16 << 20
	// MemTables is how many memtables may wait for their flush before commits stall.
	MemTables            = 4
	DefaultMaxSublevels  = 1000
	DefaultMaxBatchBytes = 1 << 30
	DefaultMinFreeBytes  = 16 << 20

	// MaxShards is bounded by the two bytes that a shard has in a key.
	MaxShards = 1 << 16
	// maxBatchBytes is below Pebble's own limit of 4 GiB, beyond which it panics.
	maxBatchBytes = 3 << 30
)

// Options configures a database. Zero fields keep their defaults.
type Options struct {
	// Dir is the data directory of one pipeline. Files in it that aren't the database's are left alone.
	Dir string
	// FS is the file system of Dir; nil means the operating system's.
	FS vfs.FS
	// Logger receives the database's activity (at debug level) and its problems; nil disables logging.
	Logger hclog.Logger
	// Pipeline owns the database, which cannot be opened under another name. With ReadOnly it may be empty, to open the
	// database of any pipeline.
	Pipeline string
	// Shards is the number of slices of the key space, fixed when the database is created; an existing one keeps
	// its own.
	Shards int
	// ReadOnly opens the database of a stopped pipeline without changing anything in its directory.
	ReadOnly bool
	// CreateIfMissing creates a database if the directory is missing or holds none. A corrupt database is never
	// replaced.
	CreateIfMissing bool
	// Lock is the lock on Dir, if the caller already holds it. Close then does not release it. If Lock is nil, Open
	// takes the lock.
	Lock *Lock
	// AwaitReaders makes Open wait until ctx ends, instead of three seconds, for a process that only reads Dir.
	AwaitReaders bool
	// Journal, whose lock the caller holds, is the authoritative copy of the database. Dir catches up with it or is
	// created from it, and each write goes to it first. An empty journal is initialized from Dir. If nil, Dir is the
	// only copy.
	Journal txstate.Journal
	// Remote reads the states that the slots of a cluster hold: see Placement. If it is nil, such reads fail.
	Remote Remote
	// CacheBytes is the size of the value cache, and also of the block cache.
	CacheBytes int64
	// MaxCacheBytes is the size up to which each of the two caches may grow. They grow with the store, and further once
	// a backlog has ended (see DB.NoteBacklog). If it is less than CacheBytes, they do not grow.
	MaxCacheBytes int64
	// ResidentBytes is the memory for complete copies of the shards that are read often. During a backlog, only
	// those of states that are read with Cursor.Lookup are loaded.
	ResidentBytes int64
	// MemTableBytes is the size at which a memtable is flushed to an SSTable.
	MemTableBytes int64
	// MaxSublevels is how many uncompacted flushes and ingested tables may overlap before DB.Behind reports true; at
	// least 8. With 32 more, commits stall. Each needs about 100 KB of memory during compaction, and one lookup for
	// each read that misses the cache.
	MaxSublevels int64
	// MaxBatchBytes, if set, refuses a batch that changes more; at most 3 GiB. Otherwise rows may take any size, and
	// DefaultMaxBatchBytes bounds the rest of a write, such as static tables.
	MaxBatchBytes int64
	// MinFreeBytes is the free space that a commit must leave on the device, so that Pebble's background work can
	// finish. Below it, commits fail with batch.CodeStoreFull before anything is written. Negative means none.
	MinFreeBytes int64
	// Fatal is called when Pebble cannot continue, and must not return. If nil, the process exits with status 1,
	// after it has written the cause to Logger or, without one, to standard error. No committed data is lost.
	Fatal func(error)

	merge          mergeFunc     // nil: aggcell.Merge
	passing        bool          // opened only briefly; no owner file is written, so other processes wait
	ignoreFloor    bool          // do not fail if the latest commits have been lost
	compactBytes   int64         // 0 means the constant compactBytes
	baseLevelBytes int64         // 0 means the constant baseLevelBytes
	ingestKeys     int64         // 0 means the constant ingestKeys
	streamBytes    int64         // commits with more bytes of rows are streamed; 0: what the memtables hold
	tableKeys      int64         // 0: streamTableKeys
	partBytes      int           // 0 means the constant partBytes
	host           *DB           // the database that holds the rows of a staged store
	complete       bool          // the defaults have been filled in
	refusesLarge   bool          // the caller has set MaxBatchBytes
	patience       time.Duration // how long readers are waited for, in tests; 0: lockPatience
}

func (o Options) withDefaults() (Options, error) {
	refuse := func(format string, args ...any) (Options, error) {
		return o, batch.NewError(batch.Permanent, batch.CodeConfiguration, "open", fmt.Errorf(format, args...), "")
	}
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	def := func(v *int64, d int64) {
		if *v == 0 {
			*v = d
		}
	}
	if !o.complete {
		o.complete, o.refusesLarge = true, o.MaxBatchBytes != 0
	}
	def(&o.CacheBytes, DefaultCacheBytes)
	o.MaxCacheBytes = max(o.MaxCacheBytes, o.CacheBytes)
	def(&o.MemTableBytes, DefaultMemTableBytes)
	def(&o.MaxSublevels, DefaultMaxSublevels)
	def(&o.MaxBatchBytes, DefaultMaxBatchBytes)
	def(&o.MinFreeBytes, DefaultMinFreeBytes)
	def(&o.ingestKeys, ingestKeys)
	def(&o.baseLevelBytes, baseLevelBytes)
	def(&o.compactBytes, compactBytes)
	def(&o.streamBytes, min(max(MemTables*o.MemTableBytes, minStreamBytes), journalBatchBytes/4))
	def(&o.tableKeys, streamTableKeys)
	o.partBytes = cmp.Or(o.partBytes, partBytes)
	if o.Journal != nil {
		o.MaxBatchBytes = min(o.MaxBatchBytes, journalBatchBytes)
	}
	if o.Shards == 0 {
		o.Shards = DefaultShards
	}
	if o.merge == nil {
		o.merge = aggcell.Merge
	}
	if o.Fatal == nil {
		logger := o.Logger
		o.Fatal = func(err error) {
			const message = "the database cannot continue; committed data is safe"
			if logger.IsError() {
				logger.Error(message, "error", err)
			} else { // the default logger discards everything
				fmt.Fprintf(os.Stderr, "tridentd: %s: %v\n", message, err)
			}
			os.Exit(1)
		}
	}
	switch {
	case o.Dir == "":
		return refuse("Options.Dir is empty")
	case o.Pipeline == "" && !o.ReadOnly:
		return refuse("Options.Pipeline is empty")
	case o.Journal != nil && o.ReadOnly:
		return refuse("Options.Journal and Options.ReadOnly are both set")
	case o.Shards < 1 || o.Shards > MaxShards:
		return refuse("Options.Shards is %d, expected 1 to %d", o.Shards, MaxShards)
	case o.CacheBytes < 0:
		return refuse("Options.CacheBytes is %d", o.CacheBytes)
	case o.MemTableBytes < 64<<10 || o.MemTableBytes > 1<<30:
		return refuse("Options.MemTableBytes is %d, expected 64 KiB to 1 GiB", o.MemTableBytes)
	case o.MaxSublevels < minSublevels:
		return refuse("Options.MaxSublevels is %d, at least %d are needed", o.MaxSublevels, minSublevels)
	case o.MaxBatchBytes < 1 || o.MaxBatchBytes > maxBatchBytes:
		return refuse("Options.MaxBatchBytes is %d, expected 1 to %d", o.MaxBatchBytes, int64(maxBatchBytes))
	}
	return o, nil
}

// pebbleFormat is the newest format of Pebble 2.1. It is named rather than taken as the newest, so that an upgrade
// of the library doesn't change what older builds can open.
const pebbleFormat = pebble.FormatValueSeparation

// l0Threshold is Pebble's L0CompactionThreshold, unless Options.MaxSublevels is lower. Pebble compacts level 0 when it
// has half that many sublevels.
const l0Threshold = 48

// l0FileThreshold is the number of tables in level 0 from which it is compacted, whatever its depth.
const l0FileThreshold = 500

// maxManifestBytes is the size from which Pebble may replace its MANIFEST with a snapshot. That file grows with each flush
// and compaction, and each base snapshot and savepoint has a copy of it.
const maxManifestBytes = 1 << 20

// baseLevelBytes is the size of the level into which level 0 is compacted.
const baseLevelBytes = 512 << 20

// minSublevels is the least Options.MaxSublevels.
const minSublevels = 8

// spareSublevels is the margin above Options.MaxSublevels for the batches in flight and the memtables. Beyond it,
// Pebble stalls writes and flushes, and that wait cannot be cancelled.
const spareSublevels = 32

// pebbleOptions are tuned for few, large, sorted, synced batches. These values differ from Pebble's defaults, which are
// in parentheses:
//
//   - Memtables of 16 MiB (4 MiB): a batch of 100,000 keys fits. Larger ones take more memory and are no faster,
//     because inserting takes longer. Up to MemTables of them (2) may wait for their flush before a commit waits.
//   - Level 0 is compacted from 24 sublevels on (2; the threshold is twice that): each flush covers all shards, so each
//     such compaction rewrites the whole level below.
//   - The level below it holds 512 MiB (64 MiB). A compaction of level 0 in a backlog would fill a smaller one at once,
//     and its rows would only be rewritten again.
//   - Level 0 stops writes a little above Options.MaxSublevels (12): in a backlog, the more sublevels are compacted at
//     once, the less often the level below is rewritten.
//   - Blocks of 8 KiB (4 KiB) and index blocks of 32 KiB (4 KiB), so that most tables have an index of one level.
//   - Ten bits of bloom filter per key (none): states are read by point lookups, mostly of keys that the cache misses
//     because they are new. See pointFilter.
//   - The fastest compression for the processor (Snappy), which is MinLZ except on arm64.
//   - Half the cores (1) compact at once, while the other half computes.
//   - Neither reads nor dense deletions start a compaction (both do): all tables overlap, so each such compaction would
//     rewrite the two top levels. The upkeep weighs that cost against the reads instead.
//
// As by default, the log is synced with each commit without a minimum interval between syncs, and all levels are
// compressed alike. Retention measures the ledger on disk, so its size must not depend on its level.
func pebbleOptions(o *Options, fs vfs.FS, logger pebble.Logger, listener *pebble.EventListener) *pebble.Options {
	p := &pebble.Options{
		FS:                          fs,
		Logger:                      logger,
		EventListener:               listener,
		Merger:                      newMerger(o.merge),
		Filters:                     earlierFilters(),
		FormatMajorVersion:          pebbleFormat,
		ErrorIfNotExists:            true,
		CacheSize:                   o.blockCacheBytes(),
		MaxOpenFiles:                maxOpenFiles(platform.OpenFileLimit()),
		MaxManifestFileSize:         maxManifestBytes,
		MemTableSize:                uint64(o.MemTableBytes),
		MemTableStopWritesThreshold: MemTables,
		L0CompactionThreshold:       int(min(l0Threshold, o.MaxSublevels)),
		L0StopWritesThreshold:       int(o.MaxSublevels + spareSublevels),
		L0CompactionFileThreshold:   l0FileThreshold,
		LBaseMaxBytes:               o.baseLevelBytes,
		CompactionConcurrencyRange:  func() (lower, upper int) { return 1, max(1, runtime.GOMAXPROCS(0)/2) },
	}
	// An ingested table waits for the flush of what it overlaps, so that no log ever refers to a table.
	p.Experimental.DisableIngestAsFlushable = func() bool { return true }
	p.Experimental.ReadSamplingMultiplier = -1
	p.Experimental.TombstoneDenseCompactionThreshold = -1
	p.Experimental.SpanPolicyFunc = splitAtRows
	p.Local.ReadaheadConfig = readahead()
	p.TargetFileSizes[0] = 4 << 20
	for i := range p.Levels {
		p.Levels[i].BlockSize = 8 << 10
		p.Levels[i].IndexBlockSize = 32 << 10
		p.Levels[i].Compression = func() *sstable.CompressionProfile { return sstable.FastestCompression }
		p.Levels[i].FilterPolicy = currentFilter
		p.Levels[i].FilterType = pebble.TableFilter
	}
	return p
}

// maxOpenFiles returns how many files a store may keep open, given the limit of the process. Pebble's default suffices
// for only a few gigabytes, beyond which most reads would first have to open their table. A process can have many stores,
// so each gets a small share.
func maxOpenFiles(limit uint64) int {
	const share, least, most = 8, 1000, 16 << 10
	return int(min(max(limit/share, least), most))
}

// readahead disables Pebble's speculative readahead, and leaves it to the kernel to recognize scans. Pebble mistakes
// the ascending seeks of a batch for a scan, and then makes system calls for blocks that are never read.
func readahead() *pebble.ReadaheadConfig {
	c := objstorageprovider.NewReadaheadConfig()
	c.Set(c.Informed(), objstorageprovider.NoReadahead)
	return c
}

// blockCacheBytes is the size of Pebble's cache. Pebble subtracts its memtables from it, usually two: the current one and
// one that it keeps for reuse, unless it only reads. A small cache gets a little more, for the Bloom filters of large tables.
func (o *Options) blockCacheBytes() int64 {
	size := o.CacheBytes
	if !o.ReadOnly {
		size += 2 * o.MemTableBytes
	}
	return max(size, min(max(2*o.CacheBytes, 2<<20), 8<<20))
}

// logger is Pebble's view of the Logger. Pebble reports failures of its own invariants, of the MANIFEST and of
// log rotation by Fatalf, and relies on it not to return.
type logger struct {
	hclog.Logger
	fatal func(error)
}

func (l logger) Infof(format string, args ...any)  { l.Debug(fmt.Sprintf(format, args...)) }
func (l logger) Errorf(format string, args ...any) { l.Warn(fmt.Sprintf(format, args...)) }

func (l logger) Fatalf(format string, args ...any) {
	l.fatal(fmt.Errorf(format, args...))
	runtime.Goexit() // Fatal returned although it must not: at least this goroutine ends
}

// throttle is how long a failed background job waits before Pebble tries it again.
const throttle = 50 * time.Millisecond

func (db *DB) listener() *pebble.EventListener {
	var stalled time.Time // when the last write stall was logged
	return &pebble.EventListener{
		BackgroundError: func(err error) {
			if errors.Is(err, errFenced) {
				select {} // the handle has been abandoned, and Pebble would retry forever
			}
			db.opts.Logger.Error("background work of the database failed", "error", err)
			db.fail(err)
			time.Sleep(throttle)
		},
		FlushEnd:        func(pebble.FlushInfo) { db.reshape() },
		TableIngested:   func(pebble.TableIngestInfo) { db.reshape() },
		CompactionBegin: func(pebble.CompactionInfo) { db.upkeep.NoteCompactionBegun() },
		CompactionEnd: func(pebble.CompactionInfo) {
			db.upkeep.NoteCompactionEnded()
			db.reshape()
		},
		DataCorruption: func(info pebble.DataCorruptionInfo) { db.fail(db.damagedBy(info.Path, info.Details)) },
		ManifestCreated: func(info pebble.ManifestCreateInfo) {
			if info.Err == nil {
				db.manifested.Store(true)
			}
		},
		WriteStallBegin: func(info pebble.WriteStallBeginInfo) {
			// During a backlog, stalls occur several times a second, so log them rarely. Pebble's mutex guards stalled.
			if time.Since(stalled) >= time.Minute {
				stalled = time.Now()
				db.opts.Logger.Warn("commits wait for the database's background work", "reason", info.Reason)
			}
		},
	}
}
