package kafka

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/plantext"
)

// Defaults of Config.
const (
	DefaultClientID      = "tridentd"
	DefaultFetchMaxBytes = 1 << 20
	DefaultMaxBuffer     = 64 << 20
	DefaultTimeout       = 30 * time.Second
	DefaultDiscoverEvery = 10 * time.Second
)

// Mode is one of Trident's spout types. The engine treats both alike: it rereads recorded ranges, and replans a batch
// if none of its output can have left the process (docs/adr/0010).
type Mode uint8

const (
	Transactional Mode = iota
	Opaque
)

func (m Mode) String() string {
	if m == Opaque {
		return "opaque"
	}
	return "transactional"
}

// Isolation selects whether the records of open and aborted transactions are read (isolation.level).
type Isolation uint8

const (
	ReadCommitted Isolation = iota
	ReadUncommitted
)

func (i Isolation) String() string {
	if i == ReadUncommitted {
		return "read_uncommitted"
	}
	return "read_committed"
}

// wire is the value of Kafka's isolation level field.
func (i Isolation) wire() int8 {
	if i == ReadUncommitted {
		return 0
	}
	return 1
}

// TLS holds the settings of an encrypted connection.
type TLS struct {
	Enabled            bool   // implied by any of the others
	CAFile             string // PEM; empty: the system's roots
	CertFile, KeyFile  string // PEM; both or neither; a client certificate (mutual TLS)
	ServerName         string // the name to verify; empty: the host that is dialled
	InsecureSkipVerify bool   // accept any certificate; only for testing
}

func (t TLS) enabled() bool { return t != TLS{} }

// Config selects what to read. The zero value of a field selects its default. Brokers and one of Topics and Pattern are
// required.
type Config struct {
	Brokers []string // host:port
	Topics  []string
	// Pattern is a regular expression that a topic's whole name must match. Internal topics never match. Topics
	// that appear later join from their beginning.
	Pattern string

	Start     Start // where partitions without a saved position begin when the source is opened for the first time
	Mode      Mode
	Group     string // the consumer group of Start "committed"
	Isolation Isolation
	// OrderByArrival turns off the merging of partitions by timestamp: see merge.go.
	OrderByArrival bool

	TLS      TLS
	SASL     SASL
	ClientID string
	// Rack is the client's rack or availability zone. Brokers with a replica selector then redirect fetches to a
	// replica in it.
	Rack string

	// FetchMaxBytes limits the compressed bytes that one request fetches from one partition. Larger values cost memory
	// and gain little.
	FetchMaxBytes int32
	// MaxBuffer limits the uncompressed record bytes that are buffered across all partitions between fetch and Ack. To
	// avoid starvation, partitions with nothing to plan may exceed it, up to twice the limit. If it is not set, the
	// engine may double it under a backlog.
	MaxBuffer int64
	// Timeout bounds each request to a broker, and Open as a whole.
	Timeout time.Duration
	// DiscoverEvery is the interval between checks for new partitions and topics.
	DiscoverEvery time.Duration

	Opts []kgo.Opt // applied last
}

// configError is a permanent error that names the field as a user writes it.
func configError(field, remedy, format string, args ...any) *batch.Error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "kafka source", phrase.SettingErrorf(field, format, args...), remedy)
}

