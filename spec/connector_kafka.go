package spec

import (
	"cmp"
	"context"
	"strings"

	connect "github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/sink/kafkasink"
)

func init() {
	builtinTraits["kafka"] = connectorTraits{rows: (*modeler).kafkaRecord}
	connector.Sources.Register(connector.Entry[emitter.Source]{
		Name: "kafka",
		Doc:  "Topics of a Kafka cluster.",
		Settings: append(kafkaConnection(false),
			connector.Setting{Name: "topics", Kind: connector.List, Item: &connector.Setting{Kind: connector.String}, Doc: "The topics to read. Either this or `pattern`."},
			connector.Setting{Name: "pattern", Kind: connector.String, Doc: "A regular expression that the whole name of a topic must match; topics that appear later join from their beginning."},
			connector.Setting{Name: "start", Kind: connector.String, Default: "earliest", Example: "start: committed:earliest", Doc: "Where the very first run begins: `earliest`, `latest`, `timestamp:` with an RFC 3339 time, or `committed:earliest` and `committed:latest` for the group's committed offset with a fallback. Later runs go on where the last batch ended."},
			connector.Setting{Name: "mode", Kind: connector.Enum, Enum: []string{"transactional", "opaque"}, Default: "transactional", Doc: "Trident's kinds of spout. Both work alike here: a second attempt reads exactly the recorded ranges once anything can have left, and is planned anew before that. See [guarantees.md](guarantees.md)."},
			connector.Setting{Name: "group", Kind: connector.String, Default: "`tridentd-` and the pipeline's name", Example: "group: off", Doc: "The consumer group in which committed offsets are shown, for every tool for Kafka; `off` for none. Two sources of one topic need different groups."},
			connector.Setting{Name: "isolation", Kind: connector.Enum, Enum: []string{"read_committed", "read_uncommitted"}, Default: "read_committed", Doc: "Whether records of transactions that are open or were aborted are read."},
			kafkaRack,
		),
		New: newKafkaSource,
	})
	connector.Sinks.Register(connector.Entry[connector.Sink]{
		Name: "kafka",
		Doc:  "A topic of a Kafka cluster; each batch is one transaction, unless `transactions` says otherwise.",
		Settings: kafkaTarget(
			connector.Setting{Name: "key", Kind: connector.Expr, Default: "none", Example: "key: id", Doc: "The records' key, as text; null leaves a record without one. Without keys, the records of a batch go to one partition."},
			connector.Setting{Name: "headers", Kind: connector.Map, AnyKey: true, Item: &connector.Setting{Kind: connector.Expr, Doc: "The header's value, as text. Null omits the header."}, Example: "headers: {trace: _headers.trace}", Doc: "The records' headers."},
			connector.Setting{Name: "timestamp", Kind: connector.Expr, Default: "the event time", Example: "timestamp: _timestamp", Doc: "The records' timestamp. Null selects the batch timestamp."},
			connector.Setting{Name: "topic_by", Kind: connector.Expr, Default: "none", Doc: "The topic of each record. Null selects `topic`."},
			connector.Setting{Name: "delete_if", Kind: connector.Expr, Default: "none", Doc: "Selects the rows that become tombstones. Needs `key`."},
			connector.Setting{Name: "partitioner", Kind: connector.Enum, Enum: []string{"murmur2", "crc32", "fnv1a"}, Default: "murmur2", Doc: "How keys are placed in partitions: as Kafka's own clients do, as librdkafka, or as Sarama."},
		),
		New: func(c connector.Config) (connector.Sink, error) { return newKafkaSink(c) },
	})
	connector.DeadLetters.Register(connector.Entry[connector.DeadLetterSink]{
		Name:     "kafka",
		Doc:      "A topic of a Kafka cluster. A letter is the record as it was, key, value and headers, with headers `tridentd.…` added.",
		Settings: kafkaTarget(),
		New:      func(c connector.Config) (connector.DeadLetterSink, error) { return newKafkaSink(c) },
	})
}

var kafkaRack = connector.Setting{
	Name: "rack", Kind: connector.String, Default: "none", Doc: "The client's rack: sources fetch from a replica in it.",
}

