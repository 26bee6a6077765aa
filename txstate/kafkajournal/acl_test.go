package kafkajournal

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter/kafka"
)

type permission struct {
	resource  kmsg.ACLResourceType
	operation kmsg.ACLOperation
	name      string // as in the remedy
}

// documented lists the ACLs of docs/reference/no-disk.md.
var documented = []permission{
	{kmsg.ACLResourceTypeTopic, kmsg.ACLOperationCreate, "Create"},
	{kmsg.ACLResourceTypeTopic, kmsg.ACLOperationRead, "Read"},
	{kmsg.ACLResourceTypeTopic, kmsg.ACLOperationWrite, "Write"},
	{kmsg.ACLResourceTypeTopic, kmsg.ACLOperationDelete, "Delete"},
	{kmsg.ACLResourceTypeTopic, kmsg.ACLOperationDescribeConfigs, "DescribeConfigs"},
	{kmsg.ACLResourceTypeGroup, kmsg.ACLOperationRead, "Read on group"},
	{kmsg.ACLResourceTypeTransactionalId, kmsg.ACLOperationWrite, "Write on transactional id"},
}

// useWith creates, writes, reads and trims a journal as a user with the given permissions.
func useWith(t *testing.T, granted []permission) error {
	var acls []kfake.ACL
	for _, p := range granted {
		acls = append(acls, kfake.ACL{
			Resource: p.resource, Name: Name("p"), Pattern: kmsg.ACLResourcePatternTypeLiteral,
			Operation: p.operation, Allow: true,
		})
	}
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.EnableSASL(), kfake.EnableACLs(),
		kfake.User("PLAIN", "user", "secret", acls...))
	must(t, err)
	defer fake.Close()
	j, err := New(kafka.Config{
		Brokers: fake.ListenAddrs(), Timeout: time.Minute,
		SASL: kafka.SASL{Mechanism: "PLAIN", User: "user", Password: "secret"},
	}).Lease(time.Minute).open("p", nil)
	must(t, err)
	ctx := t.Context()
	defer j.Close(context.WithoutCancel(ctx))
	l, err := j.Acquire(ctx, false)
	if err != nil {
		return err
	}
	must(t, l.Pass(ctx))
	must(t, j.Replace(ctx, at(1), imageOf("a")))
	must(t, j.Append(ctx, at(1), at(2), []byte("b")))
	holds(t, j, 2, "a b")
	last, _ := j.reader.cached()
	return j.topic.trim(ctx, last.needed()) // Replace only logs that it cannot trim
}

func TestDocumentedACLsAreSufficientAndNecessary(t *testing.T) {
	t.Parallel()
	must(t, useWith(t, documented))
	for i, p := range documented {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			kind := batch.Permanent
			if p.operation == kmsg.ACLOperationDelete { // first needed while the lock is held
				kind = batch.Transient
			}
			fails(t, useWith(t, slices.Delete(slices.Clone(documented), i, i+1)), kind, batch.CodeUnauthorized, p.name)
		})
	}
}
