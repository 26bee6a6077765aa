//go:build realkafka

package kafka

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestRealQuota(t *testing.T) {
	t.Parallel()
	const name = "over-quota"
	c := realCluster(t)
	c.clear(name)
	c.create(name, 2, nil)
	alter := func(op kadm.AlterClientQuotaOp) {
		op.Key = "consumer_byte_rate"
		entity := kadm.ClientQuotaEntity{{Type: "client-id", Name: new(name)}}
		entry := kadm.AlterClientQuotaEntry{Entity: entity, Ops: []kadm.AlterClientQuotaOp{op}}
		altered, err := kadm.NewClient(c.cl).AlterClientQuotas(c.ctx(), []kadm.AlterClientQuotaEntry{entry})
		if err != nil || altered[0].Err != nil {
			t.Fatalf("altering the quota: %v, %v", altered, err)
		}
	}
	alter(kadm.AlterClientQuotaOp{Value: 50_000})
	c.produce(name, 0, "first")
	cfg := c.config(name)
	cfg.ClientID = name
	s := open(t, cfg)
	s.read(part(name, 0), 0, 1)
	c.produce(name, 0, strings.Repeat("x", 600_000)) // more than the quota allows in the broker's 11 seconds
	staysBehindWhileThrottled(t, s, name, func() { alter(kadm.AlterClientQuotaOp{Remove: true}) })
}
