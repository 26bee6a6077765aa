package kafka

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

// writeKRB5Files writes files in which DIR stands for their directory, and returns the path of krb5.conf.
func writeKRB5Files(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "conf.d"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		text = strings.ReplaceAll(text, "DIR", dir)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "krb5.conf")
}

func TestKRB5ConfIncludesAndMerges(t *testing.T) {
	t.Parallel()
	ignored := "[realms]\nEXAMPLE.COM = {\nkdc = ignored\n}\n"
	conf, err := loadKRB5Conf(writeKRB5Files(t, map[string]string{
		"krb5.conf": `# a comment
includedir DIR/conf.d/
includedir DIR/absent
[logging]
  default = FILE:/var/log/krb5libs.log
[libdefaults]
  dns_canonicalize_hostname = fallback
  default_realm = LATER.COM
  OTHER.COM = {
    forwardable = false
  }
include DIR/extra
  forwardable = true
[realms]
  EXAMPLE.COM = { # a comment
    auth_to_local_names = {
      kdc = not-a-server
    }
    v4_realm = OLD
    kdc = third:750
  }
[domain_realm]
  .example.com = LATER.COM
`,
		"conf.d/10-first": "[libdefaults]\ndefault_realm = EXAMPLE.COM\n" +
			"[realms]\nEXAMPLE.COM = {\nkdc = first\n}\n",
		"conf.d/20.second.conf": "[realms]\r\nEXAMPLE.COM =\r\n{\r\nkdc = second\r\n}\r\n",
		"conf.d/empty":          "",
		"conf.d/old.rpmsave":    ignored,
		"conf.d/.hidden.conf":   ignored,
		"conf.d/backup~":        ignored,
		"extra": "[domain_realm]\n.example.com = EXAMPLE.COM\n" +
			"[realms]\nOTHER.COM = {\nkdc = other\n}\n",
	}))
	if err != nil {
		t.Fatal(err)
	}
	var realms []string
	for _, r := range conf.Realms {
		realms = append(realms, fmt.Sprint(r.Realm, r.KDC))
	}
	want := []string{"EXAMPLE.COM[first:88 second:88 third:750]", "OTHER.COM[other:88]"}
	if !slices.Equal(realms, want) {
		t.Errorf("the realms are %q, want %q", realms, want)
	}
	if d := conf.LibDefaults; d.DefaultRealm != "EXAMPLE.COM" || !d.Forwardable {
		t.Errorf("default_realm is %s and forwardable is %t", d.DefaultRealm, d.Forwardable)
	}
	if realm := conf.ResolveRealm("broker.example.com"); realm != "EXAMPLE.COM" {
		t.Errorf("the broker's realm is %s", realm)
	}
}

func TestKRB5ConfMistakes(t *testing.T) {
	t.Parallel()
	for included, want := range map[string]string{
		"[realms]\n\nEXAMPLE.COM\n":            "conf.d/a:3: expected NAME = VALUE",
		"include DIR/krb5.conf\n":              "the files include each other",
		"include DIR/conf.d\n":                 "is a directory",
		"[libdefaults]\nforwardable = maybe\n": "forwardable = maybe",
	} {
		files := map[string]string{"krb5.conf": "includedir DIR/conf.d", "conf.d/a": included}
		_, err := loadKRB5Conf(writeKRB5Files(t, files))
		if batch.CodeOf(err) != batch.CodeConfiguration || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v, want %q", included, err, want)
		}
	}
}

func TestKerberosFindsAnIncludedKDC(t *testing.T) {
	t.Parallel()
	kdc := newKDC(t)
	conf := writeKRB5Files(t, map[string]string{
		"krb5.conf": "includedir DIR/conf.d\n" +
			"[libdefaults]\ndns_canonicalize_hostname = fallback\nudp_preference_limit = 1\n",
		"conf.d/realm": "[realms]\nEXAMPLE.COM = {\nkdc = " + kdc.addr + "\n}\n",
	})
	s := SASL{Mechanism: "GSSAPI", Principal: "app@EXAMPLE.COM", Password: "secret", KRB5Conf: conf}
	_, err := tryOpen(t, newHandshakes(t, nil).config(s))
	if asked := kdc.last(); asked != "app@EXAMPLE.COM for krbtgt/EXAMPLE.COM" {
		t.Errorf("the KDC got the request %q, and the error is %v", asked, err)
	}
}
