package pgsource

import (
	"testing"

	"github.com/tridentd/tridentd/internal/client/receiver"
)

func TestWhichCaseRulesDifferFromAFiles(t *testing.T) {
	full, turkish := CaseRules{Unicode: true, Full: true}, CaseRules{Unicode: true, Turkish: true}
	for _, c := range []struct {
		rules   CaseRules
		collate string
		differs bool
	}{
		{full, "C", true},
		{full, "pg_unicode_fast", false},
		{full, "de-x-icu", false},
		{turkish, "tr_TR.utf8", true},
		{CaseRules{Unicode: true}, "pg_unicode_fast", true},
	} {
		file := &receiver.Locale{SetsCtype: true, UnicodeCase: true}
		if got, _ := c.rules.differenceFrom(file, c.collate); (got != "") != c.differs {
			t.Errorf("%+v under %s: the difference is %q", c.rules, c.collate, got)
		}
		file.LibcCase = true
		if got, _ := c.rules.differenceFrom(file, c.collate); got != "" {
			t.Errorf("%+v under %s, with chosen rules: the difference is %q", c.rules, c.collate, got)
		}
	}
}
