//go:build realredis

package deployments

import (
	"maps"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/state/redisstate"
)

func TestExternalStateInRedisTakesANewField(t *testing.T) {
	address := testenv.Redis(t).Addr
	client := redis.NewClient(&redis.Options{Addr: address})
	defer client.Close()
	for name, rule := range map[string]string{"all commands": "+@all", "without INFO": "-@dangerous", "without TYPE": "-type"} {
		t.Run(name, func(t *testing.T) {
			user := testenv.Unique("user")
			if err := client.Do(t.Context(), "ACL", "SETUSER", user, "on", ">secret", "~*", "+@all", rule).Err(); err != nil {
				t.Fatal(err)
			}
			hash := testenv.Unique("accounts")
			store := redisstate.Redis("redis://" + user + ":secret@" + address).Key(hash)
			s := newSite(t)
			s.deploy(writtenThrough(store, 1, cash{5}))

			v2 := writtenThrough(store, 2, withPoints{6, 700}, accept("points"))
			if _, err := s.migrate(v2, admin.MigrateOptions{DryRun: true}); err != nil {
				t.Fatal(err)
			}
			s.deploy(v2)
			want := map[string]string{"1": `{"cents":5,"points":0}`, "2": `{"cents":6,"points":700}`}
			if got, err := client.HGetAll(t.Context(), hash).Result(); err != nil || !maps.Equal(got, want) {
				t.Errorf("the hash has %v, want %v; error %v", got, want, err)
			}
		})
	}
}
