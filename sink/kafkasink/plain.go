package kafkasink

import (
	"context"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink"
)

// plain sends batches without transactions, by an idempotent producer.
type plain struct{ s *Sink }

// NewPlain returns an at-least-once sink for clusters that lack or forbid transactions. Consumers see a batch twice if
// the process dies before the store commits it, and some records twice if brokers fail during sending. It does not
// connect.
func NewPlain(cfg Config) (*sink.Repeating, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	cfg.Plain = true
	return sink.AtLeastOnce(&plain{newSink(cfg)}), nil
}

// Refusals implements sink.ScreeningSender. Without a transaction no record can be sent on trial, so only the topics'
// settings decide. A record that a broker refuses nevertheless fails Send.
func (p *plain) Refusals(ctx context.Context, out *sink.Output, limit int) ([]sink.Refusal, error) {
	ctx, cancel := context.WithTimeout(ctx, p.s.cfg.TransactionTimeout)
	defer cancel()
	if err := p.connect(ctx); err != nil {
		return nil, err
	}
	return p.s.checkRecords(ctx, out, max(limit, 1)).report(limit)
}

func (p *plain) connect(ctx context.Context) error {
	if p.s.client != nil {
		return nil
	}
	if err := p.s.connect(ctx); err != nil {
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
	ctx, cancel := context.WithTimeout(ctx, s.cfg.TransactionTimeout)
	defer cancel()
	if err := p.connect(ctx); err != nil {
		return err
	}
	if err := s.watch.Loss(); err != nil {
		return err
	}
	sent := produced{}
	if err := s.produce(ctx, out, sent); err != nil {
		if tooLarge(err) && s.adoptTopicLimit(ctx, out) {
			err = batch.NewError(batch.Transient, batch.CodeUnavailable, "sending the batch",
				fmt.Errorf("the batch is sent again in pieces that fit the topic's max.message.bytes: %w", err), "")
		}
		s.drop()
		return s.failure("sending the batch", err)
	}
	s.connected.Store(true)
	s.sent.Store(true)
	// If the brokers do not answer, the previous tails stay. Failing would duplicate the batch.
	checking, stop := context.WithTimeout(ctx, lossCheckTimeout)
	defer stop()
	newer, err := s.watch.advance(checking, s.client, out.Txid, sent)
	if errors.Is(err, errBatchLost) {
		s.drop()
		return err
	}
	if err == nil {
		s.watch.committed(newer)
	}
	return s.watch.Loss()
}

func (p *plain) Close(context.Context) error {
	p.s.stopWatching()
	p.s.drop()
	return nil
}
