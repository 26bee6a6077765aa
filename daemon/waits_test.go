package daemon_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

const waitingOnKafka = `pipeline: words
connections: {kafka: {brokers: BROKERS}}
ledger: {kafka: {lease: 60s}}
sources:
  in: {kafka: {topics: [t, u]}, decode: json, types: {id: string, at: timestamp}, time: {field: at, lateness: 0s, idle: 24h}}
streams:
  hourly: {from: in, steps: [{window: {tumbling: 1h}}, {aggregate: {n: count()}}]}
  visits: {from: in, steps: [{window: {session: 30m}}, {group_by: id}, {aggregate: {n: count()}}]}
  hours: {from: hourly, steps: [{aggregate: {n: count()}}]}
  sessions: {from: visits, steps: [{aggregate: {n: count()}}]}
`

func TestEveryProcessSaysWhatResultsWaitFor(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, setting string
		first, second []string // the flags of the two processes
		sessions      string
	}{
		{name: "standby", second: []string{"--standby"}, sessions: "2 sessions wait for in/u-0; the next is due at 2024-05-01T09:40:00Z,"},
		{
			name: "cluster", setting: "cluster: {slots: 2}\n", first: []string{"--worker", "one"}, second: []string{"--worker", "two"},
			sessions: "sessions may wait for in/u-0; the next is due at 2024-05-01T09:40:00Z or later,",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			b := e2e.FakeBrokers(t)
			b.Topic("t", 1)
			b.Topic("u", 1)
			b.Produce("t", `{"id": "ann", "at": "2024-05-01T12:10:00Z"}`)
			b.Produce("u", `{"id": "bob", "at": "2024-05-01T09:10:00Z"}`)
			first := e2e.NewJob(t, b, waitingOnKafka+c.setting)
			second := first.Replica()
			first.Start(c.first...)
			first.AwaitRole("leader", 0)
			second.Start(c.second...)

			want := []string{
				"2024-05-01T12:10:00Z  false  false",
				"2024-05-01T09:10:00Z  false  true",
				"notice: in/u-0 holds the watermark back by 3h",
				"waiting: states hourly and hours: 2 open windows wait for in/u-0; the next is due at 2024-05-01T10:00:00Z,",
				"waiting: states visits and sessions: " + c.sessions,
			}
			for _, job := range []*e2e.Job{first, second} {
				for _, command := range []string{"status", "lag"} {
					last := ""
					job.Eventually(func() bool {
						_, out, errs := job.Command(command)
						complete := !slices.ContainsFunc(want, func(s string) bool { return !strings.Contains(out, s) })
						if !complete && out+errs != last {
							last = out + errs
							t.Logf("%s prints:\n%s", command, last)
						}
						return complete
					})
				}
			}
		})
	}
}
