package kafkasink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// An unclean leader election can remove records that the brokers have acknowledged. The sink's progress is in another
// partition, and does not show that. The sink therefore keeps the tail of its output in each partition, and validates
// it as a consumer validates its position: after an election, the tail's leader epoch must not end before the tail.

const (
	// lossCheckEvery is the time between two checks of all tails. A batch also checks those that it replaces.
	lossCheckEvery = 10 * time.Second
	// lossCheckTimeout bounds such a check. Partitions that do not answer are left to the next one.
	lossCheckTimeout = 3 * time.Second
	// shownLosses bounds the list of partitions in a message.
	shownLosses = 8
)

// topicPartition identifies a partition that the sink writes to.
type topicPartition struct {
	topic  string
	number int32
}

func (p topicPartition) compare(o topicPartition) int {
	return cmp.Or(cmp.Compare(p.topic, o.topic), cmp.Compare(p.number, o.number))
}

// tail is the end of the sink's output in a partition. The zero value means that there is none.
type tail struct {
	End int64 `json:"end"` // the offset after the last record
	// Epoch is the partition's leader epoch just after that record was written.
	Epoch int32 `json:"leader_epoch"`
	// Txid is that of the record's batch, but above the Config.AcceptLossUpTo with which it was written. That setting
	// thus never covers later output, although txids begin again when the pipeline starts over.
	Txid batch.Txid `json:"txid"`
}

type tails map[topicPartition]tail

// lossWatch holds the tails of the committed output, and validates them. It is safe for concurrent use.
type lossWatch struct {
	cfg *Config

	mu        sync.Mutex  // guards the fields below; never held during I/O
	client    *kgo.Client // the sink's latest client, which may be closed; nil before the first
	tails     tails
	losses    []string          // of the first check that has found any
	lastLost  batch.Txid        // the highest tail.Txid among them
	layouts   map[string]layout // by topic
	unsaved   bool              // the note differs from the one in the store
	recreated []string          // the topics that were recreated and must not lose output
	siblings  []*lossWatch      // see PlaceKeysLike

	consulted map[topicVersion][]precedent // from the notes of the pipeline's sinks
	copied    storedLayout                 // see copyToNote

	writtenKeys keyEncoding // of the output so far
	currentKeys keyEncoding // of further output
}

func newLossWatch(cfg *Config) *lossWatch {
	return &lossWatch{cfg: cfg, tails: tails{}, layouts: map[string]layout{}, consulted: map[topicVersion][]precedent{}}
}

// Loss implements sinkport.LossWatcher.
func (s producer) Loss() error { return s.watch.Loss() }

// Loss returns the first loss that has been found and is not accepted, or nil.
func (w *lossWatch) Loss() error { return w.lossBefore(1) }

// lossBefore is like Loss, but its remedy covers all batches before next. In a cluster, the sinks of other slots may
// have lost later output than this one, and they share the setting.
func (w *lossWatch) lossBefore(next batch.Txid) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.recreated) > 0 {
		return w.cfg.recreatedError(w.recreated[0])
	}
	if w.writtenKeys != w.currentKeys {
		return w.cfg.keyEncodingError(w.writtenKeys, w.currentKeys)
	}
	if w.losses == nil {
		return nil
	}
	return w.cfg.lossError(w.losses, max(w.lastLost, next-1))
}

func (w *lossWatch) use(client *kgo.Client) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.client = client
}

// committed notes the tails of output that has committed.
func (w *lossWatch) committed(newer tails) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for p, t := range newer {
		w.tails[p] = t
		w.wrote(p.topic)
	}
}

// all returns a copy of the tails.
func (w *lossWatch) all() tails {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.tails)
}

// of returns the tail in one partition.
func (w *lossWatch) of(p topicPartition) tail {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.tails[p]
}

// forget ceases to watch the output so far. It keeps zero tails, with which the stored ones are overwritten.
func (w *lossWatch) forget() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for p := range w.tails {
		w.tails[p] = tail{}
	}
	w.losses = nil
	w.writtenKeys = w.currentKeys
	for topic, l := range w.layouts { // the keys stay in their partitions, because the topic keeps the output
		l.written = false
		l.offered = batchID{}
		w.setLayout(topic, l)
	}
	for _, topic := range w.recreated {
		w.dropLayout(topic)
	}
	w.recreated = nil
}

// start checks all tails regularly, until stop is called.
func (w *lossWatch) start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		ticker := time.NewTicker(lossCheckEvery)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				w.checkAll(ctx)
			case <-ctx.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// checkAll validates the topics, and the tails in all partitions whose leaders answer. Loss has the result.
func (w *lossWatch) checkAll(ctx context.Context) {
	w.mu.Lock()
	client := w.client
	w.mu.Unlock()
	if client == nil {
		return
	}
	comparing, cancel := context.WithTimeout(ctx, lossCheckTimeout)
	defer cancel()
	uncompared := w.checkTopics(comparing, client)
	partitions := slices.Collect(maps.Keys(w.all()))
	listing, cancel := context.WithTimeout(ctx, lossCheckTimeout)
	defer cancel()
	heads, unlisted := logHeads(listing, client, partitions)
	validating, cancel := context.WithTimeout(ctx, lossCheckTimeout)
	defer cancel()
	if err := errors.Join(uncompared, unlisted, w.validate(validating, client, heads)); err != nil {
		w.cfg.Logger.Debug("some partitions were not checked for lost records", "error", err)
	}
}

