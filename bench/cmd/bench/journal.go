package main

import (
	"context"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/bench/workload"
	"github.com/tridentd/tridentd/txstate/kafkajournal"
)

// journalLease is the shortest session timeout that brokers accept by default.
const journalLease = 6 * time.Second

// journalTopic is the journal of the plain job.
var journalTopic = kafkajournal.Name("bench-yaml")

// kafkaLedger is the setting that puts the journal in Kafka.
func (b *bench) kafkaLedger() string {
	return fmt.Sprintf("ledger: {kafka: {brokers: [%q], lease: %s}}", b.kafka.address, journalLease)
}

// journal measures the plain job with its journal in Kafka and in PostgreSQL, against the local store alone.
func journal(ctx context.Context, b *bench) error {
	inKafka := b.withSetting("journal in Kafka", b.kafkaLedger)
	inKafka.prepare = func(ctx context.Context) (func(workload.Expected) error, error) {
		drop := func(workload.Expected) error { return b.dropTopics(context.WithoutCancel(ctx), journalTopic) }
		return drop, b.dropTopics(ctx, journalTopic)
	}
	inPostgres := b.withSetting("journal in PostgreSQL", func() string {
		return fmt.Sprintf("ledger: {postgres: {url: %q}}", b.beside.address)
	})
	inPostgres.needs = postgres
	rows, err := b.compare(ctx, "journal", b.ours("local ledger", "yaml", b.views()), inKafka, inPostgres)
	if r, ok := find(rows, inKafka.name); ok {
		b.atLeast(r.Program+": speed, of the local ledger", r.Ratio, 0.6, "", r.Disturbed > 0)
	}
	return err
}
