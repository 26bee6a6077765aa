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

func TestAConnectionStringIsNotUsedForAnotherAccount(t *testing.T) {
	t.Setenv("AZURE_STORAGE_CONNECTION_STRING", "AccountName=ours;AccountKey=a2V5;BlobEndpoint=http://127.0.0.1:1/ours")
	for query, isRefused := range map[string]bool{"": false, "storage_account=ours": false, "storage_account=theirs": true} {
		_, err := dial(t.Context(), &url.URL{Host: "c", RawQuery: query})
		if isRefused != (err != nil) || isRefused && !strings.Contains(err.Error(), "is for ours") {
			t.Errorf("?%s gives %v", query, err)
		}
	}
}
