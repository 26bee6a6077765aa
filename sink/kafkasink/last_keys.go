package kafkasink

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/client/kafkaconn"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

type port = sinkport.Port

// abilities has the methods of a Sink that only the runtime calls.
type abilities struct{ producer }

var _ sinkport.KeyScanner = abilities{}

// KeyOf implements sinkport.Log.
func (s abilities) KeyOf(r *sink.Record) sinkport.LogKey {
	s.mu.Lock()
	defer s.mu.Unlock()
	return sinkport.LogKey{Topic: cmp.Or(r.Topic, s.cfg.Topic), Key: string(s.keyHeadOf(r)) + string(r.Key)}
}

// LastKeys implements sinkport.Log. It returns the keys of the sink's last committed transaction in each partition. The
// producer ID tells the sink's records from those of other writers, because it stays with the transactional ID.
func (s abilities) LastKeys(ctx context.Context, topics []string) (map[sinkport.LogKey]bool, error) {
	const op = "reading the last batch"
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.client == nil {
		return nil, s.failure(op, errUnclaimed)
	}
	scans, err := s.planScans(ctx, topics)
	if err != nil {
		return nil, s.failure(op, err)
	}
	keys := map[sinkport.LogKey]bool{}
	for _, scan := range scans {
		if err := scan.run(ctx, &s.cfg, scan.take); err != nil {
			return nil, s.failure(op, err)
		}
		maps.Copy(keys, scan.keys)
	}
	return keys, nil
}

// ScanKeys implements sinkport.KeyScanner.
func (s abilities) ScanKeys(ctx context.Context, topics []string, found func(sinkport.LogKey, bool)) error {
	const op = "reading the topic's keys"
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.client == nil {
		return s.failure(op, errUnclaimed)
	}
	scans, err := s.planScans(ctx, topics)
	if err != nil {
		return s.failure(op, err)
	}
	take := func(r *kgo.Record) {
		if r.Key != nil && !r.Attrs.IsControl() {
			found(sinkport.LogKey{Topic: r.Topic, Key: string(r.Key)}, r.Value == nil)
		}
	}
	for _, scan := range scans {
		if err := scan.run(ctx, &s.cfg, take); err != nil {
			return s.failure(op, err)
		}
	}
	return nil
}

// planScans returns a scan for each partition that has records, in topics and in the sink's default topic.
func (s *Sink) planScans(ctx context.Context, topics []string) (scans []keyScan, _ error) {
	if !slices.Contains(topics, s.cfg.Topic) {
		topics = append(slices.Clip(topics), s.cfg.Topic)
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	producer, _, err := s.client.ProducerID(ctx)
	if err != nil {
		return nil, err
	}
	admin := kadm.NewClient(s.client)
	starts, err := admin.ListStartOffsets(ctx, topics...)
	if err := cmp.Or(err, starts.Error()); err != nil {
		return nil, err
	}
	ends, err := admin.ListEndOffsets(ctx, topics...)
	if err := cmp.Or(err, ends.Error()); err != nil {
		return nil, err
	}
	ends.Each(func(end kadm.ListedOffset) {
		if start, _ := starts.Lookup(end.Topic, end.Partition); start.Offset < end.Offset {
			scans = append(scans, keyScan{end: end, producer: producer})
		}
	})
	return scans, nil
}

// keyScan finds the keys of a producer's last committed transaction in one partition.
type keyScan struct {
	end      kadm.ListedOffset
	producer int64

	keys          map[sinkport.LogKey]bool
	inTransaction bool
}

// run passes the partition's committed records and transaction markers to take.
func (k *keyScan) run(ctx context.Context, cfg *Config, take func(*kgo.Record)) error {
	from := map[string]map[int32]kgo.Offset{k.end.Topic: {k.end.Partition: kgo.NewOffset().AtStart()}}
	consumer, err := kafkaconn.NewClient(cfg.Pipeline, append(slices.Clone(cfg.Client),
		kgo.ConsumePartitions(from), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())...)
	if err != nil {
		return err
	}
	defer consumer.Close()
	for {
		// Another producer's open transaction can delay a fetch until it times out.
		waiting, cancel := context.WithTimeout(ctx, cfg.Timeout+cfg.TransactionTimeout)
		fetches := consumer.PollFetches(waiting)
		cancel()
		if err := fetches.Err(); err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			take(r)
			if r.Offset >= k.end.Offset-1 {
				return nil
			}
		}
	}
}

func (k *keyScan) take(r *kgo.Record) {
	key := sinkport.LogKey{Topic: r.Topic, Key: string(r.Key)}
	if r.ProducerID != k.producer {
		if k.keys[key] && !r.Attrs.IsControl() {
			k.keys[key] = false
		}
		return
	}
	if r.Attrs.IsControl() {
		k.inTransaction = false
		return
	}
	if !k.inTransaction {
		k.inTransaction = true
		k.keys = map[sinkport.LogKey]bool{}
	}
	k.keys[key] = true
}
