// Package kafkajournal keeps a pipeline's store (txid, epoch, ranges, ledger and states) and its lock in Kafka. The
// pipeline then needs no disk that outlives its process, and a standby can take over on any machine:
//
//	p := engine.New("orders", engine.WithLedger(engine.Ledger{In: kafka.New(brokers...).Journal()}))
//
// The journal is a topic with one partition, and each write is a transaction. A consumer group on that partition
// elects the leader, which only decides when a process claims the journal. Safety comes from the transactional ID: a
// claim fences all earlier producers, and a producer writes only after it has read the journal to its end.
package kafkajournal

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/kafka"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/unexported"
	"github.com/tridentd/tridentd/internal/client/kafkaconn"
	"github.com/tridentd/tridentd/txstate"
)

const (
	// DefaultLease is the time from a leader's last heartbeat until another process may take over.
	DefaultLease = 10 * time.Second
	// MinLease is the shortest lease. Brokers have their own limit, group.min.session.timeout.ms, 6 s by default.
	MinLease = 200 * time.Millisecond
)

// Name returns the name of a pipeline's journal topic, which is also its consumer group and its transactional ID.
func Name(pipeline string) string { return "tridentd." + pipeline + ".journal" }

// Place is a Kafka cluster that holds journals: an engine.JournalPlace. Its methods return changed copies.
type Place struct {
	forClusters

	cluster kafka.Config
	lease   time.Duration
	err     error
}

// forClusters holds the host of a Place, for fabric.HostOf.
type forClusters = unexported.Field

// New returns the place in a cluster. Only the connection settings of cluster are used.
func New(cluster kafka.Config) Place { return Place{cluster: cluster}.Lease(DefaultLease) }

// Unavailable returns a place that fails with err when it is opened or checked. A pipeline can still be built with it.
func Unavailable(err error) Place { return Place{err: err}.Lease(DefaultLease) }

// Lease sets the session timeout of the group that elects the leader (session.timeout.ms). No result depends on it,
// but one that is too short lets a pause cause a failover.
func (p Place) Lease(d time.Duration) Place {
	p.lease = d
	p.forClusters = unexported.New(host{p})
	return p
}

// Describe implements engine.JournalPlace.
func (p Place) Describe() (string, error) {
	switch {
	case p.lease < MinLease:
		return "", misconfigured(fmt.Sprintf("set it to at least %s", MinLease), "lease: %s is too short", p.lease)
	case p.err == nil && len(p.cluster.Brokers) == 0:
		return "", misconfigured("name the cluster's brokers as host:port", "brokers: none are given")
	}
	return fmt.Sprintf("kafka, under a lease of %s", p.lease), nil
}

// Open implements engine.JournalPlace.
func (p Place) Open(pipeline string, env emitter.Env) (txstate.Journal, error) {
	j, err := p.open(pipeline, env.Logger)
	if err != nil {
		return nil, err
	}
	return j, nil
}

func (p Place) open(pipeline string, log hclog.Logger) (*journal, error) {
	c, err := p.connect(pipeline, log)
	if err != nil {
		return nil, err
	}
	return newJournal(&topic{connection: c, layout: ledgerLayout(pipeline)}, &group{session: p.lease}), nil
}

func ledgerLayout(pipeline string) *layout {
	return journalLayout(Name(pipeline), "ledger", 1, phrase.Plain("stop all replicas and delete the topic; then restore a "+
		"savepoint, or create the empty file SEED in the most recent data directory and start that replica first"))
}

func newJournal(t *topic, g *group) *journal {
	host, _ := os.Hostname() // for messages only
	self := fmt.Sprintf("process %d on %s", os.Getpid(), cmp.Or(host, "an unknown host"))
	return &journal{topic: t, reader: &reader{topic: t}, group: g, self: self}
}

// connect creates a connection without doing I/O. The caller closes the connection's client.
func (p Place) connect(pipeline string, log hclog.Logger) (*connection, error) {
	if _, err := p.Describe(); err != nil || p.err != nil {
		return nil, cmp.Or(err, p.err)
	}
	if log == nil {
		log = hclog.NewNullLogger()
	}
	opts, err := p.cluster.ClientOptions(log)
	if err != nil {
		return nil, err
	}
	c := connection{
		pipeline: pipeline, cluster: p.cluster, opts: opts, log: log,
		timeout: cmp.Or(p.cluster.Timeout, kafka.DefaultTimeout),
	}
	return c.fork()
}

// Check implements doctor.Checker. It checks the topic's settings, the user's permissions and the journal's end. It
// neither joins the group nor initializes a producer, so it does not disturb a leader.
func (p Place) Check(ctx context.Context, env doctor.Env) []doctor.Finding {
	j, err := p.open(env.Pipeline, nil)
	if err != nil {
		return []doctor.Finding{doctor.Of("ledger", err)}
	}
	defer j.topic.client.Close()
	found, err := j.check(ctx)
	if err != nil {
		found = append(found, doctor.Of("", err))
	}
	for i := range found {
		found[i].Subject = j.topic.subject()
	}
	return found
}

func (j *journal) check(ctx context.Context) ([]doctor.Finding, error) {
	t := j.topic
	part, err := t.locate(ctx)
	if err == nil {
		err = t.checkAccess(ctx)
	}
	if err != nil {
		return nil, err
	}
	found := []doctor.Finding{{Text: "holds nothing yet: the next run copies its data directory there"}}
	if !part.exists {
		return found, t.create(ctx, true)
	}
	settings, err := t.settings(ctx)
	if err != nil {
		return nil, err
	}
	last, err := j.reader.stable(ctx)
	if err != nil {
		return nil, err
	}
	if h := last.journalHead(); !h.Empty() {
		found[0].Text = fmt.Sprintf("holds txid %d, in about %d bytes", h.End.Txid, h.ImageBytes+h.End.Offset-h.Image)
	}
	return append(found, checkReplication(part, settings)...), nil
}

func checkReplication(p partition, s settings) []doctor.Finding {
	if p.replicas >= 2 && s.minInSync >= 2 {
		return nil
	}
	return []doctor.Finding{{
		Level: doctor.Warn, Code: batch.CodeConfiguration,
		Text: fmt.Sprintf("the loss of one broker may lose committed batches: the replication factor is %d and "+
			"min.insync.replicas is %d", p.replicas, s.minInSync),
		Remedy: "give the topic 3 replicas and set min.insync.replicas to 2",
	}}
}

// fork returns a copy of c with a new client.
func (c connection) fork() (_ *connection, err error) {
	c.client, err = c.newClient()
	return &c, err
}

func (c connection) newClient(more ...kgo.Opt) (*kgo.Client, error) {
	client, err := kafkaconn.NewClient(c.pipeline, slices.Concat(c.opts, more)...)
	if err != nil {
		return nil, misconfigured("correct the client's options", "%w", err)
	}
	return client, nil
}
