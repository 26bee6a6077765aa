package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/bench/internal/committed"
	"github.com/tridentd/tridentd/bench/workload"
)

// outside measures the plain job with exactly-once output to Kafka and with its state in PostgreSQL. It compares them
// with the job alone or, with -baseline, with the same runs of that commit.
func outside(ctx context.Context, b *bench) error {
	programs := []*program{b.withKafkaSink(), b.withPostgresState()}
	if b.baseline == "" {
		_, err := b.compare(ctx, "outside", b.ours("local state", "yaml", b.views()), programs[0], programs[1])
		return err
	}
	bin, err := b.buildBaseline(ctx)
	if err != nil {
		return err
	}
	for _, p := range programs {
		rows, failed := b.compare(ctx, "outside: "+p.name, b.atBaseline(p, bin), p)
		err = errors.Join(err, failed)
		if failed == nil {
			disturbed := rows[0].Disturbed+rows[1].Disturbed > 0
			b.atLeast(p.name+": speed, of that at "+b.baseline, rows[1].Ratio, 1.5, "", disturbed)
		}
	}
	return err
}

// withSetting is the plain job with one more line in its file, which may depend on the run.
func (b *bench) withSetting(name string, line func() string) *program {
	return &program{name: name, spec: b.views(), command: func(r *request) (args, env []string) {
		return b.ours(name, "yaml", b.views(), "-more", line()).command(r)
	}}
}

func (b *bench) withKafkaSink() *program {
	var topic string
	p := b.withSetting("updates to Kafka", func() string {
		return fmt.Sprintf("sinks: {out: {from: totals, kafka: {brokers: %q, topic: %s, key: user}}}", b.kafka.address, topic)
	})
	p.prepare = func(ctx context.Context) (_ func(workload.Expected) error, err error) {
		var remove func() error
		topic, remove, err = b.liveTopic(ctx, "outside", p.spec.Partitions)
		return func(want workload.Expected) error { return errors.Join(b.checkUpdates(ctx, topic, want), remove()) }, err
	}
	return p
}

// checkUpdates compares the last committed update of each user with the expected totals.
func (b *bench) checkUpdates(ctx context.Context, topic string, want workload.Expected) error {
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	last := map[string][]byte{}
	err := committed.Read(ctx, b.kafka.address, topic, func(key, value []byte) error {
		last[string(key)] = value
		return nil
	})
	if err != nil {
		return err
	}
	var totals []byte
	for _, value := range last { // order: the comparison ignores it
		var row struct {
			User         string
			Views, Total int64
		}
		if err := json.Unmarshal(value, &row); err != nil {
			return fmt.Errorf("topic %s: %w", topic, err)
		}
		totals = workload.AppendLine(totals, row.User, workload.Total{Count: row.Views, Sum: row.Total})
	}
	return want.Compare(bytes.NewReader(totals))
}

func (b *bench) withPostgresState() *program {
	p := b.withSetting("state in PostgreSQL", func() string {
		return fmt.Sprintf("states: {totals: {postgres: {url: %q}}}", b.beside.address)
	})
	p.needs = postgres
	p.prepare = func(ctx context.Context) (func(workload.Expected) error, error) {
		return func(want workload.Expected) error { return checkTable(ctx, b.beside.address, want) }, nil
	}
	return p
}

// checkTable compares the state's table with the expected totals.
func checkTable(ctx context.Context, url string, want workload.Expected) error {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	var totals bytes.Buffer
	_, err = conn.PgConn().CopyTo(ctx, &totals, `COPY totals ("user", views, total) TO STDOUT`)
	if err = errors.Join(err, conn.Close(ctx)); err != nil {
		return err
	}
	return want.Compare(&totals)
}
