//go:build realkafka

package kafka_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// TestDoctorKafkaForZooKeeper: the brokers' address is given for ZooKeeper's.
func TestDoctorKafkaForZooKeeper(t *testing.T) {
	t.Parallel()
	k := testenv.Kafka(t)
	w := newGroupWorld(t, k.Brokers(), 3, "")
	all := w.doctor(0)
	w.finds(all, "ok", "kafka "+k.Brokers()[0], "", "version 4.4")
	w.finds(all, "ok", "kafka topic "+w.topic, "", "3 partitions, all led")
	w.write(strings.Replace(w.read(), "sources:", "zookeeper: {servers: \""+k.Brokers()[0]+"\", connect_timeout: 1m}\nsources:", 1))
	all = w.doctor(1)
	w.finds(all, "error", "zookeeper "+k.Brokers()[0], "zk_not_zookeeper", "")
	w.finds(all, "ok", "kafka topic "+w.topic, "", "3 partitions, all led")
}
