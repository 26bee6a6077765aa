package kafkasink

import (
	"context"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/sink"
)

// placement is a way to spread keys over a topic.
type placement struct {
	topicVersion
	partitions int32
}

// checkKeysStay fails if a batch writes a key whose row is in another partition of a topic with an Unverified layout. The
// rows of other keys do not count, because any producer may have placed them.
func (s *Sink) checkKeysStay(ctx context.Context, out *sink.Output, topic string) error {
	l, _ := s.watch.layoutOf(topic)
	if !l.Unverified || l.KeyPartitions == 0 {
		return nil
	}
	misplaced, err := s.misplacedKeys(ctx, placement{topicVersion{topic, l.ID}, l.KeyPartitions})
	if err != nil || len(misplaced) == 0 {
		return err
	}
	for _, r := range out.All() {
		former, found := misplaced[xxhash.Sum64String(string(s.keyHeadOf(r))+string(r.Key))]
		if found && r.Key != nil && s.topicOf(r) == topic {
			return s.cfg.movedKeyError(topic, former, l.KeyPartitions)
		}
	}
	return out.Err()
}

func (c *Config) movedKeyError(topic string, former, partitions int32) error {
	return c.placementError(topic, fmt.Errorf("a key has a row in partition %d, but would be written to another of the %d "+
		"partitions, so that row would never be replaced", former, partitions))
}

// placementError completes the error for rows that are not where the sink would write them.
func (c *Config) placementError(topic string, cause error) error {
	return phrase.NewError(batch.Permanent, batch.CodeConfiguration, "sending to topic "+topic,
		fmt.Errorf("%w; another client may have written to the topic, or it has gained partitions", cause),
		phrase.Of("if another client wrote the rows, set the sink's partitioner to that client's hash, such as crc32 for "+
			"librdkafka; if a sink wrote them and its consumer group still exists, grant Describe on that group; otherwise "+
			"write to a new topic or recreate this one. In the last two cases, if the pipeline has run before, also %s",
			cmdline.ResetSink(c.Sink).Run()))
}

// misplacedKeys returns placementScan.misplaced for a whole topic. It reads a topic once in a run, and verifies its layout if no
// row is misplaced. After an error, the next call continues the scan.
func (s *Sink) misplacedKeys(ctx context.Context, p placement) (map[uint64]int32, error) {
	scan := s.placementScans[p]
	if scan == nil {
		scan = newPlacementScan(p, &s.cfg)
		s.placementScans[p] = scan
		s.log.Info("reading the topic, to check that no key would move to another partition", "topic", p.name)
	}
	err := scan.readRest(ctx, s.client)
	switch {
	case isDenied(err):
		return nil, batch.NewError(batch.Permanent, batch.CodeUnauthorized, "sending to topic "+p.name,
			fmt.Errorf("the topic already has records, and the sink cannot check that it would write each key to the "+
				"partition of its row: %w", err),
			"grant Read on the topic, or write to an empty one")
	case err != nil:
		return nil, fmt.Errorf("checking the keys of topic %s, after %s: %w", p.name, phrase.Records(scan.records), err)
	case scan.hasTooManyMisplaced():
		return nil, s.cfg.placementError(p.name, fmt.Errorf("more than %s keys have their rows in other partitions than "+
			"the sink would choose", phrase.Int(maxMisplacedKeys)))
	case len(scan.misplaced) == 0:
		s.watch.markVerified(p.name)
	}
	return scan.misplaced, nil
}

// markVerified ends the checks of a topic's keys.
func (w *lossWatch) markVerified(topic string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := w.layouts[topic]
	l.Unverified = false
	w.setLayout(topic, l)
}

// revokeChoice makes the sink choose the partitions for a topic's keys again.
func (w *lossWatch) revokeChoice(topic string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := w.layouts[topic]
	l.KeyPartitions = 0
	w.setLayout(topic, l)
}
