package kafkasink

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/kafkaconn"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

// Sink writes to Kafka. See the package's documentation for what it guarantees.
type Sink struct {
	port
	cfg Config
	log hclog.Logger

	watch        *lossWatch
	stopWatching func()

	identities map[string]sinkport.TopicIdentity // the results of Identify

	unplaced sync.Map // the error of each *kgo.Record on which Config.Partitioner has failed

	mu         sync.Mutex
	client     *kgo.Client   // created by a claim; nil before the first claim and after a failure
	progress   sink.Progress // as the group holds it; valid if there is a client
	epoch      batch.Epoch   // of the last claim, even if that has failed; 0 before the first, and once it is fenced
	open       *sink.Progress
	timeouts   timeouts
	began      time.Time  // when the latest batch was begun
	pending    tails      // of the open transaction
	bare       bool       // the open transaction has no records, so the client does not know of it
	txid       batch.Txid // selects the partition for records without a key
	head       []byte     // the result of Config.Head
	keyHead    []byte     // the result of Config.KeyHead
	closing    chan struct{}
	refresh    sync.WaitGroup
	rules      map[string]topicRules // by topic; valid if there is a client
	rulesSince time.Time             // when rules was last empty
	// pieceBytes, if not 0, limits what is sent at once, because a topic has refused the client's full record batches.
	pieceBytes    int
	pastRetention map[string]bool // the topics that checkRetention has warned of
	attemptedAt   time.Time       // when the sink last began to check or send a batch: see timestamp
	unknownPolicy map[string]bool // the topics that warnOfUnknownPolicy has warned of

	placementScans map[placement]*placementScan // see misplacedKeys

	// connected is set once a claim or a batch has succeeded in this run, and sent once a batch has. See denied.
	connected, sent atomic.Bool
}

var _ sink.Screener = (*Sink)(nil)

// New returns a transactional sink. It does not connect.
func New(cfg Config) (*Sink, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	s := newSink(cfg)
	s.refresh.Go(s.keepAlive)
	return s, nil
}

// newSink returns a sink with validated settings. The caller closes it.
func newSink(cfg Config) *Sink {
	s := &Sink{cfg: cfg, log: cfg.Logger, closing: make(chan struct{})}
	s.timeouts = newTimeouts(cfg.TransactionTimeout)
	s.identities = map[string]sinkport.TopicIdentity{}
	s.pastRetention = map[string]bool{}
	s.placementScans = map[placement]*placementScan{}
	s.unknownPolicy = map[string]bool{}
	s.watch = newLossWatch(&s.cfg)
	s.stopWatching = s.watch.start()
	s.port = sinkport.New(s, abilities{producer{s}})
	return s
}

// Progress implements sink.Sink.
func (s *Sink) Progress(ctx context.Context) (sink.Progress, error) {
	return s.readProgress(ctx, false)
}

// StableProgress is like Progress, but waits for a transaction that is open or is being completed. It therefore shows
// every commit that has returned. The engine calls it before it concludes that a cluster's output is missing.
func (s *Sink) StableProgress(ctx context.Context) (sink.Progress, error) {
	return s.readProgress(ctx, true)
}

func (s *Sink) readProgress(ctx context.Context, stable bool) (sink.Progress, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	client, err := kafkaconn.NewClient(s.cfg.Pipeline, append(slices.Clone(s.cfg.Client), kgo.MaxVersions(versions()))...)
	if err != nil {
		return sink.Progress{}, configError("kafka", "correct the client's options", "%w", err)
	}
	defer client.Close()
	p, err := s.fetch(ctx, client, stable)
	if err != nil {
		return sink.Progress{}, s.failure("reading the progress", err)
	}
	return p, nil
}

// Claim implements sink.Sink.
func (s *Sink) Claim(ctx context.Context, epoch batch.Epoch) (sink.Progress, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.claim(ctx, epoch)
}

