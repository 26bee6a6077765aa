package connectors

import (
	"cmp"
	"context"
	"strings"

	"github.com/tridentd/tridentd/batch"
	connect "github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/sink/kafkasink"
)

func init() {
	builtinTraits["kafka"] = Traits{Rows: AsRecords}
	connector.Sources.Register(connector.Entry[emitter.Source]{
		Name: "kafka",
		Doc:  "Kafka topics.",
		Settings: append(KafkaConnection(false),
			connector.Setting{
				Name: "topics", Kind: connector.List, Item: &connector.Setting{Kind: connector.String},
				Doc: "The topics to read. Set this or `pattern`.",
			},
			connector.Setting{
				Name: "pattern", Kind: connector.String,
				Doc: "A regular expression matching whole topic names. Topics created later are read from the " +
					"beginning.",
			},
			connector.Setting{
				Name: "start", Kind: connector.String, Default: "earliest", Example: "start: committed:earliest",
				Doc: "Where the first run starts: `earliest`, `latest`, `timestamp:` plus an RFC 3339 time, or " +
					"`committed:earliest` / `committed:latest` (the group's offset, with a fallback). Later runs " +
					"resume after the last batch.",
			},
			connector.Setting{
				Name: "mode", Kind: connector.Enum, Enum: []string{"transactional", "opaque"}, Default: "transactional",
				Doc: "Trident's spout types. Both behave the same: a retry rereads the recorded ranges if output may " +
					"have been written, and is replanned otherwise. See [guarantees.md](guarantees.md).",
			},
			connector.Setting{
				Name: "group", Kind: connector.String, Default: "`tridentd-PIPELINE`", Example: "group: off",
				Doc: "The consumer group that committed offsets are published to, or `off`. Two sources of one topic " +
					"need different groups.",
			},
			connector.Setting{
				Name: "isolation", Kind: connector.Enum, Enum: []string{"read_committed", "read_uncommitted"},
				Default: "read_committed", Doc: "Whether to read open and aborted transactions (`isolation.level`).",
			},
			connector.Setting{
				Name: "order", Kind: connector.Enum, Enum: []string{"timestamp", "arrival"}, Default: "timestamp",
				Doc: "If a result depends on order, `timestamp` merges the partitions where [keys may have moved]" +
					"(kafka.md#keys-that-move). `arrival` does not, so an older record of such a key can win.",
			},
			kafkaRack,
		),
		New: newKafkaSource,
	})
	connector.Sinks.Register(connector.Entry[connector.Sink]{
		Name: "kafka",
		Doc:  "A Kafka topic. By default each batch is one transaction.",
		Settings: kafkaTarget(
			connector.Setting{
				Name: "key", Kind: connector.Expr, Default: "none", Example: "key: id",
				Doc: "The record key, as text or bytes; null means no key. Without keys, a batch goes to one partition.",
			},
			connector.Setting{
				Name: "headers", Kind: connector.Map, AnyKey: true,
				Item: &connector.Setting{
					Kind: connector.Expr, Doc: "The header's value, as text or bytes. Null omits the header.",
				},
				Example: "headers: {trace: _headers.trace}", Doc: "Record headers.",
			},
			connector.Setting{
				Name: "timestamp", Kind: connector.Expr, Default: "the event time", Example: "timestamp: _timestamp",
				Doc: "The record timestamp. Null selects the batch timestamp.",
			},
			connector.Setting{
				Name: "topic_by", Kind: connector.Expr, Default: "none",
				Doc: "The topic of each record. Null selects `topic`.",
			},
			connector.Setting{
				Name: "delete_if", Kind: connector.Expr, Default: "none",
				Doc: "Selects the rows that become tombstones. Needs `key`.",
			},
			connector.Setting{
				Name: "partitioner", Kind: connector.Enum, Enum: []string{"murmur2", "crc32", "fnv1a"},
				Default: "murmur2",
				Doc:     "The key hash: that of Kafka's Java client, librdkafka or Sarama, respectively.",
			},
		),
		New: func(c connector.Config) (connector.Sink, error) { return newKafkaSink(c) },
	})
	connector.DeadLetters.Register(connector.Entry[connector.DeadLetterSink]{
		Name:     "kafka",
		Doc:      "A Kafka topic. Records keep their key, value and headers, and gain `tridentd.…` headers.",
		Settings: kafkaTarget(),
		New:      func(c connector.Config) (connector.DeadLetterSink, error) { return newKafkaSink(c) },
	})
}

