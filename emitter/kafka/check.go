package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/sorting"
)

// checkTimeout is the default limit of each step of a check. It is short enough for interactive use even if a broker
// hangs.
const checkTimeout = 4 * time.Second

// stepTimeout returns the time limit for each step of a check: a quarter of the time until ctx's deadline, but at least
// checkTimeout. It is at most 2*maxDial, because a probe uses half of it to connect, and a run waits at most maxDial.
func stepTimeout(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return checkTimeout
	}
	return min(max(checkTimeout, (time.Until(deadline)/4).Truncate(time.Second)), 2*maxDial)
}

// CheckOptions selects what to check in addition to the brokers and the topics.
type CheckOptions struct {
	Group           string // the consumer group that mirrors the offsets; empty: none
	TransactionalID string // used to commit the offsets; empty: no transactions
}

// Check probes every broker and the topics of cfg. It checks that the topics exist, have leaders, are readable and are
// in sync, and whether unprocessed records are at risk. It changes nothing.
func Check(ctx context.Context, cfg Config, opts CheckOptions, env doctor.Env) []doctor.Finding {
	step := stepTimeout(ctx)
	if cfg.Timeout == 0 || cfg.Timeout > step {
		cfg.Timeout = step
	}
	c := &checker{cfg: cfg, opts: opts, env: env, now: time.Now(), step: step, speller: phrase.FromContext(ctx)}
	defer c.close(ctx)
	if err := c.open(cfg.Brokers); err != nil {
		return []doctor.Finding{doctor.Of("kafka", err)}
	}
	return c.check(ctx)
}

// checker is one check of a source's cluster.
type checker struct {
	speller phrase.Speller
	cfg     Config
	e       *Emitter // never opened; only its client is used
	opts    CheckOptions
	env     doctor.Env
	now     time.Time
	step    time.Duration // the limit of each step

	versions *kversion.Versions // the API versions of the first broker that responded
}

// address is the address of a broker, from the configuration or the cluster's metadata, with the result of probing it.
type address struct {
	addr string
	node int32 // the broker ID, or -1 if the metadata does not list this address
	seed bool
	*answered
	fault *fault
}

// open recreates the check's client for these addresses.
func (c *checker) open(brokers []string) error {
	cfg := c.cfg
	cfg.Brokers = brokers
	// Failures are reported as findings, so the client does not need to log them.
	e, err := New(c.env.Source, cfg, emitter.Env{Logger: hclog.NewNullLogger()})
	if err != nil {
		return err
	}
	if e.client, err = kgo.NewClient(e.opts...); err != nil {
		return configError("kafka", "correct the client's options", "%w", err)
	}
	c.e = e
	return nil
}

func (c *checker) close(ctx context.Context) {
	if c.e != nil {
		c.e.Close(context.WithoutCancel(ctx)) //nolint:errcheck // nothing was written
	}
}

func (c *checker) check(ctx context.Context) []doctor.Finding {
	var all []*address
	for _, b := range c.cfg.Brokers {
		if !slices.ContainsFunc(all, func(a *address) bool { return a.addr == b }) {
			all = append(all, &address{addr: b, node: -1, seed: true})
		}
	}
	c.probeAll(ctx, all)
	i := slices.IndexFunc(all, func(a *address) bool { return a.fault == nil })
	if i < 0 {
		return c.brokers(all, nil, nil)
	}
	meta := all[i].meta
	c.versions = all[i].versions
	advertised := c.matchAdvertised(meta, all)
	c.probeAll(ctx, advertised)
	all = append(all, advertised...)
	var reachable []string
	for _, a := range all {
		if a.fault == nil && a.seed {
			reachable = append(reachable, a.addr)
		}
	}
	c.close(ctx)
	if err := c.open(reachable); err != nil {
		return append(c.brokers(all, meta, nil), doctor.Of("kafka", err))
	}

	var topics, group []doctor.Finding
	var lead map[int32]int
	var wg sync.WaitGroup
	wg.Go(func() { topics, lead = c.topics(ctx) })
	wg.Go(func() { group = c.group(ctx) })
	wg.Wait()
	return slices.Concat(c.brokers(all, meta, lead), topics, group)
}

// matchAdvertised sets the broker ID of each configured address that the metadata lists. It returns the other addresses
// in the metadata, ordered by broker ID.
func (c *checker) matchAdvertised(meta *kmsg.MetadataResponse, all []*address) []*address {
	brokers := slices.Clone(meta.Brokers)
	sorting.Sort(brokers, func(a, b kmsg.MetadataResponseBroker) int { return int(a.NodeID) - int(b.NodeID) })
	var more []*address
	for _, b := range brokers {
		addr := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		if i := slices.IndexFunc(all, func(a *address) bool { return a.addr == addr }); i >= 0 {
			all[i].node = b.NodeID
			continue
		}
		more = append(more, &address{addr: addr, node: b.NodeID})
	}
	return more
}