// kafkaConnection returns the settings of a cluster. shared selects those under `connections`.
func kafkaConnection(shared bool) []connector.Setting {
	brokers := connector.Setting{
		Name: "brokers", Kind: connector.List, Required: shared, Item: &connector.Setting{Kind: connector.String}, Default: "those of `connections`", Example: `brokers: ["${KAFKA_BROKERS}"]`,
		Doc: "Addresses (host:port) of some of the brokers. One element may hold several, separated by commas.",
	}
	var more []connector.Setting
	if shared {
		brokers.Default, more = "", append(more, kafkaRack)
	}
	return append([]connector.Setting{
		brokers,
		{Name: "tls", Kind: connector.Object, Doc: "Encrypted connections; an empty `tls: {}` trusts the system's certificate authorities.", Settings: []connector.Setting{
			{Name: "enabled", Kind: connector.Bool, Default: "true", Doc: "Switches TLS off where it is `false`."},
			{Name: "ca_file", Kind: connector.String, Doc: "Certificate authorities to trust, in PEM form, instead of the system's."},
			{Name: "cert_file", Kind: connector.String, Doc: "The client's certificate, in PEM form."},
			{Name: "key_file", Kind: connector.String, Doc: "The key of the client's certificate, in PEM form."},
			{Name: "server_name", Kind: connector.String, Default: "the broker's host", Doc: "The name that the brokers' certificates must carry."},
			{Name: "insecure_skip_verify", Kind: connector.Bool, Default: "false", Doc: "Accepts any certificate. For trials only."},
		}},
		{Name: "sasl", Kind: connector.Object, Doc: "How the client proves who it is.", Settings: []connector.Setting{
			{Name: "mechanism", Kind: connector.Enum, Required: true, Enum: kafka.Mechanisms(), Doc: "The SASL mechanism. `GSSAPI` is Kerberos, `AWS_MSK_IAM` Amazon's."},
			{Name: "user", Kind: connector.String, Doc: "The user's name, with `PLAIN` and `SCRAM-…`."},
			{Name: "password", Kind: connector.String, Doc: "The password; rather take it from the environment or a file.", Example: "password: ${KAFKA_PASSWORD}"},
			{Name: "password_file", Kind: connector.String, Doc: "A file that holds the password."},
			{Name: "token_file", Kind: connector.String, Doc: "`OAUTHBEARER`: a file that holds the bearer token; it is read again when it expires."},
			{Name: "principal", Kind: connector.String, Doc: "`GSSAPI`: who the client is, `NAME@REALM`.", Example: "principal: app@EXAMPLE.COM"},
			{Name: "keytab_file", Kind: connector.String, Doc: "`GSSAPI`: the keytab with the principal's key; a password will do instead."},
			{Name: "krb5_conf", Kind: connector.String, Default: kafka.DefaultKRB5Conf, Doc: "`GSSAPI`: the configuration of Kerberos."},
			{Name: "service", Kind: connector.String, Default: kafka.DefaultService, Doc: "`GSSAPI`: the brokers' service name; a broker is `<service>/<host>`."},
			{Name: "disable_fast", Kind: connector.Bool, Default: "false", Doc: "`GSSAPI`: leaves out FAST negotiation, which some Active Directory servers need."},
			{Name: "access_key", Kind: connector.String, Doc: "`AWS_MSK_IAM`: the access key; without keys those of the environment (`AWS_ACCESS_KEY_ID`, …) are taken."},
			{Name: "secret_key", Kind: connector.String, Doc: "`AWS_MSK_IAM`: the secret key; rather take it from the environment or a file.", Example: "secret_key: ${MSK_SECRET_KEY}"},
			{Name: "session_token", Kind: connector.String, Doc: "`AWS_MSK_IAM`: the session token of keys that expire."},
			{Name: "credentials_file", Kind: connector.String, Doc: "`AWS_MSK_IAM`: a file in the form of `~/.aws/credentials` instead of keys; it is read again for each connection."},
			{Name: "profile", Kind: connector.String, Default: kafka.DefaultAWSProfile, Doc: "`AWS_MSK_IAM`: the profile in `credentials_file`."},
		}},
	}, more...)
}