var kafkaRack = connector.Setting{
	Name: "rack", Kind: connector.String, Default: "none", Doc: "Fetches from replicas in this rack (`client.rack`).",
}

// KafkaConnection returns the settings of a cluster. shared selects those under `connections`.
func KafkaConnection(shared bool) []connector.Setting {
	brokers := connector.Setting{
		Name: "brokers", Kind: connector.List, Required: shared, Item: &connector.Setting{Kind: connector.String},
		Default: "from `connections`", Example: `brokers: ["${KAFKA_BROKERS}"]`,
		Doc: "Bootstrap brokers (`host:port`). Elements may be comma-separated lists.",
	}
	var more []connector.Setting
	if shared {
		brokers.Default = ""
		more = append(more, kafkaRack)
	}
	return append([]connector.Setting{
		brokers,
		{
			Name: "client_id", Kind: connector.String, Default: "`" + kafka.DefaultClientID + "`",
			Doc: "The name under which brokers log requests and apply quotas (`client.id`).",
		},
		{
			Name: "tls", Kind: connector.Object, Doc: "Enables TLS. `tls: {}` trusts the system's CAs.",
			Settings: []connector.Setting{
				{Name: "enabled", Kind: connector.Bool, Default: "true", Doc: "`false` disables TLS."},
				{Name: "ca_file", Kind: connector.String, Doc: "Trusted CAs (PEM), replacing the system's."},
				{Name: "cert_file", Kind: connector.String, Doc: "The client certificate (PEM)."},
				{Name: "key_file", Kind: connector.String, Doc: "The client key (PEM)."},
				{
					Name: "server_name", Kind: connector.String, Default: "the broker's host",
					Doc: "The name expected in broker certificates.",
				},
				{
					Name: "insecure_skip_verify", Kind: connector.Bool, Default: "false",
					Doc: "Accepts any certificate. For testing only.",
				},
			},
		},
		{Name: "sasl", Kind: connector.Object, Doc: "SASL authentication.", Settings: []connector.Setting{
			{
				Name: "mechanism", Kind: connector.Enum, Required: true, Enum: kafka.Mechanisms(),
				Doc: "The SASL mechanism. `GSSAPI` is Kerberos.",
			},
			{Name: "user", Kind: connector.String, Doc: "The username for `PLAIN` and `SCRAM-…`."},
			{
				Name: "password", Kind: connector.String, Doc: "The password. Prefer an environment variable or file.",
				Example: "password: ${KAFKA_PASSWORD}",
			},
			{Name: "password_file", Kind: connector.String, Doc: "A password file."},
			{
				Name: "token_file", Kind: connector.String,
				Doc: "`OAUTHBEARER`: a token file, read for each authentication.",
			},
			{
				Name: "token_url", Kind: connector.String,
				Doc: "`OAUTHBEARER`: the token endpoint for the client credentials flow, instead of `token_file`.",
			},
			{
				Name: "token_ca_file", Kind: connector.String,
				Doc: "`OAUTHBEARER`: the CAs (PEM) of `token_url`, replacing the system's.",
			},
			{Name: "client_id", Kind: connector.String, Doc: "`OAUTHBEARER`: the client ID at `token_url`."},
			{
				Name: "client_secret", Kind: connector.String,
				Doc:     "`OAUTHBEARER`: the client secret. Prefer an environment variable or file.",
				Example: "client_secret: ${KAFKA_CLIENT_SECRET}",
			},
			{
				Name: "client_secret_file", Kind: connector.String,
				Doc: "`OAUTHBEARER`: a file with the client secret, read for each new token.",
			},
			{
				Name: "scope", Kind: connector.String, Default: "none",
				Doc: "`OAUTHBEARER`: the scopes to request, separated by spaces.",
			},
			{
				Name: "audience", Kind: connector.String, Default: "none",
				Doc: "`OAUTHBEARER`: the audience to request a token for, which Auth0 requires.",
			},
			{
				Name: "extensions", Kind: connector.String, Default: "none",
				Doc:     "`OAUTHBEARER`: SASL extensions, as `NAME=VALUE` separated by commas.",
				Example: `extensions: "logicalCluster=lkc-123,identityPoolId=pool-456"`,
			},
			{
				Name: "principal", Kind: connector.String, Doc: "`GSSAPI`: the client principal, `NAME@REALM`.",
				Example: "principal: app@EXAMPLE.COM",
			},
			{
				Name: "keytab_file", Kind: connector.String,
				Doc: "`GSSAPI`: the principal's keytab, unless a password is set.",
			},
			{
				Name: "krb5_conf", Kind: connector.String, Default: kafka.DefaultKRB5Conf,
				Doc: "`GSSAPI`: the Kerberos configuration.",
			},
			{
				Name: "service", Kind: connector.String, Default: kafka.DefaultService,
				Doc: "`GSSAPI`: the service in broker principals, `<service>/<host>`.",
			},
			{
				Name: "disable_fast", Kind: connector.Bool, Default: "false",
				Doc: "`GSSAPI`: disables FAST negotiation, as some Active Directory servers require.",
			},
			{
				Name: "access_key", Kind: connector.String,
				Doc: "`AWS_MSK_IAM`: the access key. Without keys, the environment (`AWS_ACCESS_KEY_ID`, …) is used.",
			},
			{
				Name: "secret_key", Kind: connector.String,
				Doc:     "`AWS_MSK_IAM`: the secret key. Prefer an environment variable or file.",
				Example: "secret_key: ${MSK_SECRET_KEY}",
			},
			{
				Name: "session_token", Kind: connector.String,
				Doc: "`AWS_MSK_IAM`: the session token for temporary keys.",
			},
			{
				Name: "credentials_file", Kind: connector.String,
				Doc: "`AWS_MSK_IAM`: a file like `~/.aws/credentials`, instead of keys. Reread for each connection.",
			},
			{
				Name: "profile", Kind: connector.String, Default: kafka.DefaultAWSProfile,
				Doc: "`AWS_MSK_IAM`: the profile in `credentials_file`.",
			},
		}},
	}, more...)
}

