package kafkasink

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestPartitioners places a key whose hashes are published test vectors.
func TestPartitioners(t *testing.T) {
	const n = 1000
	for name, hash := range map[string]int{"murmur2": -790332482 & 0x7fffffff, "crc32": 0x9ef61f95, "fnv1a": 1<<32 - 0xbf9cf968} {
		s := &Sink{cfg: Config{Partitioner: Partitioners[name]}, txid: n + 7}
		p := s.partitioner().ForTopic("t")
		if keyed, bare := p.Partition(&kgo.Record{Key: []byte("foobar")}, n), p.Partition(&kgo.Record{}, n); keyed != hash%n || bare != 7 {
			t.Errorf("%s: partition %d, without a key %d; want %d and 7", name, keyed, bare, hash%n)
		}
	}
}