// claim is Claim. REQUIRES: s.mu is held.
func (s *Sink) claim(ctx context.Context, epoch batch.Epoch) (sink.Progress, error) {
	s.drop()
	s.epoch = epoch
	// The timeout includes the time that the brokers take to resolve the previous producer's transaction.
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	fail := func(op string, err error) (sink.Progress, error) {
		s.drop()
		if batch.CodeOf(err) == batch.CodeDeposed {
			s.epoch = 0
		}
		return sink.Progress{}, s.failure(op, err)
	}
	id := kgo.TransactionalID(TransactionalID(s.cfg.Pipeline, s.cfg.Sink))
	if err := s.connect(ctx, id, kgo.TransactionTimeout(s.timeouts.next)); err != nil {
		return fail("the records' schema", err)
	}
	client := s.client
	// Look for a higher epoch first, because taking the transactional ID would abort that run's transaction. This read
	// may be stale, so the progress is read again once the ID is ours.
	if p, err := s.fetch(ctx, client, false); err == nil && p.Epoch > epoch {
		return fail("claim", sink.Deposed("topic "+s.cfg.Topic, p.Epoch, epoch))
	}
	if _, _, err := client.ProducerID(ctx); err != nil {
		if errors.Is(err, kerr.InvalidTransactionTimeout) {
			limit := brokersLimit(ctx, client)
			if s.timeouts.refused(limit) {
				return s.claim(ctx, epoch)
			}
			err = s.tooLong(limit, err)
		}
		return fail("claiming the transactional id", err)
	}
	s.timeouts.current = s.timeouts.next
	p, err := s.fetch(ctx, client, true)
	if err != nil {
		return fail("reading the progress", err)
	}
	if p.Epoch > epoch {
		return fail("claim", sink.Deposed("topic "+s.cfg.Topic, p.Epoch, epoch))
	}
	stored, topic, err := s.fetchTails(ctx)
	if err != nil {
		return fail("reading the progress", err)
	}
	s.watch.restore(topic, p.Txid)
	s.watch.restoreKeyEncoding(topic.Keys, p.Txid, s.keyHead)
	s.watch.committed(stored)
	s.watch.resolveOffers(p)
	if err := s.watch.checkTopics(ctx, client); err != nil {
		return fail("metadata", err)
	}
	if !s.connected.Load() { // a loss does not fail the claim, because starting over needs one
		s.watch.checkAll(ctx)
	}
	if p.Epoch < epoch {
		p.Epoch = epoch
		if err := s.commitProgress(ctx, p); err != nil {
			return fail("claiming the progress", err)
		}
	}
	s.progress = p
	s.connected.Store(true)
	return p, nil
}

const (
	maxBuffered = 1 << 17 // records
	// transactionBackoff is the pause before a retry while the brokers finish the previous transaction. Under a backlog,
	// that happens for nearly every batch.
	transactionBackoff = 2 * time.Millisecond
	// metadataMinAge is the least time between two lookups of the leaders. A batch may wait that long when one has moved.
	metadataMinAge = time.Second
)

// connect creates the producer and fetches the prefixes of values and keys.
func (s *Sink) connect(ctx context.Context, opts ...kgo.Opt) error {
	// The batch is in memory anyway, so the client buffers much of it and sends full record batches.
	defaults := []kgo.Opt{
		kgo.MaxBufferedRecords(maxBuffered), kgo.ConcurrentTransactionsBackoff(transactionBackoff),
		kgo.MetadataMinAge(metadataMinAge),
	}
	client, err := kafkaconn.NewClient(s.cfg.Pipeline, slices.Concat(defaults, s.cfg.Client, s.timeouts.options(), opts, []kgo.Opt{
		kgo.MaxVersions(versions()),
		kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.ProducerBatchCompression(codecs[s.cfg.Compression]),
		kgo.ProducerBatchMaxBytes(s.cfg.MaxRecordBytes),
		kgo.RecordPartitioner(s.partitioner()),
	})...)
	if err != nil {
		return configError("kafka", "correct the client's options", "%w", err)
	}
	s.client, s.rules = client, map[string]topicRules{}
	s.rulesSince = time.Now()
	s.watch.use(client)
	if s.cfg.Head != nil {
		s.head, err = s.cfg.Head(ctx)
	}
	if s.cfg.KeyHead != nil && err == nil {
		s.keyHead, err = s.cfg.KeyHead(ctx)
	}
	return err
}