func (c *checker) probeAll(ctx context.Context, all []*address) {
	var wg sync.WaitGroup
	for _, a := range all {
		wg.Go(func() { a.answered, a.fault = c.probe(ctx, a.addr) })
	}
	wg.Wait()
}

// brokers returns a finding for each address. An unusable address is an error if no broker responds, or if its broker
// leads partitions of the source. Otherwise it is a warning.
func (c *checker) brokers(all []*address, meta *kmsg.MetadataResponse, lead map[int32]int) []doctor.Finding {
	var findings []doctor.Finding
	for _, a := range all {
		f := doctor.Finding{Subject: "kafka " + a.addr}
		switch {
		case a.fault == nil:
			f.Text = c.healthyText(a, meta)
			if v, ok := a.versions.LookupMaxKeyVersion(kmsg.Metadata.Int16()); !ok || v < minMetadata {
				f.Level, f.Code = doctor.Warn, doctor.CodeVersion
				f.Text += "; it has no topic ids, so a deleted and recreated topic is not detected"
				f.Remedy = "upgrade to Kafka 2.8 or newer"
			}
		default:
			f.Level = doctor.Error
			f.Code = a.fault.code
			f.Text = a.fault.text
			f.Remedy = a.fault.remedy
			if meta != nil && lead[a.node] == 0 {
				f.Level = doctor.Warn
			}
			if n := lead[a.node]; n > 0 {
				f.Text += fmt.Sprintf("; %s to be read", leads(n))
			}
			if a.node >= 0 && !a.seed {
				f.Text = fmt.Sprintf("broker %d is advertised at this address: ", a.node) + f.Text
				f.Remedy += "; the broker's advertised.listeners must name an address that can be reached from here"
			}
		}
		findings = append(findings, f)
	}
	return findings
}

func leads(n int) string {
	if n == 1 {
		return "it leads 1 partition that is"
	}
	return fmt.Sprintf("it leads %d partitions that are", n)
}

func (c *checker) healthyText(a *address, meta *kmsg.MetadataResponse) string {
	text := versionText(a.versions)
	if a.node >= 0 {
		text += fmt.Sprintf(", id %d", a.node)
	}
	text += ", cluster of " + count(len(meta.Brokers), "broker")
	if s := &c.e.cfg.SASL; s.Mechanism != "" {
		text += fmt.Sprintf(", lets %s in (%s)", s.who(), s.Mechanism)
	}
	if c.e.cfg.TLS.enabled() {
		text += ", over TLS"
	}
	return text
}

func count(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// group checks the permission to read and write the consumer group, and that the group has no members.
func (c *checker) group(ctx context.Context) []doctor.Finding {
	if c.opts.Group == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.step)
	defer cancel()
	f := doctor.Finding{Subject: "kafka group " + c.opts.Group, Text: "may be read and written"}
	var members []string
	err := awaitCoordinator(ctx, func() (err error) {
		if members, err = c.members(ctx); err != nil {
			return err
		}
		return c.mayCommit(ctx)
	})
	switch {
	case err != nil:
		f = c.groupFault(phrase.FromContext(ctx), f.Subject, err)
	case len(members) > 0:
		f.Level, f.Code = doctor.Warn, batch.CodeGroupMembers
		f.Text = fmt.Sprintf("has %s (%s): the brokers accept offset commits only from members, so the pipeline's commits are rejected", count(len(members), "member"), strings.Join(members, ", "))
		f.Remedy = remedy.GroupMembers.Spell(phrase.FromContext(ctx))
	}
	findings := []doctor.Finding{f}
	if c.opts.TransactionalID != "" {
		findings = append(findings, c.transactions(ctx))
	}
	return findings
}

// awaitCoordinator calls ask until the coordinator is available or ctx is done. A cluster creates the internal topic
// for groups or transactions on the first request about one, and has no coordinator until that topic exists.
func awaitCoordinator(ctx context.Context, ask func() error) error {
	for {
		err := ask()
		if !errors.Is(err, kerr.CoordinatorNotAvailable) && !errors.Is(err, kerr.CoordinatorLoadInProgress) && !errors.Is(err, kerr.NotCoordinator) {
			return err
		}
		if delay.Sleep(ctx, minBackoff) != nil {
			return err
		}
	}
}

