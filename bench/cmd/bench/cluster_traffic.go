package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// traffic counts the keys and values that a cluster writes to its own topics. It reads them, because only their
// timestamps separate a rollout from the copy that begins right after it.
type traffic struct {
	client  *kgo.Client
	prefix  string
	reading sync.WaitGroup

	mu    sync.Mutex
	bytes map[int64]int64 // by millisecond since 1970
	next  kadm.Offsets
}

// watchTraffic begins to read the topics of a pipeline, which need not exist yet. The caller closes the result.
func watchTraffic(broker, pipeline string) (_ *traffic, err error) {
	t := &traffic{prefix: "tridentd." + pipeline + ".", bytes: map[int64]int64{}}
	t.client, err = kgo.NewClient(kgo.SeedBrokers(broker), kgo.ConsumeRegex(), kgo.ConsumeTopics("^"+regexp.QuoteMeta(t.prefix)),
		kgo.KeepControlRecords(), kgo.MetadataMinAge(100*time.Millisecond), kgo.MetadataMaxAge(500*time.Millisecond))
	if err != nil {
		return nil, err
	}
	t.reading.Go(t.read)
	return t, nil
}

func (t *traffic) read() {
	for {
		fetches := t.client.PollFetches(context.Background())
		if fetches.IsClientClosed() {
			return
		}
		t.mu.Lock()
		for r := range fetches.RecordsAll() {
			t.bytes[r.Timestamp.UnixMilli()] += int64(len(r.Key) + len(r.Value))
			t.next.AddOffset(r.Topic, r.Partition, r.Offset+1, -1)
		}
		t.mu.Unlock()
	}
}

func (t *traffic) close() {
	t.client.Close()
	t.reading.Wait()
}

// megabytes returns what was written after from, and up to a time in the past.
func (t *traffic) megabytes(ctx context.Context, from, to time.Time) (float64, error) {
	if err := t.catchUp(ctx); err != nil {
		return 0, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	var sum int64
	for at, n := range t.bytes { // order: a sum
		if from.UnixMilli() < at && at <= to.UnixMilli() {
			sum += n
		}
	}
	return float64(sum) / 1e6, nil
}

// catchUp waits until all that the topics have now is counted.
func (t *traffic) catchUp(ctx context.Context) error {
	admin := kadm.NewClient(t.client)
	all, err := admin.ListTopics(ctx)
	if err != nil {
		return err
	}
	own := slices.DeleteFunc(all.Names(), func(name string) bool { return !strings.HasPrefix(name, t.prefix) })
	if len(own) == 0 {
		return fmt.Errorf("no topic begins with %s", t.prefix)
	}
	ends, err := admin.ListEndOffsets(ctx, own...)
	if err := errors.Join(err, ends.Error()); err != nil {
		return err
	}
	return poll(ctx, changePoll, extraLimit, func() (err error) {
		t.mu.Lock()
		defer t.mu.Unlock()
		ends.Each(func(end kadm.ListedOffset) {
			if next, _ := t.next.Lookup(end.Topic, end.Partition); next.At < end.Offset {
				err = fmt.Errorf("%s/%d is read up to offset %d of %d", end.Topic, end.Partition, next.At, end.Offset)
			}
		})
		return err
	})
}