// describeTimeout limits a request for the configuration of a topic or a broker. The sink can work without the answer.
const describeTimeout = 5 * time.Second

// drop closes the client. Any open transaction is left for the next claim or the brokers to resolve.
func (s *Sink) drop() {
	if s.client != nil {
		s.client.Close()
	}
	s.client, s.open = nil, nil
}

var errUnclaimed = errors.New("the sink isn't claimed")

// Prepare implements sink.Sink. It fails permanently if a topic refuses a record.
func (s *Sink) Prepare(ctx context.Context, out *sink.Output) error {
	_, err := s.Screen(ctx, out, 1)
	return err
}

// Streamer implements sink.Streamer.
func (s *Sink) Streamer() sink.Streamer { return s }

// Screen implements sink.Screener. A topic can refuse a record for its size, its timestamp or its lack of a key, and a
// broker can validate its content.
func (s *Sink) Screen(ctx context.Context, out *sink.Output, limit int) ([]sink.Refusal, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.client == nil {
		return nil, s.failure("prepare", errUnclaimed)
	}
	if err := s.watch.lossBefore(out.Txid); err != nil {
		return nil, err
	}
	s.began = time.Now()
	refused, err := s.screen(ctx, out, max(limit, 1))
	if err != nil {
		s.timeouts.failed(time.Since(s.began))
		// The transaction stays open until the next claim resolves it.
		s.drop()
		return nil, s.failure("sending the batch", err)
	}
	return refused.report(limit)
}

func (s *Sink) screen(ctx context.Context, out *sink.Output, limit int) (refusals, error) {
	if refused := s.checkRecords(ctx, out, limit); len(refused) > 0 {
		return refused, nil
	}
	if err := s.settleLayouts(ctx, out); err != nil {
		return nil, err
	}
	for {
		cause := s.prepare(ctx, out)
		if !refusesRecords(cause) {
			return nil, cause
		}
		before := s.pieceBytes
		refused, err := s.search(ctx, out, limit)
		if err != nil || len(refused) > 0 {
			s.pieceBytes = before // one large record is no reason to send all later batches in pieces
			return refused, err
		}
		if s.pieceBytes == before {
			return nil, batch.NewError(batch.Transient, batch.CodeUnavailable, "sending the batch",
				fmt.Errorf("the brokers refused the batch, and then accepted each of its records: %w", cause), "")
		}
	}
}

func (s *Sink) prepare(ctx context.Context, out *sink.Output) error {
	// The brokers abort a transaction after this timeout, so there is no point in waiting longer.
	ctx, stop := context.WithTimeout(ctx, s.timeouts.current)
	defer stop()
	s.bare = out.Count == 0 && len(out.Parts) == 0 && out.Stream == nil
	sent := produced{}
	if !s.bare {
		if err := s.client.BeginTransaction(); err != nil {
			return err
		}
		if err := s.produce(ctx, out, sent); err != nil {
			return err
		}
	}
	answering, done := context.WithTimeout(ctx, s.cfg.Timeout)
	defer done()
	p := sink.Progress{Txid: out.Txid, Epoch: out.Epoch, Chain: out.Chain}
	newer, err := s.watch.advance(answering, s.client, out.Txid, sent)
	if err != nil {
		return err
	}
	if err := s.write(answering, p, newer); err != nil {
		return err
	}
	s.open = &p
	s.pending = newer
	s.watch.offer(p, newer)
	s.sent.Store(true)
	return nil
}

// Commit implements sink.Sink.
func (s *Sink) Commit(ctx context.Context) error { return s.end(ctx, kgo.TryCommit) }

// Abort implements sink.Sink.
func (s *Sink) Abort(ctx context.Context) error { return s.end(ctx, kgo.TryAbort) }