// groupFault explains why a group can't be used. A run retries failed commits, so most faults are warnings, but a
// missing permission must be fixed.
func (c *checker) groupFault(speller phrase.Speller, subject string, err error) doctor.Finding {
	f := doctor.Finding{Level: doctor.Warn, Subject: subject, Code: batch.CodeGroupCoordinator, Text: "cannot be queried: " + plainText(err)}
	f.Remedy = "check the brokers that host the topic __consumer_offsets"
	switch {
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		f.Level = doctor.Error
		f.Code = batch.CodeUnauthorized
		f.Text = "this user may not read and write the group's offsets"
		f.Remedy = remedy.GroupDenied(c.opts.Group).Spell(speller)
	case errors.Is(err, kerr.InvalidGroupID):
		f.Level = doctor.Error
		f.Code = batch.CodeConfiguration
		f.Text = "the brokers don't accept the name"
		f.Remedy = remedy.OtherGroup.Spell(speller)
	case timedOut(err):
		f.Code, f.Text = batch.CodeTimeout, fmt.Sprintf("its coordinator doesn't answer within %s", c.step)
	}
	return f
}

// members lists the client ids of the group's members.
func (c *checker) members(ctx context.Context) ([]string, error) {
	req := kmsg.NewPtrDescribeGroupsRequest()
	req.Groups = []string{c.opts.Group}
	resp, err := req.RequestWith(ctx, c.e.client)
	if err != nil {
		return nil, err
	}
	var members []string
	for _, g := range resp.Groups {
		switch err := kerr.ErrorForCode(g.ErrorCode); {
		case errors.Is(err, kerr.GroupIDNotFound):
		case err != nil:
			return nil, err
		}
		for _, m := range g.Members {
			members = append(members, m.ClientID)
		}
	}
	if len(members) == 0 {
		if members, err = c.newProtocolMembers(ctx); err != nil {
			return nil, err
		}
	}
	slices.Sort(members)
	return slices.Compact(members), nil
}

// newProtocolMembers lists the members that use the newer consumer group protocol (KIP-848). It returns nil if the
// brokers do not support that protocol.
func (c *checker) newProtocolMembers(ctx context.Context) ([]string, error) {
	if !c.versions.HasKey(kmsg.ConsumerGroupDescribe.Int16()) {
		return nil, nil
	}
	req := kmsg.NewPtrConsumerGroupDescribeRequest()
	req.Groups = []string{c.opts.Group}
	resp, err := req.RequestWith(ctx, c.e.client)
	if err != nil {
		return nil, err
	}
	var members []string
	for _, g := range resp.Groups {
		if errors.Is(kerr.ErrorForCode(g.ErrorCode), kerr.GroupAuthorizationFailed) {
			return nil, kerr.GroupAuthorizationFailed
		}
		for _, m := range g.Members {
			members = append(members, m.ClientID)
		}
	}
	return members, nil
}

// mayCommit checks the permission to commit offsets. It sends a heartbeat for a member that does not exist, which needs
// the same permission and changes nothing.
func (c *checker) mayCommit(ctx context.Context) error {
	req := kmsg.NewPtrHeartbeatRequest()
	req.Group, req.MemberID = c.opts.Group, noMember
	resp, err := req.RequestWith(ctx, c.e.client)
	if err != nil {
		return err
	}
	switch err := kerr.ErrorForCode(resp.ErrorCode); {
	case errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.GroupIDNotFound):
		return nil
	default:
		return err
	}
}

// noMember is the name of a member that no group has.
const noMember = "tridentd-doctor-asks"

// transactions checks the permission to use the transactional ID. It tries to end a transaction of a producer that does
// not exist, which changes nothing.
func (c *checker) transactions(ctx context.Context) doctor.Finding {
	f := doctor.Finding{Subject: "kafka transactional id " + c.opts.TransactionalID, Text: "may be used"}
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID = c.opts.TransactionalID
	req.ProducerID, req.ProducerEpoch = noProducer, 0
	err := awaitCoordinator(ctx, func() error {
		resp, err := req.RequestWith(ctx, c.e.client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	switch {
	case errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
		f.Level = doctor.Error
		f.Code = batch.CodeUnauthorized
		f.Text = "this user may not use the transactional id"
		f.Remedy = "grant the user Write and Describe on the transactional id " + c.opts.TransactionalID
	case timedOut(err):
		f.Level = doctor.Warn
		f.Code = batch.CodeTimeout
		f.Text = fmt.Sprintf("its coordinator doesn't answer within %s", c.step)
		f.Remedy = "check the brokers that host the topic __transaction_state"
	case errors.Is(err, kerr.CoordinatorNotAvailable), errors.Is(err, kerr.CoordinatorLoadInProgress), err != nil && !isKafka(err):
		f.Level = doctor.Warn
		f.Code = batch.CodeUnavailable
		f.Text = "cannot be queried: " + plainText(err)
		f.Remedy = "check the brokers that host the topic __transaction_state"
	}
	return f
}

// noProducer is an id that no producer has.
const noProducer = 1<<63 - 1

func isKafka(err error) bool {
	_, ok := errors.AsType[*kerr.Error](err)
	return ok
}
