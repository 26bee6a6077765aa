package kafkaconn

import (
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
)

// witness is a connection to a working broker, which knows the cluster's members. The monitor cannot use its clients
// for that, because they may send the request to the failed broker.
type witness struct {
	kafka *kgo.Client // nil while there is no connection
}

// members returns the sorted addresses of the cluster's brokers, or nil if the request fails. If there is no
// connection, it connects to one of the candidates.
func (w *witness) members(ctx context.Context, s settings, candidates []*broker) []string {
	if w.kafka == nil {
		b := candidates[rand.IntN(len(candidates))]
		dial := func(ctx context.Context, network, _ string) (net.Conn, error) { return b.connect(ctx, s.dial, network) }
		kafka, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.Dialer(dial), kgo.ClientID(s.clientID),
			kgo.SASL(s.sasl...), kgo.DisableClientMetrics())
		if err != nil {
			return nil
		}
		w.kafka = kafka
	}
	ctx, cancel := context.WithTimeout(ctx, requestLimit)
	defer cancel()
	resp, err := brokersRequest().RequestWith(ctx, w.kafka.SeedBrokers()[0])
	if err != nil || len(resp.Brokers) == 0 {
		w.close()
		return nil
	}
	var addrs []string
	for _, b := range resp.Brokers {
		addrs = append(addrs, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
	}
	slices.Sort(addrs)
	return addrs
}

func (w *witness) close() {
	if w.kafka != nil {
		w.kafka.Close()
		w.kafka = nil
	}
}
