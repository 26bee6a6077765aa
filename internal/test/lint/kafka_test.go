package lint

import (
	"bytes"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
)

// plainKafkaClients lists the code that may create a franz-go client directly. doctor examines each address as it is,
// and the demo has one broker.
var plainKafkaClients = []string{
	"internal/client/kafkaconn", "emitter/kafka/check.go", "emitter/kafka/probe.go", "daemon/demo_kafka.go",
}

func TestKafkaClientsLeaveFailedBrokers(t *testing.T) {
	allowed := 0
	for _, p := range loadTree(t).ours {
		for _, file := range p.GoFiles {
			name := path.Join(strings.TrimPrefix(p.ImportPath, module+"/"), file)
			text, err := os.ReadFile(filepath.Join(p.Dir, file))
			switch {
			case err != nil:
				t.Fatal(err)
			case within(name, tools...) || !bytes.Contains(text, []byte("kgo.NewClient(")):
			case within(name, plainKafkaClients...):
				allowed++
			default:
				t.Errorf("%s calls kgo.NewClient, whose client keeps a failed coordinator; use kafkaconn.NewClient", name)
			}
		}
	}
	if allowed == 0 {
		t.Error("no file creates a Kafka client")
	}
}