// kafkaTarget returns the settings of an output topic, with more after the topic's name.
func kafkaTarget(more ...connector.Setting) []connector.Setting {
	fields := append(KafkaConnection(false), connector.Setting{
		Name: "topic", Kind: connector.String, Required: true, Doc: "An existing topic.",
	})
	return append(append(fields, more...),
		connector.Setting{
			Name: "compression", Kind: connector.Enum, Enum: []string{"none", "gzip", "snappy", "lz4", "zstd"},
			Default: "none", Doc: "The compression codec.",
		},
		connector.Setting{
			Name: "transactions", Kind: connector.Enum, Enum: []string{"on", "off"}, Default: "on",
			Doc: "Use `off` if the cluster lacks or forbids transactions. Delivery is then at least once: a crash " +
				"can cause duplicates.",
		},
		connector.Setting{
			Name: "transaction_timeout", Kind: connector.Duration, Min: 1, Default: "60s",
			Doc: "Kafka's `transaction.timeout.ms`. A batch that needs longer is retried with twice the time, up to the brokers' limit.",
		},
		connector.Setting{
			Name: "max_record_bytes", Kind: connector.Size, Min: 1, Default: "1,000,012 bytes",
			Doc: "The maximum record size.",
		},
		connector.Setting{
			Name: "accept_loss_up_to", Kind: connector.Int, Min: 1, Default: "none",
			Doc: "Continues although the brokers have lost output of batches up to this txid, which the error " +
				"`log_truncated` names.",
		},
	)
}

