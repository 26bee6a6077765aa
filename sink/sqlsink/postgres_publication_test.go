//go:build realsql

package sqlsink

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

func TestPublishedTableWithoutAReplicaIdentity(t *testing.T) {
	for change, want := range map[string]string{`{"id":1,"n":2}`: "2", `delete {"id":1}`: ""} {
		p := server(t)
		p.exec(t, `CREATE TABLE t (id integer NOT NULL UNIQUE, n integer); INSERT INTO t VALUES (1, 1);
CREATE PUBLICATION everything FOR ALL TABLES`)
		s := p.sink(t, "t", []string{"id"}, "id", "n")
		_, err := s.Claim(t.Context(), 1)
		must(t, err)
		refused, err := s.Screen(t.Context(), output(1, change), 10)
		e, ok := errors.AsType[*batch.Error](err)
		if !ok || e.Kind != batch.Permanent || e.Code != batch.CodeConfiguration || !strings.Contains(e.Error(), `table "t"`) {
			t.Fatalf("%s: refused %v, error %v", change, refused, err)
		}

		statement := regexp.MustCompile("`(.*)`").FindStringSubmatch(e.Remedy)[1]
		p.exec(t, strings.Replace(statement, "NAME", "t", 1))
		_, err = s.Claim(t.Context(), 1)
		must(t, err)
		deliver(t, s, output(1, change))
		p.expect(t, "SELECT n FROM t", want)
	}
}