func (s *Sink) end(ctx context.Context, how kgo.TransactionEndTry) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.client == nil || s.open == nil {
		return s.failure("ending the transaction", errUnclaimed)
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	p := *s.open
	s.open = nil
	end := s.client.EndTransaction
	if s.bare {
		end = s.endBare
	}
	if err := end(ctx, how); err != nil {
		s.timeouts.failed(time.Since(s.began))
		s.drop()
		return s.failure("ending the transaction", err)
	}
	if how == kgo.TryCommit {
		s.timeouts.committed(time.Since(s.began))
		s.progress = p
		s.watch.restore(layout{}, p.Txid)
		s.watch.committed(s.pending)
	}
	return nil
}

// Forget implements sink.Sink.
func (s *Sink) Forget(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.client == nil {
		return s.failure("forget", errUnclaimed)
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	p := sink.Progress{Epoch: s.progress.Epoch}
	s.watch.forget()
	if err := s.commitProgress(ctx, p); err != nil {
		s.drop()
		return s.failure("resetting the progress", err)
	}
	s.progress = p
	return nil
}

// Close implements sink.Sink. It leaves an open transaction for the brokers or the next claim to resolve.
func (s *Sink) Close(context.Context) error {
	close(s.closing)
	s.stopWatching()
	s.refresh.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drop()
	return nil
}

// keepAlive writes the progress again from time to time, so that it doesn't expire while nothing is sent.
func (s *Sink) keepAlive() {
	t := time.NewTicker(refreshEvery)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			s.refreshProgress()
		case <-s.closing:
			return
		}
	}
}

// refreshProgress rewrites the unchanged progress. If an earlier failure has ended the claim, it claims the sink first.
// It cannot leave that to the next batch with output, because the group may expire before one arrives.
func (s *Sink) refreshProgress() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.epoch == 0 || s.open != nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), s.cfg.Timeout)
	defer cancel()
	known := s.progress
	if s.client == nil {
		if _, err := s.claim(ctx, s.epoch); err != nil {
			s.log.Warn("cannot reclaim the sink to keep its progress from expiring", "error", err)
			return
		}
	}
	if err := s.commitProgress(ctx, s.progress); err != nil {
		s.log.Warn("cannot refresh the sink's progress, which expires unless it is rewritten periodically; retrying later",
			"error", s.failure("refresh", err))
		s.drop()
	}
	if s.progress != known { // the claim found a progress that the engine does not know, so make it claim again
		s.drop()
		s.progress = known
	}
}

// partitioner assigns a record with a key to a partition by the key's hash. All records of a batch that have no key go
// to one partition, chosen by the txid, so that a retry uses the same partition.
//
// Until then, a record's Partition holds layout.KeyPartitions, so that the partitioner needs no lock.
func (s *Sink) partitioner() kgo.Partitioner {
	keyed := kgo.StickyKeyPartitioner(s.cfg.Partitioner)
	return kgo.BasicConsistentPartitioner(func(topic string) func(*kgo.Record, int) int {
		of := keyed.ForTopic(topic)
		return func(r *kgo.Record, n int) int {
			if r.Key == nil {
				return int(uint64(s.txid) % uint64(n))
			}
			if r.Partition > 0 {
				n = min(n, int(r.Partition))
			}
			return s.partitionOf(of, r, n)
		}
	})
}

// partitionOf calls the user's partitioner, possibly in a goroutine of the client. If that fails, it notes the cause
// and returns -1, for which the client fails the record.
func (s *Sink) partitionOf(of kgo.TopicPartitioner, r *kgo.Record, n int) (partition int) {
	defer func() {
		var cause error
		switch v := recover(); {
		case v != nil:
			cause = fmt.Errorf("the partitioner panicked: %v", v)
		case partition < 0 || partition >= n:
			cause = fmt.Errorf("the partitioner chose partition %d of %d", partition, n)
		default:
			return
		}
		s.unplaced.Store(r, batch.NewError(batch.Permanent, batch.CodeUserError, "sending to topic "+r.Topic, cause,
			"fix the function and start again"))
		partition = -1
	}()
	return of.Partition(r, n)
}
