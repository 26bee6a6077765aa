package blob_test

import (
	"encoding/xml"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
)

const (
	account   = "account"
	container = "backups"
	azureKey  = "c2VjcmV0"
	modified  = "Mon, 02 Nov 2026 15:04:05 GMT"
)

// azure is a mock of Azure Blob Storage with one container. It lists three entries a page, and reports every copy as
// pending until its status is requested.
type azure struct {
	*httptest.Server
	mu     sync.Mutex
	blobs  map[string][]byte
	blocks map[string][]byte // staged, by ID
	last   *http.Request
	denial string // the error code of all responses, unless empty
}

// newAzure starts the mock and replaces the credentials in the environment with a shared key for it.
func newAzure(t *testing.T) *azure {
	a := &azure{blobs: map[string][]byte{}, blocks: map[string][]byte{}}
	a.Server = httptest.NewServer(a)
	t.Cleanup(a.Close)
	t.Setenv("AZURE_STORAGE_ACCOUNT", account)
	t.Setenv("AZURE_STORAGE_KEY", azureKey)
	for _, name := range []string{"_SAS_TOKEN", "_CONNECTION_STRING", "BLOB_CONNECTIONSTRING"} {
		t.Setenv("AZURE_STORAGE"+name, "")
	}
	return a
}

func (a *azure) url(container string) string {
	return "azblob://" + container + "?protocol=http&domain=" + a.Listener.Addr().String()
}

func (a *azure) deny(code string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.denial = code
}

func (a *azure) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.last = r
	fail := func(status int, code string) {
		w.Header().Set("x-ms-error-code", code)
		w.WriteHeader(status)
	}
	const root = "/" + account + "/" + container
	name, inContainer := strings.CutPrefix(r.URL.Path, root)
	name = strings.TrimPrefix(name, "/")
	content, exists := a.blobs[name]
	body, err := io.ReadAll(r.Body)
	w.Header().Set("Last-Modified", modified)
	switch q := r.URL.Query(); {
	case err != nil:
		fail(http.StatusBadRequest, "InvalidInput")
	case a.denial != "":
		fail(http.StatusForbidden, a.denial)
	case !inContainer:
		fail(http.StatusNotFound, "ContainerNotFound")
	case q.Get("comp") == "list":
		a.list(w, q)
	case q.Get("comp") == "block":
		a.blocks[q.Get("blockid")] = body
		w.WriteHeader(http.StatusCreated)
	case exists && r.Header.Get("If-None-Match") == "*":
		fail(http.StatusConflict, "BlobAlreadyExists")
	case q.Get("comp") == "blocklist":
		var list struct{ Latest []string }
		xml.Unmarshal(body, &list)
		a.blobs[name] = nil
		for _, id := range list.Latest {
			a.blobs[name] = append(a.blobs[name], a.blocks[id]...)
		}
		w.WriteHeader(http.StatusCreated)
	case r.Header.Get("x-ms-copy-source") != "":
		from, _ := url.Parse(r.Header.Get("x-ms-copy-source"))
		content, exists = a.blobs[strings.TrimPrefix(from.Path, root+"/")]
		if !exists {
			fail(http.StatusNotFound, "CannotVerifyCopySource")
			return
		}
		a.blocks["copy to "+name] = content
		w.Header().Set("x-ms-copy-status", "pending")
		w.WriteHeader(http.StatusAccepted)
	case r.Method == http.MethodHead:
		a.blobs[name] = a.blocks["copy to "+name]
		w.Header().Set("x-ms-copy-status", "success")
	case r.Method == http.MethodPut:
		a.blobs[name] = body
		w.WriteHeader(http.StatusCreated)
	case !exists:
		fail(http.StatusNotFound, "BlobNotFound")
	case r.Method == http.MethodDelete:
		delete(a.blobs, name)
		w.WriteHeader(http.StatusAccepted)
	default:
		w.Write(content)
	}
}

func (a *azure) list(w http.ResponseWriter, q url.Values) {
	type entry struct {
		XMLName  xml.Name
		Name     string
		Size     int    `xml:"Properties>Content-Length"`
		Modified string `xml:"Properties>Last-Modified"`
	}
	var page struct {
		XMLName    xml.Name `xml:"EnumerationResults"`
		Blobs      struct{ Entries []entry }
		NextMarker string
	}
	last := q.Get("marker")
	for _, name := range slices.Sorted(maps.Keys(a.blobs)) {
		rest, ok := strings.CutPrefix(name, q.Get("prefix"))
		e := entry{xml.Name{Local: "Blob"}, name, len(a.blobs[name]), modified}
		if folder, _, nested := strings.Cut(rest, "/"); nested && q.Get("delimiter") != "" {
			e.XMLName.Local, e.Name = "BlobPrefix", q.Get("prefix")+folder+"/"
		}
		if !ok || e.Name <= last {
			continue
		}
		if len(page.Blobs.Entries) == 3 {
			page.NextMarker = last
			break
		}
		page.Blobs.Entries, last = append(page.Blobs.Entries, e), e.Name
	}
	xml.NewEncoder(w).Encode(page)
}

func TestAzureCredentials(t *testing.T) {
	a := newAzure(t)
	open := func(where string) (authorization, signature string) {
		t.Helper()
		_, _, err := bucket.Open(t.Context(), where)
		check(t, err)
		a.mu.Lock()
		defer a.mu.Unlock()
		return a.last.Header.Get("Authorization"), a.last.URL.Query().Get("sig")
	}
	if auth, _ := open(a.url(container)); !strings.HasPrefix(auth, "SharedKey account:") {
		t.Errorf("with a shared key, Authorization is %q", auth)
	}

	t.Setenv("AZURE_STORAGE_CONNECTION_STRING", "AccountName=other;AccountKey="+azureKey+";BlobEndpoint="+a.URL+"/"+account)
	t.Setenv("AZURE_STORAGE_ACCOUNT", "")
	if auth, _ := open("azblob://" + container); !strings.HasPrefix(auth, "SharedKey other:") {
		t.Errorf("with a connection string, Authorization is %q", auth)
	}

	t.Setenv("AZURE_STORAGE_SAS_TOKEN", "sv=1&sig=a%2Bb")
	t.Setenv("AZURE_STORAGE_DOMAIN", a.Listener.Addr().String())
	t.Setenv("AZURE_STORAGE_PROTOCOL", "http")
	if auth, sig := open("azblob://" + container + "?storage_account=" + account); auth != "" || sig != "a+b" {
		t.Errorf("with a SAS token, Authorization is %q and sig is %q", auth, sig)
	}
}

func TestAzureErrors(t *testing.T) {
	a, other := newAzure(t), newAzure(t)
	_, _, err := bucket.Open(t.Context(), a.url("nowhere"))
	code(t, err, batch.CodeConfiguration, "there is no bucket azblob://nowhere")

	other.deny("AuthenticationFailed")
	_, _, err = bucket.Open(t.Context(), other.url(container))
	code(t, err, batch.CodeUnauthorized, "azblob://backups")

	t.Setenv("AZURE_STORAGE_SAS_TOKEN", "sig=secret")
	t.Setenv("AZURE_STORAGE_DOMAIN", a.Listener.Addr().String())
	t.Setenv("AZURE_STORAGE_PROTOCOL", "http")
	_, _, err = bucket.Open(t.Context(), other.url(container))
	code(t, err, batch.CodeConfiguration, "cannot change the service endpoint")
}
