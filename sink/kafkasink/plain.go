package kafkasink

import (
	"context"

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
	return sink.AtLeastOnce(&plain{&Sink{cfg: cfg, log: cfg.Logger}}), nil
}

// Send implements sink.Sender.
func (p *plain) Send(ctx context.Context, out *sink.Output) error {
	s := p.s
	ctx, cancel := context.WithTimeout(ctx, s.cfg.TransactionTimeout)
	defer cancel()
	var err error
	if s.client == nil {
		err = s.connect(ctx)
	}
	if err == nil {
		err = s.produce(ctx, out)
	}
	if err != nil {
		s.drop()
		return s.failure("sending the batch", err)
	}
	s.connected.Store(true)
	s.sent.Store(true)
	return nil
}

func (p *plain) Close(context.Context) error {
	p.s.drop()
	return nil
}
