package starter

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/client/pgsource"
)

func TestTheOrderOfICUDoesNotDecideTheCaseRules(t *testing.T) {
	for want, rules := range map[string]pgsource.CaseRules{
		"SET lc_ctype = 'C.UTF-8';":     {Unicode: true, Full: true},
		"SET lc_ctype = 'en_US.UTF-8';": {Unicode: true},
	} {
		f := &databaseFile{Database: &Database{Schema: &pgsource.Schema{Case: rules, Collation: "sv-x-icu"}}}
		var written text
		f.locale(&written)
		if got := written.String(); !strings.Contains(got, want) || strings.Contains(got, "another capital") {
			t.Errorf("for %+v, want %s without a remark; got:\n%s", rules, want, got)
		}
	}
}
