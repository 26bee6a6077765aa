package storm

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// Committed interprets a consumer group commit of storm-kafka-client's KafkaSpout. It returns the offset at which the
// spout would resume, and the topology that committed it.
//
// Since 1.1.2 and 1.0.6 (class OffsetManager, findNextCommitOffset), the committed offset is the next one to read, and
// the metadata is JSON that names the topology (class CommitMetadata). Earlier releases committed the last acknowledged
// offset and resumed one after it (class KafkaSpout, doSeek; STORM-2666). Their metadata is the text of a
// KafkaSpoutMessageId, which is not JSON. Metadata in any other form was not written by the spout.
func Committed(offset int64, metadata string) (int64, string, error) {
	if offset < 0 {
		return 0, "", fmt.Errorf("offset %d is negative", offset)
	}
	if rest, ok := strings.CutPrefix(metadata, "{topic-partition="); ok {
		if !strings.Contains(rest, fmt.Sprintf(", offset=%d, ", offset)) {
			return 0, "", fmt.Errorf("offset %d is not the one in its metadata %q", offset, clip([]byte(metadata)))
		}
		n, err := next(offset)
		return n, "", err
	}
	var m struct {
		TopologyID *string `json:"topologyId"`
	}
	if err := json.Unmarshal([]byte(metadata), &m); err != nil || m.TopologyID == nil {
		return 0, "", errNotSpout
	}
	return offset, *m.TopologyID, nil
}

var errNotSpout = errors.New("the commit isn't a KafkaSpout's")

// Inclusive reports whether a commit's metadata says that its offset has been processed already: see Committed.
func Inclusive(metadata string) bool { return strings.HasPrefix(metadata, "{topic-partition=") }