// kafkaCluster returns the connection to the connector's own brokers, or else to the shared ones. from holds the
// brokers.
func kafkaCluster(c connector.Config) (cfg kafka.Config, from connector.Value, err error) {
	// A connector with its own brokers is at another cluster, which must not receive the shared credentials.
	from = c.Value
	if !c.Get("brokers").Set {
		from = c.Connections.Get("kafka")
		if !from.Set {
			return cfg, from, &NoConnectionError{"kafka", "brokers", phrase.Option("brokers", "${KAFKA_BROKERS}").List()}
		}
	}
	for _, list := range from.Get("brokers").Texts() {
		for b := range strings.SplitSeq(list, ",") {
			b = strings.TrimSpace(b)
			if b != "" {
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
	cfg.ClientID = firstSet(c.Get("client_id"), from.Get("client_id")).Text
	cfg.Rack = firstSet(c.Get("rack"), from.Get("rack")).Text
	sasl := firstSet(c.Get("sasl"), from.Get("sasl"))
	cfg.SASL = kafka.SASL{
		Mechanism: sasl.Get("mechanism").Text, User: sasl.Get("user").Text, Password: sasl.Get("password").Text,
		PasswordFile: sasl.Get("password_file").Text, TokenFile: sasl.Get("token_file").Text,
		TokenURL: sasl.Get("token_url").Text, TokenCAFile: sasl.Get("token_ca_file").Text,
		ClientID: sasl.Get("client_id").Text, ClientSecret: sasl.Get("client_secret").Text,
		ClientSecretFile: sasl.Get("client_secret_file").Text, Scope: sasl.Get("scope").Text,
		Audience:   sasl.Get("audience").Text,
		Extensions: sasl.Get("extensions").Text,
		Principal:  sasl.Get("principal").Text, KeytabFile: sasl.Get("keytab_file").Text,
		KRB5Conf: sasl.Get("krb5_conf").Text, Service: sasl.Get("service").Text,
		DisableFAST: sasl.Get("disable_fast").Bool,
		AccessKey:   sasl.Get("access_key").Text, SecretKey: sasl.Get("secret_key").Text,
		SessionToken: sasl.Get("session_token").Text, CredentialsFile: sasl.Get("credentials_file").Text,
		Profile: sasl.Get("profile").Text,
	}
	return cfg, from, nil
}

// kafkaSource keeps the configuration of a source for KafkaConfig.
type kafkaSource struct {
	connect.Source
	cfg kafka.Config
}

// KafkaConfig returns the configuration of a source that reads Kafka, and nil for any other source.
func KafkaConfig(src emitter.Source) *kafka.Config {
	if k, ok := src.(kafkaSource); ok {
		return &k.cfg
	}
	return nil
}

func newKafkaSource(c connector.Config) (emitter.Source, error) {
	cfg, from, err := kafkaCluster(c)
	if err != nil {
		return nil, err
	}
	cfg.Topics, cfg.Pattern = splitTopics(c.Get("topics").Texts()), c.Get("pattern").Text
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
	cfg.OrderByArrival = c.Get("order").Text == "arrival"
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

// splitTopics lets one value, such as that of a variable, name several topics. No topic's name has a comma.
func splitTopics(values []string) (topics []string) {
	for _, v := range values {
		for topic := range strings.SplitSeq(v, ",") {
			topics = append(topics, strings.TrimSpace(topic))
		}
	}
	return topics
}

// atKafkaSetting positions an error at the setting that it is about, in the first root that has it.
func atKafkaSetting(err error, roots ...connector.Value) error {
	msg, hint := diag.MessageAndHint(err)
	for _, v := range roots {
		found := false
		for _, key := range phrase.SettingOf(err) {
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

// kafkaSink writes rows or dead letters to a topic.
type kafkaSink struct {
	cluster        kafka.Config
	cfg            kafkasink.Config
	pipeline, name string
	subject        *schema.Subject // nil: records do not begin with a schema ID
	keySubject     *schema.Subject // the same for their keys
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
		ExactTimestamps: c.Get("timestamp").Set, AcceptLossUpTo: batch.Txid(c.Get("accept_loss_up_to").Int),
	}}
	probe, err := k.Open(c.Pipeline, c.Name, emitter.Env{}) // validates the settings without I/O
	if err != nil {
		return nil, atKafkaSetting(err, c.Value)
	}
	return k, probe.Close(context.Background())
}

func (k *kafkaSink) SetOutput(o Output) {
	k.cfg.Keyless = o.Keyless
	k.cfg.Routed = o.Routed
	k.cfg.Deletes = o.Upsert || o.Deletes
	k.subject = o.Subject
	if k.subject != nil {
		k.cfg.Head = k.subject.Head
	}
	k.cfg.KeyFormat = o.KeyFormat
	k.keySubject = o.KeySubject
	if k.keySubject != nil {
		k.cfg.KeyHead = k.keySubject.Head
	}
	k.cfg.Register = nil
	for _, s := range []*schema.Subject{k.subject, k.keySubject} {
		if s != nil {
			k.cfg.Register = append(k.cfg.Register, s.RegisterFor)
		}
	}
}

func (k *kafkaSink) Describe() string {
	if k.cfg.Plain {
		return "kafka topic " + k.cfg.Topic + " " + connect.PlainText
	}
	return "kafka topic " + k.cfg.Topic
}

func (k *kafkaSink) Router() (sink.Router, error) { return k.cfg.Router() }

func (k *kafkaSink) AtLeastOnce() bool { return k.cfg.Plain }

func (k *kafkaSink) Open(pipeline, name string, env emitter.Env) (sink.Sink, error) {
	return connect.NewSink(k.cluster, k.cfg, pipeline, name, env)
}

func (k *kafkaSink) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	found := connect.CheckSink(ctx, k.cluster, k.cfg, k.pipeline, k.name)
	if k.subject != nil {
		found = append(found, k.subject.Check(ctx, env)...)
	}
	if k.keySubject != nil {
		found = append(found, k.keySubject.Check(ctx, env)...)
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
