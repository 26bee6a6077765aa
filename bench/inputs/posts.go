package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

const (
	requestRecords = 1000
	senders        = 4
	manyClients    = 64
	clientsFor     = 5 * time.Second
)

var client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: manyClients}}

func request(ctx context.Context, method, url, key string, body []byte) error {
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Idempotency-Key", key)
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, answer)
	}
	return err
}

func isReady(ctx context.Context, address string) bool {
	return request(ctx, http.MethodGet, "http://"+address+"/readyz", "", nil) == nil
}

// sendAll passes consecutive bodies of some orders each to send, from several goroutines, for as long as goesOn is true of
// the number of orders. It returns that number.
func sendAll(goroutines, each int, goesOn func(records int) bool, send func(first int, body []byte) error) (int, error) {
	var records atomic.Int64
	var all errgroup.Group
	for range goroutines {
		all.Go(func() error {
			for goesOn(int(records.Load())) {
				first := int(records.Add(int64(each))) - each
				var body []byte
				for id := first; id < first+each; id++ {
					body = appendOrder(body, id)
				}
				if err := send(first, body); err != nil {
					return err
				}
			}
			return nil
		})
	}
	err := all.Wait()
	return int(records.Load()), err
}

func (b *bench) postTo(url string) func(int, []byte) error {
	return func(first int, body []byte) error {
		return request(b.ctx, http.MethodPost, url, strconv.Itoa(first), body)
	}
}

func (b *bench) lacksRecords(records int) bool { return records < b.records }

func (b *bench) requests() error {
	brokers, stop, err := b.startServer("kafka")
	defer stop()
	if err != nil {
		return err
	}
	posted := func() (float64, error) {
		p, err := b.newPipeline("connector = 'http'", totals)
		if err != nil {
			return 0, err
		}
		return p.serve(func(url string) (int, error) { return sendAll(senders, requestRecords, b.lacksRecords, b.postTo(url)) })
	}
	topics := 0
	produced := func() (float64, error) {
		topics++
		return b.throughKafka(brokers, "orders-"+strconv.Itoa(topics))
	}
	if _, err := produced(); err != nil { // the broker's JVM compiles its code meanwhile
		return err
	}
	return b.compare("requests", "CPU s", posted, produced)
}

// throughKafka returns the CPU seconds of a pipeline and the broker, for all orders.
func (b *bench) throughKafka(brokers, topic string) (float64, error) {
	producer, err := kgo.NewClient(kgo.SeedBrokers(brokers), kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return 0, err
	}
	defer producer.Close()
	if _, err := kadm.NewClient(producer).CreateTopic(b.ctx, 1, 1, nil, topic); err != nil {
		return 0, err
	}
	produce := func(_ int, body []byte) error {
		var records []*kgo.Record
		for line := range bytes.Lines(body) {
			records = append(records, &kgo.Record{Value: line[:len(line)-1]})
		}
		return producer.ProduceSync(b.ctx, records...).FirstErr()
	}
	p, err := b.newPipeline("connector = 'kafka', format = 'json', group = 'off', brokers = '"+brokers+"', topics = '"+topic+"'", totals)
	if err != nil {
		return 0, err
	}
	before, beforeErr := b.brokerCPU()
	cpu, err := p.serve(func(string) (int, error) { return sendAll(senders, requestRecords, b.lacksRecords, produce) })
	after, afterErr := b.brokerCPU()
	return cpu + after - before, errors.Join(err, beforeErr, afterErr)
}

func (b *bench) clients() error {
	rateOf := func(clients int) func() (float64, error) {
		return func() (rate float64, _ error) {
			p, err := b.newPipeline("connector = 'http'", totals)
			if err != nil {
				return 0, err
			}
			_, err = p.serve(func(url string) (int, error) {
				began := time.Now()
				records, err := sendAll(clients, 1, func(int) bool { return time.Since(began) < clientsFor }, b.postTo(url))
				rate = float64(records) / time.Since(began).Seconds()
				return records, err
			})
			return rate, err
		}
	}
	return b.compare("clients", "requests a second", rateOf(manyClients), rateOf(1))
}
