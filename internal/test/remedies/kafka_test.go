package remedies

import (
	"bytes"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
)

// kafkaProject counts the events of the topics t and u of an embedded broker.
type kafkaProject struct {
	*project
	broker string
}

// countingTopics returns a project that has committed the event a of topic t.
func countingTopics(t *testing.T, sinks string) kafkaProject {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t", "u"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	p := kafkaProject{broker: cluster.ListenAddrs()[0]}
	p.project = counting(t, "connector = 'kafka', topics = 't, u', brokers = '"+p.broker+"'", sinks)
	p.produce("t", "a")
	p.run().succeeds()
	return p
}

func (p kafkaProject) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(p.broker))...)
	p.check(err)
	p.t.Cleanup(client.Close)
	return client
}

func (p kafkaProject) produce(topic, letters string, options ...kgo.Opt) {
	client := p.client(options...)
	for event := range strings.Lines(events(letters)) {
		p.check(client.ProduceSync(p.t.Context(), &kgo.Record{Topic: topic, Value: []byte(event)}).FirstErr())
	}
}

func (p kafkaProject) deleteTopic(topic string) {
	_, err := kadm.NewClient(p.client()).DeleteTopic(p.t.Context(), topic)
	p.check(err)
}

func (p kafkaProject) createTopic(topic string) {
	_, err := kadm.NewClient(p.client()).CreateTopic(p.t.Context(), 1, 1, nil, topic)
	p.check(err)
}

// continuesAfterLosingADeliveredBatch lets lose destroy the input of a batch that one of two sinks has.
func continuesAfterLosingADeliveredBatch(t *testing.T, code batch.Code, lose func(kafkaProject)) {
	p := countingTopics(t, twoSinks)
	p.produce("t", "b")
	p.leaveRecorded("two")
	p.deliverExcept("two")
	lose(p)
	p.produce("t", "c")

	p.run().fails(code).
		follow("offsets reset").fails(batch.CodeConfiguration).
		follow("abandon").fails(batch.CodeSinkAhead).
		follow("abandon").succeeds()
	p.run().fails(batch.CodeSinkAhead).follow("sinks reset").fails(batch.CodeSinkDiffers).follow("sinks reset").succeeds()
	p.run().fails(code).follow("offsets reset").succeeds()
	p.continuesWith("a,1 c,1")
	p.tableHolds("one", "a,1 c,1")
	p.tableHolds("two", "a,1 c,1")
}

func TestRemedyForOutOfRangeWithADeliveredBatch(t *testing.T) {
	t.Parallel()
	continuesAfterLosingADeliveredBatch(t, batch.CodeOutOfRange, func(p kafkaProject) {
		var start kadm.Offsets
		start.AddOffset("t", 0, 2, -1)
		_, err := kadm.NewClient(p.client()).DeleteRecords(t.Context(), start)
		p.check(err)
	})
}

func TestRemedyForTopicChangedWithADeliveredBatch(t *testing.T) {
	t.Parallel()
	continuesAfterLosingADeliveredBatch(t, batch.CodeTopicChanged, func(p kafkaProject) {
		p.deleteTopic("t")
		p.createTopic("t")
	})
}

func TestRemedyForTopicMissingAfterItWasRead(t *testing.T) {
	t.Parallel()
	p := countingTopics(t, "")
	p.deleteTopic("t")
	p.produce("u", "b")
	p.run().fails(batch.CodeTopicMissing).says("remove it from the source's topics")
	p.edit("'t, u'", "'u'")
	p.continuesWith("a,1 b,1")
}

// brokenCompressor is the bug of a producer whose record batches have a valid checksum, and cannot be decompressed.
type brokenCompressor struct{}

func (brokenCompressor) Compress(*bytes.Buffer, []byte, ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	return []byte("no"), kgo.CodecGzip
}

func TestRemedyForBadRecordBatchInKafka(t *testing.T) {
	t.Parallel()
	p := countingTopics(t, "")
	p.produce("t", "b", kgo.WithCompressor(brokenCompressor{}))
	p.produce("t", "c")
	p.run().fails(batch.CodeBadRecord).follow("offsets reset", "OFFSET", "2").succeeds()
	p.continuesWith("a,1 c,1")
}
