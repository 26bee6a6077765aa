// Package kafka connects pipelines to a Kafka cluster.
//
//	c := kafka.New("broker-1:9092", "broker-2:9092")
//	lines := engine.From(p, "lines", c.Topics("lines"), codec.String())
//
// Records are read exactly once, in the sense of the engine's guarantees: each batch covers recorded offset ranges,
// which are committed together with its results. No broker is contacted before the pipeline runs. Invalid settings are
// reported then, with the name of the field.
package kafka

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/kafka"
)

// TLS holds the settings of encrypted connections.
type TLS = kafka.TLS

// SASL holds the authentication settings.
type SASL = kafka.SASL

// Start selects the initial offsets when a pipeline runs for the first time. Partitions that appear later are read from
// their earliest offset.
type Start = kafka.Start

// Start positions. The default is Earliest.
var (
	Earliest = kafka.Earliest
	Latest   = kafka.Latest
)

// At starts at the first record with this timestamp or a later one.
func At(t time.Time) Start { return kafka.StartAt(t) }

// Committed starts at the committed offsets of the source's Group. Partitions without one start at fallback, which is
// Earliest or Latest.
func Committed(fallback Start) Start { return kafka.StartCommitted(fallback) }

// Cluster is a Kafka cluster. Its methods return modified copies, so one Cluster can be the base of others.
type Cluster struct {
	cfg kafka.Config
	err error // found while the settings were gathered; reported when a source is opened
}

// New returns the cluster with the given bootstrap brokers, each as host:port. There is no default, because a guess
// could read the wrong cluster.
func New(brokers ...string) *Cluster {
	return &Cluster{cfg: kafka.Config{Brokers: slices.Clone(brokers)}}
}

// FromEnv reads the settings from the environment: KAFKA_BROKERS (host:port, separated by commas), KAFKA_CLIENT_ID;
// KAFKA_RACK; KAFKA_TLS (true or false), KAFKA_TLS_CA_FILE, KAFKA_TLS_CERT_FILE, KAFKA_TLS_KEY_FILE,
// KAFKA_TLS_SERVER_NAME; KAFKA_SASL_MECHANISM, KAFKA_SASL_USER, KAFKA_SASL_PASSWORD, KAFKA_SASL_PASSWORD_FILE;
// KAFKA_SASL_TOKEN_FILE, KAFKA_SASL_TOKEN_URL, KAFKA_SASL_TOKEN_CA_FILE, KAFKA_SASL_CLIENT_ID,
// KAFKA_SASL_CLIENT_SECRET, KAFKA_SASL_CLIENT_SECRET_FILE, KAFKA_SASL_SCOPE, KAFKA_SASL_AUDIENCE,
// KAFKA_SASL_EXTENSIONS;
// KAFKA_SASL_PRINCIPAL, KAFKA_SASL_KEYTAB_FILE, KAFKA_SASL_KRB5_CONF, KAFKA_SASL_SERVICE.
// AWS_MSK_IAM uses the standard AWS variables.
//
// A missing or invalid setting is reported only when a source or a sink is opened, so a pipeline can be built and
// tested with its own records without a cluster.
func FromEnv() *Cluster {
	c := New()
	for b := range strings.SplitSeq(os.Getenv("KAFKA_BROKERS"), ",") {
		b = strings.TrimSpace(b)
		if b != "" {
			c.cfg.Brokers = append(c.cfg.Brokers, b)
		}
	}
	if len(c.cfg.Brokers) == 0 {
		c.err = envError("KAFKA_BROKERS", "is not set", "set it to the cluster's brokers, host:port, separated by commas")
	}
	c.cfg.ClientID = os.Getenv("KAFKA_CLIENT_ID")
	c.cfg.Rack = os.Getenv("KAFKA_RACK")
	c.cfg.TLS = TLS{
		CAFile:     os.Getenv("KAFKA_TLS_CA_FILE"),
		CertFile:   os.Getenv("KAFKA_TLS_CERT_FILE"),
		KeyFile:    os.Getenv("KAFKA_TLS_KEY_FILE"),
		ServerName: os.Getenv("KAFKA_TLS_SERVER_NAME"),
	}
	if v := os.Getenv("KAFKA_TLS"); v != "" {
		on, err := strconv.ParseBool(v)
		switch {
		case err != nil:
			c.err = envError("KAFKA_TLS", fmt.Sprintf("%q is neither true nor false", v), "set it to true or false")
		case on:
			c.cfg.TLS.Enabled = true
		default:
			c.cfg.TLS = TLS{}
		}
	}
	c.cfg.SASL = SASL{
		Mechanism:        os.Getenv("KAFKA_SASL_MECHANISM"),
		User:             os.Getenv("KAFKA_SASL_USER"),
		Password:         os.Getenv("KAFKA_SASL_PASSWORD"),
		PasswordFile:     os.Getenv("KAFKA_SASL_PASSWORD_FILE"),
		TokenFile:        os.Getenv("KAFKA_SASL_TOKEN_FILE"),
		TokenURL:         os.Getenv("KAFKA_SASL_TOKEN_URL"),
		TokenCAFile:      os.Getenv("KAFKA_SASL_TOKEN_CA_FILE"),
		ClientID:         os.Getenv("KAFKA_SASL_CLIENT_ID"),
		ClientSecret:     os.Getenv("KAFKA_SASL_CLIENT_SECRET"),
		ClientSecretFile: os.Getenv("KAFKA_SASL_CLIENT_SECRET_FILE"),
		Scope:            os.Getenv("KAFKA_SASL_SCOPE"),
		Audience:         os.Getenv("KAFKA_SASL_AUDIENCE"),
		Extensions:       os.Getenv("KAFKA_SASL_EXTENSIONS"),
		Principal:        os.Getenv("KAFKA_SASL_PRINCIPAL"),
		KeytabFile:       os.Getenv("KAFKA_SASL_KEYTAB_FILE"),
		KRB5Conf:         os.Getenv("KAFKA_SASL_KRB5_CONF"),
		Service:          os.Getenv("KAFKA_SASL_SERVICE"),
	}
	return c
}

