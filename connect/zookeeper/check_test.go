package zookeeper

import (
	"context"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestCheckOfHangingServersEndsInTime(t *testing.T) {
	const closing = time.Second // ending the session may take this long after the deadline
	for _, tc := range []struct {
		name string
		dial func(context.Context, string, string) (net.Conn, error)
		want batch.Code
	}{
		{"no connection", testenv.DialHanging, batch.CodeZKCut},
		{"no session", testenv.DialSilent, batch.CodeZKNoAnswer},
		{"no answer", testenv.DialStalledZooKeeper, batch.CodeZKNoAnswer},
	} {
		for _, limit := range []time.Duration{time.Second, 5 * time.Second, 15 * time.Second} {
			t.Run(tc.name+" in "+limit.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s, err := New("a:1", "b:1", "c:1").settings("words")
					if err != nil {
						t.Fatal(err)
					}
					s.conn.Dial = tc.dial
					ctx, cancel := context.WithTimeout(t.Context(), limit)
					defer cancel()
					began := time.Now()
					all := checkEnsemble(ctx, s.conn, s.store, nil)
					if took := time.Since(began); took > limit+closing {
						t.Errorf("the check took %s", took)
					}
					if !slices.ContainsFunc(all, func(f doctor.Finding) bool { return f.Code == tc.want }) {
						t.Errorf("no finding %s among %+v", tc.want, all)
					}
				})
			})
		}
	}
}