// kafkaTarget returns the settings of an output topic, with more after the topic's name.
func kafkaTarget(more ...connector.Setting) []connector.Setting {
	fields := append(kafkaConnection(false), connector.Setting{Name: "topic", Kind: connector.String, Required: true, Doc: "The topic. It must exist."})
	return append(append(fields, more...),
		connector.Setting{Name: "compression", Kind: connector.Enum, Enum: []string{"none", "gzip", "snappy", "lz4", "zstd"}, Default: "none", Doc: "How records are packed."},
		connector.Setting{Name: "transactions", Kind: connector.Enum, Enum: []string{"on", "off"}, Default: "on", Doc: "`off` is for clusters that have no transactions, or forbid them: records are sent at least once, and readers may find a batch again that a crash has cut off."},
		connector.Setting{Name: "transaction_timeout", Kind: connector.Duration, Min: 1, Default: "60s", Doc: "After what the brokers give up a transaction whose producer is gone, and within which a batch must be sent."},
		connector.Setting{Name: "max_record_bytes", Kind: connector.Size, Min: 1, Default: "1,000,012 bytes", Doc: "The largest record."},
	)
}

// kafkaCluster returns the connection to the connector's own brokers, or else to the shared ones. from holds the
// brokers.
func kafkaCluster(c connector.Config) (cfg kafka.Config, from connector.Value, err error) {
	// A connector with its own brokers is at another cluster, which must not receive the shared credentials.
	if from = c.Value; !c.Get("brokers").Set {
		if from = c.Connections.Get("kafka"); !from.Set {
			return cfg, from, &noConnection{"kafka", "brokers", `["${KAFKA_BROKERS}"]`}
		}
	}
	for _, list := range from.Get("brokers").Texts() {
		for b := range strings.SplitSeq(list, ",") {
			if b = strings.TrimSpace(b); b != "" {
				cfg.Brokers = append(cfg.Brokers, b)
			}
		}
	}
	if tls := firstSet(c.Get("tls"), from.Get("tls")); tls.Set && (!tls.Get("enabled").Set || tls.Get("enabled").Bool) {
		cfg.TLS = kafka.TLS{
			Enabled: true, CAFile: tls.Get("ca_file").Text, CertFile: tls.Get("cert_file").Text,
			KeyFile: tls.Get("key_file").Text, ServerName: tls.Get("server_name").Text,
			InsecureSkipVerify: tls.Get("insecure_skip_verify").Bool,
		}
	}
	cfg.Rack = firstSet(c.Get("rack"), from.Get("rack")).Text
	sasl := firstSet(c.Get("sasl"), from.Get("sasl"))
	cfg.SASL = kafka.SASL{
		Mechanism: sasl.Get("mechanism").Text, User: sasl.Get("user").Text, Password: sasl.Get("password").Text,
		PasswordFile: sasl.Get("password_file").Text, TokenFile: sasl.Get("token_file").Text,
		Principal: sasl.Get("principal").Text, KeytabFile: sasl.Get("keytab_file").Text,
		KRB5Conf: sasl.Get("krb5_conf").Text, Service: sasl.Get("service").Text, DisableFAST: sasl.Get("disable_fast").Bool,
		AccessKey: sasl.Get("access_key").Text, SecretKey: sasl.Get("secret_key").Text,
		SessionToken: sasl.Get("session_token").Text, CredentialsFile: sasl.Get("credentials_file").Text,
		Profile: sasl.Get("profile").Text,
	}
	return cfg, from, nil
}

// kafkaSource keeps the configuration of a source for KafkaSources.
type kafkaSource struct {
	connect.Source
	cfg kafka.Config
}

func newKafkaSource(c connector.Config) (emitter.Source, error) {
	cfg, from, err := kafkaCluster(c)
	if err != nil {
		return nil, err
	}
	cfg.Topics, cfg.Pattern = c.Get("topics").Texts(), c.Get("pattern").Text
	if group := c.Get("group").Text; group != "off" {
		cfg.Group = cmp.Or(group, connect.DefaultGroup(c.Pipeline))
	}
	if start := c.Get("start"); start.Set {
		if cfg.Start, err = kafka.ParseStart(start.Text); err != nil {
			return nil, start.Errorf("", "start: %v", err)
		}
	}
	if c.Get("mode").Text == "opaque" {
		cfg.Mode = kafka.Opaque
	}
	if c.Get("isolation").Text == "read_uncommitted" {
		cfg.Isolation = kafka.ReadUncommitted
	}
	probe, err := kafka.New(c.Name, cfg, emitter.Env{}) // validates cfg without I/O
	if err != nil {
		return nil, atKafkaSetting(err, c.Value, from)
	}
	src := connect.FromConfig(cfg)
	if cfg.Group == "" {
		src = src.NoMirror()
	}
	return kafkaSource{src, cfg}, probe.Close(context.Background())
}

