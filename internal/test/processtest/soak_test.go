//go:build realkafka

package processtest

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// verifyTime is kept for checking the results, even if the test must end early.
const verifyTime = 3 * time.Minute

func TestSoak(t *testing.T) {
	if !testenv.Full() {
		t.Skipf("it takes %s; set %s=1", *soakLength, testenv.FullVar)
	}
	tr, series := newTrial(t, soakBrokers(t), 6, 2*time.Second), map[string][]float64{}
	tr.soak(1, func(survivor *worker) { tr.sample(survivor, series) })
	tr.verify()
	tr.requireFlat(series)
}

func soakBrokers(t *testing.T) *testenv.KafkaServer {
	return testenv.OwnKafka(t, testenv.Brokers(3), testenv.Set("group.min.session.timeout.ms", "1000"),
		testenv.Set("log.retention.check.interval.ms", "10000"), testenv.Set("log.segment.delete.delay.ms", "1000"))
}

// firstBrokerKill is the first round of a soak that kills a broker.
const firstBrokerKill = 10

// soak injects the faults of one round after the other, from the given one on. It calls before ahead of each.
func (tr *trial) soak(round int, before func(survivor *worker)) {
	t, k := tr.t, tr.kafka
	// The first worker is never killed, so that whatever it leaks adds up.
	survivor := tr.workers[0]
	began := time.Now()
	for ; tr.kills < *soakKills || time.Since(began) < *soakLength; round++ {
		if deadline, ok := t.Deadline(); ok && time.Until(deadline) < verifyTime {
			t.Errorf("-timeout leaves time for only %d kills in %s", tr.kills, time.Since(began))
			break
		}
		// Faults are spread over the whole time, and strike at any point of a batch.
		due := began.Add(*soakLength * time.Duration(tr.kills) / time.Duration(*soakKills))
		time.Sleep(max(0, time.Until(due)) + time.Duration(tr.rng.IntN(200))*time.Millisecond)
		before(survivor)
		switch {
		case round%40 == firstBrokerKill:
			node := 1 + round/40%3
			tr.faults["kill a broker"]++
			t.Logf("%s kill broker %d", time.Now().Format("15:04:05.000"), node)
			k.Kill(t, node)
			tr.replace(tr.other(survivor))
			tr.recover()
			k.Start(t, node)
		case round%40 == 30:
			tr.scale(1)
			tr.scale(4)
			tr.scale(2)
			tr.scale(4)
		case round%10 == 3:
			tr.pause(tr.either(survivor))
		case round%10 == 7:
			tr.cutOff(tr.either(survivor))
		default:
			// Further kills strike while the slots of the first one move.
			victim := tr.either(survivor)
			for n := tr.rng.IntN(8); n >= 0; n-- {
				if victim == survivor {
					victim = tr.other(survivor)
				}
				tr.replace(victim)
				victim = survivor
				if n > 0 {
					time.Sleep(time.Duration(tr.rng.IntN(2000)) * time.Millisecond)
				}
			}
		}
		tr.recover()
	}
}

// either returns the master or another worker. Only a pause or a cut can take that role from the survivor.
func (tr *trial) either(survivor *worker) *worker {
	if tr.master == survivor || tr.rng.IntN(2) == 0 {
		return tr.master
	}
	return tr.other(tr.master)
}

// ledgerSeries is not flat, because the ledger keeps its entries for longer than the test runs.
const ledgerSeries = "ledger topic"

// sample adds a worker's resource use and the sizes of the internal topics to the series.
func (tr *trial) sample(w *worker, series map[string][]float64) {
	now := map[string]float64{}
	tr.await("a sample", func() error {
		ctx, cancel := context.WithTimeout(tr.t.Context(), time.Minute)
		defer cancel()
		err := tr.readMetrics(ctx, w, now,
			"process_resident_memory_bytes", "go_memstats_next_gc_bytes", "go_goroutines", "process_open_fds")
		if err != nil {
			return err
		}
		return tr.readTopics(ctx, now)
	})
	line := "sample:"
	for _, name := range slices.Sorted(maps.Keys(now)) {
		series[name] = append(series[name], now[name])
		line += fmt.Sprintf(" %s %.0f;", name, now[name])
	}
	tr.t.Log(line)
}

func (c *cluster) readMetrics(ctx context.Context, w *worker, into map[string]float64, names ...string) error {
	st, err := c.status(w)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+st.Listen+"/metrics", nil)
	c.must(err)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	for _, name := range names {
		_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
		number, _, _ := strings.Cut(rest, "\n")
		if into[name], err = strconv.ParseFloat(number, 64); err != nil {
			return fmt.Errorf("metric %s: %w", name, err)
		}
	}
	return nil
}

// readTopics counts the records that each topic retains. Brokers free the disk later, a segment at a time.
func (tr *trial) readTopics(ctx context.Context, into map[string]float64) error {
	ledger, slots, exchange := tr.internalTopics()
	admin := kadm.NewClient(tr.client)
	for name, topic := range map[string]string{ledgerSeries: ledger, "slots topic": slots, "exchange topic": exchange} {
		into[name] = 0
		for sign, list := range map[float64]func(context.Context, ...string) (kadm.ListedOffsets, error){
			-1: admin.ListStartOffsets, 1: admin.ListEndOffsets,
		} {
			offsets, err := list(ctx, topic)
			if err == nil {
				err = offsets.Error()
			}
			if err != nil {
				return err
			}
			offsets.Each(func(o kadm.ListedOffset) { into[name] += sign * float64(o.Offset) })
		}
	}
	return nil
}

// requireFlat compares the peaks of the two halves of each series. What grows steadily doubles between them.
func (tr *trial) requireFlat(series map[string][]float64) {
	const tolerance = 1.5
	for _, name := range slices.Sorted(maps.Keys(series)) {
		s := series[name]
		first, second := slices.Max(s[:len(s)/2]), slices.Max(s[len(s)/2:])
		tr.t.Logf("%s: at most %.0f in the first half, %.0f in the second", name, first, second)
		if name != ledgerSeries && second > tolerance*first {
			tr.t.Errorf("%s grows", name)
		}
	}
}