// validate checks c and fills in defaults. It returns the compiled pattern, or nil if there is none.
func (c *Config) validate() (*regexp.Regexp, error) {
	if len(c.Brokers) == 0 {
		return nil, configError("brokers", "name the cluster's brokers as host:port", "none are given")
	}
	for _, b := range c.Brokers {
		if err := checkAddr(b); err != nil {
			return nil, configError("brokers", "write each broker as host:port", "%q: %w", b, err)
		}
	}
	var pattern *regexp.Regexp
	switch {
	case len(c.Topics) > 0 && c.Pattern != "":
		return nil, configError("pattern", "keep one of topics and pattern", "given together with topics")
	case c.Pattern != "":
		var err error
		if pattern, err = regexp.Compile(`^(?:` + c.Pattern + `)$`); err != nil {
			return nil, configError("pattern", "fix the regular expression", "%w", err)
		}
		if re, err := syntax.Parse(c.Pattern, syntax.Perl); err == nil && needsInvalidChar(re) {
			return nil, configError("pattern", "separate alternatives with |; "+names.TopicRule,
				"%q cannot match a valid topic name", c.Pattern)
		}
	case len(c.Topics) == 0:
		return nil, configError("topics", "name the topics to read, or give a pattern", "none are given")
	}
	seen := map[string]bool{}
	for _, t := range c.Topics {
		switch err := names.CheckTopic(t); {
		case t == "":
			return nil, configError("topics", "name the topic", "a name is empty")
		case strings.Contains(t, ","):
			return nil, configError("topics", "list each topic separately: ["+strings.ReplaceAll(t, ",", ", ")+"]", "%w", err)
		case err != nil:
			return nil, configError("topics", names.TopicRule+"; for a regular expression, set pattern instead", "%w", err)
		case seen[t]:
			return nil, configError("topics", "name each topic once", "%q is named twice", t)
		}
		seen[t] = true
	}
	if err := c.Start.validate(); err != nil {
		return nil, configError("start", `write earliest, latest, timestamp:TIME or committed:FALLBACK`, "%w", err)
	}
	if c.Start.kind == startCommitted && c.Group == "" {
		return nil, configError("group", "name the consumer group whose offsets to start from", "none is given, and start is committed")
	}
	if c.Mode > Opaque {
		return nil, configError("mode", "write transactional or opaque", "unknown value %d", c.Mode)
	}
	if c.Isolation > ReadUncommitted {
		return nil, configError("isolation", "write read_committed or read_uncommitted", "unknown value %d", c.Isolation)
	}
	if (c.TLS.CertFile == "") != (c.TLS.KeyFile == "") {
		return nil, configError("tls.cert_file", "give both or neither", "cert_file and key_file must be set together")
	}
	if err := c.SASL.validate(); err != nil {
		return nil, err
	}
	for _, f := range []struct {
		name  string
		value int64
	}{
		{"fetch_max_bytes", int64(c.FetchMaxBytes)},
		{"max_buffer", c.MaxBuffer},
		{"timeout", int64(c.Timeout)},
		{"discover_every", int64(c.DiscoverEvery)},
	} {
		if f.value < 0 {
			return nil, configError(f.name, "give a positive value, or leave it out", "%d is negative", f.value)
		}
	}
	if c.ClientID == "" {
		c.ClientID = DefaultClientID
	}
	if c.FetchMaxBytes == 0 {
		c.FetchMaxBytes = DefaultFetchMaxBytes
	}
	if c.MaxBuffer == 0 {
		c.MaxBuffer = DefaultMaxBuffer
	}
	if c.Timeout == 0 {
		c.Timeout = DefaultTimeout
	}
	if c.DiscoverEvery == 0 {
		c.DiscoverEvery = DefaultDiscoverEvery
	}
	return pattern, nil
}

func checkAddr(addr string) error {
	host, port, err := net.SplitHostPort(addr)
	switch {
	case err != nil:
		return errors.New("not host:port")
	case host == "" || port == "":
		return errors.New("host or port is missing")
	}
	return nil
}

// Describe names the topics in one line. It omits settings that can change between runs without changing the records:
// addresses, secrets and the start policy.
func (c Config) Describe() string {
	isolation := fmt.Sprintf(" (%s)", c.Isolation)
	if c.Pattern != "" {
		return "kafka topics like " + c.Pattern + isolation
	}
	return plantext.Input{Before: "kafka topics ", Items: c.Topics, After: isolation}.String()
}

// Inputs lists the topics; none for a pattern.
func (c Config) Inputs() []string {
	if c.Pattern != "" {
		return nil
	}
	return slices.Clone(c.Topics)
}
