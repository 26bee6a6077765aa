package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/bench/internal/everyday"
	"github.com/tridentd/tridentd/internal/base/delay"
)

// probe measures delays for lane.probing, while the lane is fed.
type probe func(context.Context, *lane) error

// probes has those of the jobs whose results wait for no watermark.
var probes = map[string]probe{"route": probeOutput, "view": probeReads}

func (l *lane) noteDelay(figure string, d time.Duration) {
	l.delays[figure] = append(l.delays[figure], d.Seconds()*1000)
}

// probeOutput measures from the sending of an order until a consumer has its committed row.
func probeOutput(ctx context.Context, l *lane) error {
	const figure = "median delay"
	cl, err := kgo.NewClient(kgo.SeedBrokers(l.kafka.address), kgo.ConsumeTopics(l.output),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, l.probing)
	defer cancel()
	earlier := len(l.delays[figure])
	for fetches := cl.PollFetches(ctx); ctx.Err() == nil; fetches = cl.PollFetches(ctx) {
		seenAt := time.Now()
		if err := fetches.Err(); err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			var row struct{ ID string }
			if err := json.Unmarshal(r.Value, &row); err != nil {
				return err
			}
			if sentAt := l.feed.sentAt(row.ID); !sentAt.IsZero() {
				l.noteDelay(figure, seenAt.Sub(sentAt))
			}
		}
	}
	if len(l.delays[figure]) == earlier {
		return fmt.Errorf("no row has arrived in %s; raise -probe", l.probing)
	}
	return nil
}

// The reads of a view come in bursts. The pause before one is long enough for the rhythm to begin again.
const (
	burstReads = 10
	readGap    = 17 * time.Millisecond
	burstGap   = 1370 * time.Millisecond
)

// probeReads measures reads that wait for the sources. The first of a burst finds them resting, so it counts apart.
func probeReads(ctx context.Context, l *lane) error {
	conn, err := l.connectToView(ctx)
	if err != nil {
		return err
	}
	defer conn.Close(ctx) //nolint:errcheck // it only reads
	end := time.Now().Add(l.probing)
	for i := 0; i < burstReads || time.Now().Before(end); i++ {
		began := time.Now()
		if _, err := conn.Exec(ctx, "SELECT cents FROM result WHERE product = 'sku-7'"); err != nil {
			return err
		}
		figure := "median delay of read_after"
		if i%burstReads == 0 {
			figure = "median delay of a first read_after"
		}
		l.noteDelay(figure, time.Since(began))
		gap := readGap
		if (i+1)%burstReads == 0 {
			gap = burstGap
		}
		if err := delay.Sleep(ctx, min(gap, time.Until(end))); err != nil {
			return err
		}
	}
	return nil
}

// connectToView opens a session whose reads wait for all that has been sent.
func (l *lane) connectToView(ctx context.Context) (*pgx.Conn, error) {
	c := l.engine.(liveTridentd)
	st, err := c.clients[c.master].Status(ctx)
	if err != nil {
		return nil, err
	}
	config, err := pgx.ParseConfig("postgres://reader@" + st.Postgres.Listen + "/bench?sslmode=disable")
	if err != nil {
		return nil, err
	}
	config.Password = c.token
	config.RuntimeParams["tridentd.read_after"] = "now"
	return pgx.ConnectConfig(ctx, config)
}

// checkView requires the model's rows in the view.
func (l *lane) checkView(ctx context.Context) error {
	conn, err := l.connectToView(ctx)
	if err != nil {
		return err
	}
	defer conn.Close(ctx) //nolint:errcheck // it only reads
	rows, err := conn.Query(ctx, "SELECT product, orders, cents::bigint FROM result")
	if err != nil {
		return err
	}
	var got everyday.Output
	var product string
	var orders, cents int64
	_, err = pgx.ForEachRow(rows, []any{&product, &orders, &cents}, func() error {
		return got.Add(fmt.Appendf(nil, `{"product":%q,"orders":%d,"cents":%d}`, product, orders, cents))
	})
	return errors.Join(err, got.Check(l.want))
}