func envError(name, what, remedy string) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "kafka", fmt.Errorf("environment variable %s: %s", name, what), remedy)
}

func (c *Cluster) with(change func(*kafka.Config)) *Cluster {
	d := *c
	change(&d.cfg)
	return &d
}

// TLS encrypts connections.
func (c *Cluster) TLS(t TLS) *Cluster {
	t.Enabled = true
	return c.with(func(cfg *kafka.Config) { cfg.TLS = t })
}

// SASL sets how the client authenticates to the brokers.
func (c *Cluster) SASL(s SASL) *Cluster {
	return c.with(func(cfg *kafka.Config) { cfg.SASL = s })
}

// ClientID sets the name under which brokers log the client's requests and apply quotas (client.id). The default is
// "tridentd", so all pipelines that keep it share one quota.
func (c *Cluster) ClientID(id string) *Cluster {
	return c.with(func(cfg *kafka.Config) { cfg.ClientID = id })
}

// Rack names the client's rack or availability zone. Brokers with a replica selector then redirect the fetches of
// sources to a replica in it.
func (c *Cluster) Rack(rack string) *Cluster {
	return c.with(func(cfg *kafka.Config) { cfg.Rack = rack })
}

// Timeout bounds each request to a broker; the default is 30 s.
func (c *Cluster) Timeout(d time.Duration) *Cluster {
	return c.with(func(cfg *kafka.Config) { cfg.Timeout = d })
}

// Options adds client options, which override all other settings.
func (c *Cluster) Options(opts ...kgo.Opt) *Cluster {
	return c.with(func(cfg *kafka.Config) { cfg.Opts = append(slices.Clone(cfg.Opts), opts...) })
}

// Topics reads topics by name. One that doesn't exist is an error; topics are never created by reading them.
func (c *Cluster) Topics(names ...string) Source {
	cfg := c.cfg
	cfg.Topics = slices.Clone(names)
	return Source{cfg: cfg, err: c.err}
}

// Pattern reads the topics whose whole name matches a regular expression, including topics created later.
func (c *Cluster) Pattern(re string) Source {
	cfg := c.cfg
	cfg.Pattern = re
	return Source{cfg: cfg, err: c.err}
}

// Source reads topics of a cluster. Its methods return changed copies.
type Source struct {
	cfg        kafka.Config
	err        error
	unmirrored bool
}

var _ emitter.Source = Source{}

// FromConfig returns the source for a complete configuration.
func FromConfig(cfg kafka.Config) Source { return Source{cfg: cfg} }

// Start sets the initial offsets for the pipeline's first run.
func (s Source) Start(at Start) Source { s.cfg.Start = at; return s }

// Group sets the consumer group that mirrors the committed offsets and that Committed refers to. The default is
// tridentd-<pipeline>.
func (s Source) Group(name string) Source { s.cfg.Group = name; return s }

// NoMirror disables writing the committed offsets to a consumer group. Committed still requires a Group.
func (s Source) NoMirror() Source { s.unmirrored = true; return s }

// Opaque corresponds to Trident's opaque spout, and has no effect. With any source, a batch is replanned as long as
// none of its output can have left the process, and reads its recorded ranges after that.
func (s Source) Opaque() Source { s.cfg.Mode = kafka.Opaque; return s }

// ReadUncommitted also reads the records of open and aborted transactions (isolation.level=read_uncommitted).
func (s Source) ReadUncommitted() Source { s.cfg.Isolation = kafka.ReadUncommitted; return s }

// OrderByArrival applies the records of different partitions as they arrive. By default, if a result depends on their
// order, the source merges its partitions by timestamp where keys may have moved, as after a topic has grown. That is slow
// if the producers spread each key over several partitions. With this option, an older record of such a key can win.
func (s Source) OrderByArrival() Source { s.cfg.OrderByArrival = true; return s }

// DiscoverEvery sets the interval between checks for new partitions and topics. The default is 10 s.
func (s Source) DiscoverEvery(d time.Duration) Source { s.cfg.DiscoverEvery = d; return s }

// Describe names the source in one line, without addresses and secrets.
func (s Source) Describe() string { return s.cfg.Describe() }

// Inputs lists the topics.
func (s Source) Inputs() []string { return s.cfg.Inputs() }

// Open returns an emitter for one run of a pipeline. It ignores the framing, because Kafka delimits its own records.
func (s Source) Open(id string, _ emitter.Framing, env emitter.Env) (emitter.Emitter, error) {
	if s.err != nil {
		return nil, s.err
	}
	e, err := kafka.New(id, s.cfg, env)
	if err != nil {
		return nil, err
	}
	return e, nil
}