// atKafkaSetting positions an error at the setting whose path begins its message, in the first root that has it.
func atKafkaSetting(err error, roots ...connector.Value) error {
	msg, hint := saying(err)
	path, _, _ := strings.Cut(msg, ":")
	path, _, _ = strings.Cut(path, ",")
	for _, v := range roots {
		found := false
		for key := range strings.SplitSeq(strings.TrimSpace(path), ".") {
			if next := v.Get(key); next.Set {
				v, found = next, true
			}
		}
		if found {
			return v.Errorf(hint, "%s", msg)
		}
	}
	return err
}

// KafkaSource is a source that reads Kafka, with the settings that it is opened with. Config.Group is the consumer
// group in which committed offsets are shown; empty for none.
type KafkaSource struct {
	ID     string
	Config kafka.Config
}

// KafkaSources lists the sources that read Kafka, by ID.
func (p *Pipeline) KafkaSources() []KafkaSource {
	var all []KafkaSource
	for i, s := range p.m.sources {
		if k := p.connectors[i].kafka; k != nil {
			all = append(all, KafkaSource{ID: s.name, Config: *k})
		}
	}
	return all
}

// kafkaSink writes rows or dead letters to a topic.
type kafkaSink struct {
	cluster        kafka.Config
	cfg            kafkasink.Config
	pipeline, name string
	subject        *schema.Subject // nil: records do not begin with a schema ID
}

func newKafkaSink(c connector.Config) (*kafkaSink, error) {
	cluster, _, err := kafkaCluster(c)
	if err != nil {
		return nil, err
	}
	limit := c.Get("max_record_bytes")
	if limit.Int > 1<<30 {
		return nil, limit.Errorf("", "max_record_bytes is above 1GiB")
	}
	k := &kafkaSink{cluster: cluster, pipeline: c.Pipeline, name: c.Name, cfg: kafkasink.Config{
		Topic: c.Get("topic").Text, Compression: c.Get("compression").Text, Plain: c.Get("transactions").Text == "off",
		Partitioner:        kafkasink.Partitioners[c.Get("partitioner").Text],
		TransactionTimeout: c.Get("transaction_timeout").Duration, MaxRecordBytes: int32(limit.Int),
		ExactTimestamps: c.Get("timestamp").Set,
	}}
	probe, err := k.Open(c.Pipeline, c.Name, emitter.Env{}) // validates the settings without I/O
	if err != nil {
		return nil, atKafkaSetting(err, c.Value)
	}
	return k, probe.Close(context.Background())
}

func (k *kafkaSink) setEncoding(s *sinkDecl) {
	k.cfg.Keyless = s.key == nil && s.from != nil && s.record.topic == nil // dead letters keep their keys
	if k.subject = s.encode.subject; k.subject != nil {
		k.cfg.Head = k.subject.Head
	}
}

func (k *kafkaSink) Describe() string {
	if k.cfg.Plain {
		return "kafka topic " + k.cfg.Topic + " " + connect.PlainText
	}
	return "kafka topic " + k.cfg.Topic
}

func (k *kafkaSink) AtLeastOnce() bool { return k.cfg.Plain }

func (k *kafkaSink) Open(pipeline, name string, env emitter.Env) (sink.Sink, error) {
	return connect.NewSink(k.cluster, k.cfg, pipeline, name, env)
}

func (k *kafkaSink) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	found := connect.CheckSink(ctx, k.cluster, k.cfg, k.pipeline, k.name)
	if k.subject != nil {
		found = append(found, k.subject.Check(ctx, env)...)
	}
	return found
}

func (k *kafkaSink) Transactions(pipeline, name string) (sink.Transactions, error) {
	if k.cfg.Plain {
		return nil, nil //nolint:nilnil // there are none
	}
	return connect.SinkTransactions(k.cluster, k.cfg, pipeline, name)
}

func (*kafkaSink) Encode(l *deadletter.Letter, r *sink.Record) error {
	return connect.EncodeLetter(l, r)
}

func (k *kafkaSink) ReadLetters(ctx context.Context, env emitter.Env, pipeline string, yield func(*deadletter.Letter) error) error {
	return connect.ReadLetters(ctx, k.cluster, k.cfg.Topic, env, pipeline, yield)
}
