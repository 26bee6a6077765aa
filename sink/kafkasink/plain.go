package kafkasink

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

// plain sends batches without transactions, by an idempotent producer.
type plain struct {
	port
	s        *Sink
	verified bool // the brokers have answered a check for lost records
}

// NewPlain returns an at-least-once sink for clusters that lack or forbid transactions. Consumers see a batch twice if
// the process dies before the store commits it, and some records twice if brokers fail during sending. It does not
// connect.
func NewPlain(cfg Config) (*sink.Repeating, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	cfg.Plain = true
	s := newSink(cfg)
	return sink.AtLeastOnce(&plain{port: sinkport.ForSender(producer{s}), s: s}), nil
}

// Refusals implements sink.ScreeningSender. Without a transaction no record can be sent on trial, so only the topics'
// settings decide. A record that a broker refuses nevertheless fails Send.
func (p *plain) Refusals(ctx context.Context, out *sink.Output, limit int) ([]sink.Refusal, error) {
	limited, cancel := context.WithTimeout(ctx, p.s.cfg.TransactionTimeout)
	defer cancel()
	if err := p.connect(limited); err != nil {
		return nil, err
	}
	if err := p.s.watch.Loss(); err != nil {
		return nil, err
	}
	if refused := p.s.checkRecords(limited, out, max(limit, 1)); len(refused) > 0 {
		return refused.report(limit)
	}
	if err := p.s.settleLayouts(ctx, out); err != nil {
		p.s.drop()
		return nil, p.s.failure("sending the batch", err)
	}
	return nil, nil
}

func (p *plain) connect(ctx context.Context) error {
	if p.s.client != nil {
		return nil
	}
	// By default, the client would continue after a gap in its sequence numbers.
	err := p.s.connect(ctx, kgo.StopProducerOnDataLossDetected())
	if err == nil {
		err = p.s.watch.checkTopics(ctx, p.s.client)
	}
	if err != nil {
		p.s.drop()
		return p.s.failure("sending the batch", err)
	}
	return nil
}

// Streamer implements sink.Streamer.
func (p *plain) Streamer() sink.Streamer { return p }

// Send implements sink.Sender.
func (p *plain) Send(ctx context.Context, out *sink.Output) error {
	s := p.s
	s.timeouts.current = s.timeouts.next
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, s.timeouts.current)
	defer cancel()
	if err := p.connect(ctx); err != nil {
		return err
	}
	if err := s.watch.Loss(); err != nil {
		return err
	}
	sent := produced{}
	if err := s.produce(ctx, out, sent); err != nil {
		s.timeouts.failed(time.Since(began))
		if tooLarge(err) && s.adoptTopicLimit(ctx, out) {
			err = batch.NewError(batch.Transient, batch.CodeUnavailable, "sending the batch",
				fmt.Errorf("the batch is sent again in pieces that fit the topic's max.message.bytes: %w", err), "")
		}
		s.drop()
		return s.failure("sending the batch", err)
	}
	s.timeouts.committed(time.Since(began))
	s.connected.Store(true)
	s.sent.Store(true)
	return p.verify(ctx, out.Txid, sent)
}

// verify fails unless the brokers still have a batch, which is then sent again. Brokers that have never answered the
// check may not allow it. Their batches pass, because each retry would duplicate them.
func (p *plain) verify(ctx context.Context, txid batch.Txid, sent produced) error {
	s := p.s
	timeout := lossCheckTimeout
	if p.verified {
		timeout = s.cfg.Timeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	newer, err := s.watch.advance(ctx, s.client, txid, sent)
	if err != nil && (p.verified || errors.Is(err, errBatchLost)) {
		s.drop()
		return s.failure("checking the output", err)
	}
	p.verified = p.verified || len(newer) > 0
	s.watch.committed(newer)
	return s.watch.Loss()
}

func (p *plain) Close(context.Context) error {
	p.s.stopWatching()
	p.s.drop()
	return nil
}
