package sqldb

import (
	"strings"
	"testing"
)

func TestAPasswordWithAnAtSignStaysOutOfTheAddress(t *testing.T) {
	cfg, err := ParsePostgres("postgres://app:head@tail@127.0.0.1:5432/db", "")
	if err != nil || cfg.Password != "head@tail" || PostgresPlace(cfg) != "127.0.0.1:5432/db" {
		t.Errorf("%+v, %v", cfg, err)
	}
	_, err = ParsePostgres("postgres://app:head@x/tail@127.0.0.1:5432/db", "")
	if err == nil || strings.Contains(err.Error(), "tail") || !strings.Contains(err.Error(), "%40") {
		t.Error(err)
	}
}
