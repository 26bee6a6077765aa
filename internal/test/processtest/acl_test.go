//go:build realkafka

package processtest

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// TestDocumentedACLsAreSufficient runs a cluster as a user who has only the ACLs of docs/guide/cluster.md.
func TestDocumentedACLsAreSufficient(t *testing.T) {
	if !testenv.Full() {
		t.Skipf("it starts a broker; set %s=1", testenv.FullVar)
	}
	t.Parallel()
	k := testenv.OwnKafka(t, testenv.Secure(),
		testenv.Set("listener.security.protocol.map",
			"PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:PLAINTEXT,SASL_SSL:SASL_PLAINTEXT"), // link needs plain text
		testenv.Set("sasl.enabled.mechanisms", "PLAIN"),
		testenv.Set("listener.name.sasl_ssl.plain.sasl.jaas.config",
			`org.apache.kafka.common.security.plain.PlainLoginModule required user_worker="secret";`),
		testenv.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
		testenv.Set("super.users", "User:ANONYMOUS"))
	c := newCluster(t, k, 2, sharedLease, totalsOnly)
	_, authenticated := k.SecureAddrs()
	c.brokers = []string{authenticated}
	c.edit(`"]}}`, `"], sasl: {mechanism: PLAIN, user: worker, password: secret}}}`)
	c.edit("-events]", `-events], group: "off"`)

	admin, prefix := kadm.NewClient(c.client), "tridentd."+c.name+"."
	allow := func(b *kadm.ACLBuilder, ops ...kadm.ACLOperation) *kadm.ACLBuilder {
		b = b.Allow("User:worker").AllowHosts("*").Operations(ops...).ResourcePatternType(kadm.ACLPatternPrefixed)
		created, err := admin.CreateACLs(t.Context(), b)
		c.must(err)
		for _, acl := range created {
			c.must(acl.Err)
		}
		return b
	}
	doctor := func() error {
		out, err := c.tridentd(authenticated, "doctor", c.file, "--data", t.TempDir()).CombinedOutput()
		if err != nil {
			return errors.New(string(out))
		}
		return nil
	}
	allow(kadm.NewACLs().Topics(c.topic("events")), kadm.OpRead, kadm.OpDescribeConfigs)
	if err := doctor(); err == nil || !strings.Contains(err.Error(), "grant the user") {
		t.Fatalf("without the ACLs, the doctor reports %v", err)
	}
	allow(kadm.NewACLs().Topics(prefix), kadm.OpRead, kadm.OpWrite, kadm.OpDelete, kadm.OpDescribeConfigs)
	allow(kadm.NewACLs().Groups(prefix), kadm.OpRead)
	allow(kadm.NewACLs().TransactionalIDs(prefix), kadm.OpWrite)
	create := allow(kadm.NewACLs().Topics(prefix), kadm.OpCreate)
	c.await("the doctor's approval", doctor) // a new broker is still creating the coordinators' topics

	first := []*worker{c.start(), c.start()}
	c.must(c.produce(t.Context(), 0, 100))
	c.query(c.awaitIdle(), 100)
	_, _, exchange := c.internalTopics()
	c.await("a trimmed exchange topic", func() error {
		starts, err := admin.ListStartOffsets(t.Context(), exchange)
		if err == nil && starts[exchange][0].Offset <= 0 {
			err = errors.New("it starts at offset 0")
		}
		return err
	})
	c.stop(first...)

	deleted, err := admin.DeleteACLs(t.Context(), create)
	c.must(err)
	if len(deleted) != 1 || len(deleted[0].Deleted) != 1 {
		t.Fatalf("deleted the ACLs %+v, want one", deleted)
	}
	c.must(doctor())
	c.command("query", "totals")
	c.must(c.produce(t.Context(), 100, 200))
	last := c.start()
	c.checkAnswers(last, []totals{c.query(c.awaitIdle(), 200)})
	c.stop(last)
	for _, w := range append(first, last) {
		if strings.Contains(w.output(), "AUTHORIZATION_FAILED") {
			t.Errorf("%s was denied a request:\n%s", w.name, w.output())
		}
	}
}
