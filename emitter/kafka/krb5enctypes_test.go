package kafka

import (
	"fmt"
	"strings"
	"testing"
)

// The numbers are those of RFC 3961, 3962, 4757 and 8009.
func TestListsOfEncryptionTypes(t *testing.T) {
	t.Parallel()
	for lines, want := range map[string]string{
		"": "[18 17 20 19 16 23]",
		"default_tkt_enctypes = aes128-cts,AES256-SHA2, camellia": "[17 20]",
		"default_tkt_enctypes = DEFAULT -aes +aes256-cts -des3":   "[23 18]",
		"permitted_enctypes = rc4 aes":                            "[23 18 17 20 19]",
		"permitted_enctypes = rc4\ndefault_tkt_enctypes = des3":   "[16]",
		"permitted_enctypes = camellia":                           "has no supported encryption type",
	} {
		conf, err := loadKRB5Conf(writeFile(t, "krb5.conf", "[libdefaults]\n"+lines+"\n"))
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(conf.LibDefaults.DefaultTktEnctypeIDs)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", lines, got, want)
		}
	}
	if got := fmt.Sprint(preferEnctypes(defaultEnctypes, []int32{19, 20})); got != "[20 19 18 17 16 23]" {
		t.Errorf("a keytab with SHA-2 keys offers %s", got)
	}
}

func TestKRB5ConfHasMITsSpellingsAndDefaults(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]bool{"": true, "dns_lookup_kdc = Off": false, "dns_fallback = nil": false} {
		conf, err := loadKRB5Conf(writeFile(t, "krb5.conf",
			"[libdefaults]\nforwardable = on\n"+line+"\n[realms]\nR = {\nkdc = \"127.0.0.1:750\"\n}\n"))
		if err != nil {
			t.Fatal(err)
		}
		if d := conf.LibDefaults; !d.Forwardable || d.DNSLookupKDC != want || conf.Realms[0].KDC[0] != "127.0.0.1:750" {
			t.Errorf("%q: %+v", line, conf)
		}
	}
}
