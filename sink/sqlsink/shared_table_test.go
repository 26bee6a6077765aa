package sqlsink

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/sink"
)

func addedKeysNeedTheirOwnTables(t *testing.T, p place, alias string) {
	p.exec(t, "CREATE TABLE a (tridentd_key text NOT NULL PRIMARY KEY)")
	p.exec(t, "CREATE TABLE b (tridentd_key text NOT NULL PRIMARY KEY)")
	tables := []string{"a", "b", alias}
	var all []sink.Sink
	for _, table := range tables {
		all = append(all, p.sink(t, table, []string{addedKey}, addedKey))
	}
	for i, table := range tables {
		s := all[i].(*Sink)
		s.cfg.Sink = table
		s.CommitsBetween(all[:i], all[i+1:])
		_, err := s.Claim(t.Context(), 1)
		if table != alias {
			must(t, err)
		} else if err == nil || !strings.Contains(err.Error(), "sinks a and "+alias+" write table") {
			t.Errorf("the second sink of a table got the error %v", err)
		}
	}
}

func TestAddedKeysNeedTheirOwnTablesSQLite(t *testing.T) {
	addedKeysNeedTheirOwnTables(t, sqliteFile(t), "A")
}
