package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/tridentd/tridentd/bench/internal/everyday"
)

// gen runs bench/everyday/gen for an input. The generator and the model have a process of their own because Linux
// counts this process's peak memory in that of each process that it starts later.
func (b *bench) gen(ctx context.Context, in everyday.Input, flags ...string) (string, error) {
	args := []string{
		b.bin("gen"),
		fmt.Sprint("-n=", in.Orders),
		fmt.Sprint("-from=", in.From),
		fmt.Sprint("-per-second=", in.PerSecond),
		fmt.Sprint("-watermark=", int64(in.Watermark)),
	}
	return outputIn(ctx, b.dir, append(args, flags...)...)
}

// modelled returns the checksum of the rows that a job must write.
func (b *bench) modelled(ctx context.Context, job everyday.Job, in everyday.Input) (everyday.Checksum, error) {
	var sum everyday.Checksum
	out, err := b.gen(ctx, in, "-model="+job.Name)
	if err == nil {
		err = json.Unmarshal([]byte(out), &sum)
	}
	return sum, err
}

// sendOrders writes an input to the topics with a prefix. It creates them unless the input continues another.
func (b *bench) sendOrders(ctx context.Context, in everyday.Input, prefix string) error {
	b.say("loading %d orders into Kafka", in.Orders)
	_, err := b.gen(ctx, in, "-brokers="+b.kafka.address, "-prefix="+prefix)
	return err
}

// orderTopics returns the prefix of the topics with an input, and fills them unless that has been done.
func (b *bench) orderTopics(ctx context.Context, in everyday.Input) (string, error) {
	prefix := fmt.Sprintf("everyday-%d-%d-%d-", in.Orders, in.PerSecond, int64(in.Watermark))
	marker := filepath.Join(b.kafka.dir, prefix+"loaded")
	if _, err := os.Stat(marker); err == nil {
		return prefix, nil
	}
	if err := b.dropTopics(ctx, prefix); err != nil { // from an interrupted load
		return "", err
	}
	if err := b.sendOrders(ctx, in, prefix); err != nil {
		return "", err
	}
	return prefix, os.WriteFile(marker, nil, 0o644)
}