// errBatchLost is the cause of a transient failure. The batch has not committed, so it can still be sent again.
var errBatchLost = errors.New("the brokers may have lost records that they had just acknowledged")

func batchLost(p topicPartition, evidence string) error {
	cause := fmt.Errorf("%w: topic %s partition %d %s", errBatchLost, p.topic, p.number, evidence)
	return batch.NewError(batch.Transient, batch.CodeUnavailable, "sending the batch", cause,
		"the batch is sent again; check whether the topic allows unclean leader elections")
}

// advance returns the tails of a batch that has just been produced. It first validates the tails that they will replace,
// because no later check could.
func (w *lossWatch) advance(ctx context.Context, client *kgo.Client, txid batch.Txid, sent produced) (tails, error) {
	heads, err := logHeads(ctx, client, slices.Collect(maps.Keys(sent)))
	if err == nil {
		w.checkRewound(heads, sent)
		err = w.validate(ctx, client, heads)
	}
	if err = cmp.Or(w.lossBefore(txid), err); err != nil {
		return nil, err
	}
	newer := tails{}
	for p, head := range heads {
		// After an election since the records were written, the tail would get the new epoch and never be doubted.
		previous := w.of(p)
		sameLeader := previous.End > 0 && previous.Epoch == head.epoch
		if !sameLeader && head.end < sent[p].end {
			return nil, batchLost(p, fmt.Sprintf("went back from offset %d to %d", sent[p].end, head.end))
		}
		// The end of a new leader's log proves nothing, because other producers may have written to those offsets.
		if !sameLeader && sent[p].replacedBy(head) {
			return nil, batchLost(p, "has changed its leader during the batch")
		}
		newer[p] = tail{End: sent[p].end, Epoch: head.epoch, Txid: max(txid, w.cfg.AcceptLossUpTo+1)}
	}
	return newer, nil
}

// validate checks the tails in the partitions whose leader epochs have risen since. Loss has the result. The error
// is that of a partition which could not be checked.
func (w *lossWatch) validate(ctx context.Context, client *kgo.Client, heads map[topicPartition]logHead) error {
	doubted := tails{}
	for p, head := range heads {
		if t := w.of(p); t.End > 0 && head.epoch > t.Epoch {
			doubted[p] = t
		}
	}
	ends, err := epochEnds(ctx, client, doubted)
	for p, end := range ends {
		if end > 0 || heads[p].end < doubted[p].End {
			continue
		}
		intact, unread := w.cfg.stillHas(ctx, client, p, doubted[p])
		if intact {
			w.confirm(p, doubted[p], heads[p].epoch)
		}
		if intact || unread != nil {
			delete(ends, p)
		}
		err = cmp.Or(err, unread)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	var losses []string
	var last batch.Txid
	for _, p := range slices.SortedFunc(maps.Keys(ends), topicPartition.compare) {
		t := doubted[p]
		if ends[p] >= t.End || w.tails[p] != t {
			continue
		}
		text := fmt.Sprintf("the log of topic %s partition %d was truncated at offset %d, and the sink had written up to %d",
			p.topic, p.number, ends[p], t.End)
		if t.Txid > w.cfg.AcceptLossUpTo {
			losses = append(losses, text)
			last = max(last, t.Txid)
			continue
		}
		w.cfg.Logger.Warn("continuing without lost output, as the sink's settings allow", "loss", text)
		t.End = ends[p]
		w.tails[p] = t
	}
	if len(losses) > 0 && w.losses == nil {
		w.losses = losses
		w.lastLost = last
		w.cfg.Logger.Error("the brokers have lost output of the sink", "error", w.cfg.lossError(losses, last))
	}
	return err
}

// confirm notes that the leader of an epoch has a tail, so that the log is read only once for each election.
func (w *lossWatch) confirm(p topicPartition, t tail, epoch int32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.tails[p] == t {
		t.Epoch = epoch
		w.tails[p] = t
	}
}

// lossError returns the error for truncated partitions. No batch after last has lost records.
func (c *Config) lossError(losses []string, last batch.Txid) error {
	if more := len(losses) - shownLosses; more > 0 {
		losses = append(slices.Clone(losses[:shownLosses]), fmt.Sprintf("and %d more", more))
	}
	txid := fmt.Sprint(uint64(last))
	setting := phrase.Option("accept_loss_up_to", txid).InGo("kafka.Target.AcceptLossUpTo(" + txid + ")")
	accept := phrase.Of("%s on the sink, and start again", phrase.Set(setting))
	if c.Plain { // it stores no tails
		accept = phrase.Plain("start again")
	}
	if c.Deletes {
		accept = phrase.Of("%s; to write the rows of a sink that upserts again, %s", accept, cmdline.ResetSink(c.Sink).Run())
	}
	return phrase.NewError(batch.Permanent, batch.CodeLogTruncated, "checking the output",
		fmt.Errorf("the brokers have lost acknowledged output of batches up to txid %d, as in an unclean leader election: %s",
			last, strings.Join(losses, "; ")),
		phrase.Of("to continue without the lost records, %s; to write all output again, %s, "+
			"or give the pipeline a new name if it runs as a cluster", accept, cmdline.StartOver))
}
