package azure

import (
	"net/url"
	"strings"
	"testing"
)

func TestContainerURL(t *testing.T) {
	for query, want := range map[string]string{
		"":                                     "https://acct.blob.core.windows.net/c",
		"storage_account=b&domain=example.com": "https://b.example.com/c",
		"domain=example.com&cdn=true":          "https://example.com/c",
		"domain=example.com&localemu=true":     "https://example.com/acct/c",
		"domain=localhost:10000&protocol=http": "http://localhost:10000/acct/c",
		"protocol=ftp":                         `invalid protocol "ftp"`,
		"storage_account=":                     "no storage account",
		"cdn=perhaps":                          `invalid value for "cdn"`,
		"domain=a&domain=b":                    `query parameter "domain" has several values`,
		"region=x":                             `unknown query parameter "region"`,
	} {
		got, err := service{account: "acct"}.containerURL(&url.URL{Host: "c", RawQuery: query}, "")
		if err != nil && !strings.HasPrefix(err.Error(), want) || err == nil && got != want {
			t.Errorf("?%s gives %q, %v, want %q", query, got, err, want)
		}
	}
}
