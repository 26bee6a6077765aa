package kafka

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/klauspost/compress/gzip"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/tridentd/tridentd/batch"
)

// limited returns the current protocol versions with one request limited. A version of -1 removes it.
func limited(key kmsg.Key, version int16) *kversion.Versions {
	v := kversion.Stable()
	v.SetMaxKeyVersion(key.Int16(), version)
	return v
}

func TestOlderBrokersAreReadAcrossRestarts(t *testing.T) {
	t.Parallel()
	noIDs := limited(kmsg.Metadata, 9)
	noIDs.SetMaxKeyVersion(kmsg.Produce.Int16(), 12)
	for name, versions := range map[string]*kversion.Versions{
		"no topic IDs, but Fetch v13":      noIDs,
		"no OffsetForLeaderEpoch":          limited(kmsg.OffsetForLeaderEpoch, -1),
		"OffsetForLeaderEpoch for brokers": limited(kmsg.OffsetForLeaderEpoch, 1),
		"no fetch sessions":                limited(kmsg.Fetch, 6),
		"0.11":                             kversion.V0_11_0(),
		"2.1":                              kversion.V2_1_0(),
		"2.8":                              kversion.V2_8_0(),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := fakeCluster(t, kfake.SeedTopics(1, "t"), kfake.MaxVersions(versions))
			p := part("t", 0)
			c.produce("t", 0, "a", "b")
			s := open(t, c.config("t"))
			_, pos := s.read(p, 0, 2)
			s.close()
			s = open(t, c.config("t"), pos)
			for i, v := range []string{"c", "d", "e"} {
				c.produce("t", 0, v)
				values, _ := s.read(p, int64(2+i), 1)
				equalValues(t, "after the restart", values, []string{v})
			}
			equalValues(t, "replayed", s.values(batch.Range{Partition: p, End: 2, Identity: pos.Identity}), []string{"a", "b"})
			s.close()
			pos.Next = 9
			_, err := tryOpen(t, c.config("t"), pos)
			permanent(t, err, batch.CodeLogTruncated, p)
		})
	}
}

func TestUnretriableBrokerErrorsStopTheSource(t *testing.T) {
	t.Parallel()
	for key, refusal := range map[kmsg.Key]*kerr.Error{
		kmsg.Fetch: kerr.UnsupportedCompressionType, kmsg.ListOffsets: kerr.UnsupportedForMessageFormat,
	} {
		c := fakeCluster(t, kfake.SeedTopics(1, "t"))
		c.fake.Fault(kfake.Fault{Keys: []kmsg.Key{key}, Topic: "t", Err: refusal, Count: -1})
		s := open(t, c.config("t"))
		s.eventually("failure", func() bool { return s.Err() != nil })
		permanent(t, s.Err(), batch.CodeConfiguration, part("t", 0), refusal.Message)
	}
}

// legacyMessage encodes a message of format 0 or 1.
func legacyMessage(magic int8, offset int64, attributes int8, value []byte) []byte {
	raw := (&kmsg.MessageV0{Offset: offset, Attributes: attributes, Value: value}).AppendTo(nil)
	if magic == 1 {
		raw = (&kmsg.MessageV1{Offset: offset, Magic: 1, Attributes: attributes, Timestamp: 1234, Value: value}).AppendTo(nil)
	}
	binary.BigEndian.PutUint32(raw[atLength:], uint32(len(raw)-atEpoch))
	binary.BigEndian.PutUint32(raw[atEpoch:], crc32.ChecksumIEEE(raw[atMagic:]))
	return raw
}

func TestMessageFormatsBeforeRecordBatches(t *testing.T) {
	var inner bytes.Buffer
	z := gzip.NewWriter(&inner)
	_, _ = z.Write(slices.Concat(legacyMessage(1, 0, 0, []byte("c")), legacyMessage(1, 2, 0, []byte("d"))))
	_ = z.Close()
	rp := kmsg.NewFetchResponseTopicPartition()
	rp.RecordBatches = slices.Concat(
		legacyMessage(0, 3, 0, []byte("a")), legacyMessage(1, 4, 0, []byte("b")), legacyMessage(1, 9, 1, inner.Bytes()),
		fakeBatch{first: 10, deltas: []int64{0}}.encode())
	type record struct {
		offset, timestamp int64
		value             string
	}
	all := []record{{3, 0, "a"}, {4, 1234, "b"}, {7, 1234, "c"}, {9, 1234, "d"}, {10, 1_700_000_000_000, "v10"}}
	for from := range int64(11) {
		p, err := parse(&rp, from, ReadCommitted, kgo.DefaultDecompressor())
		if err != nil || p.next != 11 {
			t.Fatalf("from %d: next %d, %v", from, p.next, err)
		}
		var got []record
		var d decoder
		for i := range p.segments {
			if err := d.decodeAlone(batch.Partition{}, &p.segments[i], from, p.next, func(c *batch.Chunk) error {
				for _, r := range c.Records {
					got = append(got, record{r.Offset, r.Timestamp, string(r.Value)})
				}
				return nil
			}); err != nil {
				t.Fatal(err)
			}
		}
		if want := slices.DeleteFunc(slices.Clone(all), func(r record) bool { return r.offset < from }); !slices.Equal(got, want) {
			t.Errorf("from %d: %v, want %v", from, got, want)
		}
	}
}
