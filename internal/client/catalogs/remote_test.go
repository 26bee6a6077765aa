package catalogs

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
	_ "github.com/tridentd/tridentd/connect/blob/azure"
	"github.com/tridentd/tridentd/connect/blob/s3test"
)

type members = map[string]any

// mock is a REST catalog with one table. Tests change its fields between requests.
type mock struct {
	*httptest.Server
	location   string
	properties iceberg.Properties
	extra      func() members // more members of the answer that describes the table
	// intercept may answer a request itself.
	intercept func(w http.ResponseWriter, r *http.Request) bool
}

func newMock(t *testing.T) *mock {
	m := &mock{location: "file://" + t.TempDir(), extra: func() members { return members{} }}
	m.Server = httptest.NewServer(m)
	t.Cleanup(m.Close)
	return m
}

func (m *mock) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if m.intercept != nil && m.intercept(w, r) {
		return
	}
	if r.URL.Path == "/v1/config" {
		fmt.Fprint(w, `{"defaults": {"s3.region": "eu-west-1"}}`)
		return
	}
	answer := m.extra()
	answer["metadata-location"] = m.location + "/metadata/0.metadata.json"
	answer["metadata"] = must(table.NewMetadata(schema, nil, table.UnsortedSortOrder, m.location, m.properties))
	json.NewEncoder(w).Encode(answer)
}

func refuse(w http.ResponseWriter, status int) bool {
	w.WriteHeader(status)
	fmt.Fprint(w, `{"error": {"message": "no", "type": "Refusal"}}`)
	return true
}

func TestStatusesOfTheCatalog(t *testing.T) {
	for status, want := range map[int]struct {
		kind batch.Kind
		code batch.Code
	}{
		400: {batch.Permanent, batch.CodeConfiguration},
		401: {batch.Permanent, batch.CodeUnauthorized},
		403: {batch.Permanent, batch.CodeUnauthorized},
		408: {batch.Transient, batch.CodeUnavailable},
		419: {batch.Permanent, batch.CodeUnauthorized},
		429: {batch.Transient, batch.CodeUnavailable},
		500: {batch.Transient, batch.CodeUnavailable},
		503: {batch.Transient, batch.CodeUnavailable},
	} {
		m := newMock(t)
		c := open(t, Config{Catalog: m.URL, Token: "hunter2"})
		refusing := true
		m.intercept = func(w http.ResponseWriter, r *http.Request) bool {
			return (refusing || r.Header.Get("Authorization") != "Bearer hunter2") && refuse(w, status)
		}
		_, err := c.LoadTable(t.Context(), orders)
		wantError(t, err, want.kind, want.code, "cannot read the table shop.orders in the catalog "+m.URL)
		refusing = false
		must(c.LoadTable(t.Context(), orders))
		refusing = true
		wantError(t, setProperty(t.Context(), c, orders, "a"), want.kind, want.code, "Refusal: no")
	}
}

func TestAnUnreachableCatalogIsRetried(t *testing.T) {
	m := newMock(t)
	m.intercept = func(http.ResponseWriter, *http.Request) bool { panic(http.ErrAbortHandler) }
	_, err := open(t, Config{Catalog: m.URL}).LoadTable(t.Context(), orders)
	wantError(t, err, batch.Transient, batch.CodeUnavailable, "EOF")
}

func TestOAuth2(t *testing.T) {
	m := newMock(t)
	issued, valid, loginStatus := 0, "", 0
	m.intercept = func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/oauth/tokens" {
			body := must(io.ReadAll(r.Body))
			if r.Method == http.MethodPost && !json.Valid(body) {
				t.Errorf("the body is %q", body)
			}
			return r.Header.Get("Authorization") != "Bearer "+valid && refuse(w, 401)
		}
		if loginStatus != 0 {
			return refuse(w, loginStatus)
		}
		if r.FormValue("client_id") != "me" || r.FormValue("client_secret") != "a:b" || r.FormValue("scope") != "catalog" {
			return refuse(w, 400)
		}
		issued++
		valid = fmt.Sprint("token", issued)
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token": %q, "token_type": "bearer", "expires_in": 3600}`, valid)
		return true
	}
	c := open(t, Config{Catalog: m.URL, Credential: "me:a:b"})
	must(c.LoadTable(t.Context(), orders))
	valid = "revoked"
	if err := setProperty(t.Context(), c, orders, "a"); err != nil || issued != 2 {
		t.Errorf("after %d tokens: %v", issued, err)
	}
	valid, loginStatus = "revoked", 503
	wantError(t, setProperty(t.Context(), c, orders, "a"), batch.Transient, batch.CodeUnavailable, "503")

	loginStatus = 0
	_, err := open(t, Config{Catalog: m.URL, Credential: "me:wrong"}).LoadTable(t.Context(), orders)
	wantError(t, err, batch.Permanent, batch.CodeUnauthorized, "correct the client")
}

func TestARedirectDoesNotGetTheToken(t *testing.T) {
	first, second := newMock(t), newMock(t)
	first.intercept = func(w http.ResponseWriter, r *http.Request) bool {
		http.Redirect(w, r, second.URL+r.URL.Path, http.StatusTemporaryRedirect)
		return true
	}
	second.intercept = func(w http.ResponseWriter, r *http.Request) bool {
		return r.Header.Get("Authorization") != "" && refuse(w, 400)
	}
	must(open(t, Config{Catalog: first.URL, Token: "hunter2"}).LoadTable(t.Context(), orders))
}

func TestSigV4(t *testing.T) {
	s3test.New(t) // for its credentials
	m := newMock(t)
	m.intercept = func(w http.ResponseWriter, r *http.Request) bool {
		signature := r.Header.Get("Authorization")
		signed := strings.Contains(signature, "Credential=someone/") && strings.Contains(signature, "/eu-north-1/glue/aws4_request")
		return !signed && refuse(w, 403)
	}
	config := Config{Catalog: m.URL, SigningName: "glue", SigningRegion: "eu-north-1"}
	if err := setProperty(t.Context(), open(t, config), orders, "a"); err != nil {
		t.Error(err)
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	wantError(t, setProperty(t.Context(), open(t, config), orders, "a"), batch.Permanent, batch.CodeUnauthorized, "AWS credentials")
}

func TestVendedCredentialsOfS3(t *testing.T) {
	bucket, elsewhere := s3test.New(t), s3test.New(t)
	m := newMock(t)
	m.location = "s3://" + s3test.Bucket + "/orders"
	m.properties = iceberg.Properties{"s3.endpoint": elsewhere.URL}
	var (
		vended, oldestValid int
		lifetime            = time.Hour
	)
	m.extra = func() members {
		vended++
		return members{
			"config": members{"s3.endpoint": bucket.URL, "s3.path-style-access": "true"},
			"storage-credentials": []members{
				{"prefix": "s3://", "config": members{"s3.access-key-id": "general", "s3.secret-access-key": "s"}},
				{"prefix": m.location, "config": members{
					"s3.access-key-id": "vended", "s3.secret-access-key": "s", "s3.session-token": fmt.Sprint(vended),
					"s3.session-token-expires-at-ms": fmt.Sprint(time.Now().Add(lifetime).UnixMilli()),
				}},
			},
		}
	}
	bucket.Refuse = func(r *http.Request) (int, string) {
		var token int
		fmt.Sscan(r.Header.Get("X-Amz-Security-Token"), &token)
		signature := r.Header.Get("Authorization")
		if !strings.Contains(signature, "Credential=vended/") || !strings.Contains(signature, "/eu-west-1/") || token < oldestValid {
			return http.StatusBadRequest, "ExpiredToken"
		}
		return 0, ""
	}
	c := open(t, Config{Catalog: m.URL})
	tbl := must(c.LoadTable(t.Context(), orders))
	checkFiles(t, tbl)
	if vended != 1 || elsewhere.Requests() > 0 {
		t.Errorf("%d credentials were vended, and the endpoint in the table's properties got %d requests", vended, elsewhere.Requests())
	}

	write := func(name string) error {
		return must(tbl.FS(t.Context())).(files).WriteFile(m.location+"/"+name, []byte("x"))
	}
	oldestValid = vended + 1 // revoked
	wantError(t, write("a"), batch.Transient, batch.CodeUnauthorized, "ExpiredToken")
	lifetime = 0
	for _, name := range []string{"b", "c"} { // the second write finds credentials that have expired
		if err := write(name); err != nil {
			t.Error(err)
		}
		oldestValid = vended + 1
	}
}

func TestVendedCredentialsOfAzure(t *testing.T) {
	var blobs sync.Map
	signature := "first"
	account := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch content, exists := blobs.Load(r.URL.Path); {
		case r.URL.Query().Get("sig") != signature:
			w.Header().Set("x-ms-error-code", "AuthenticationFailed")
			w.WriteHeader(http.StatusForbidden)
		case r.Method == http.MethodPut:
			blobs.Store(r.URL.Path, must(io.ReadAll(r.Body)))
			w.WriteHeader(http.StatusCreated)
		case exists:
			r.Header.Set("Range", r.Header.Get("x-ms-range"))
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content.([]byte)))
		}
	}))
	defer account.Close()
	m := newMock(t)
	m.location = "abfss://lake@shop.dfs.core.windows.net/orders"
	m.extra = func() members {
		return members{"config": members{"adls.sas-token.shop.dfs.core.windows.net": "sv=1&sig=" + signature}}
	}
	c := open(t, Config{Catalog: m.URL, Storage: m.location + "?protocol=http&domain=" + account.Listener.Addr().String()})
	files := must(must(c.LoadTable(t.Context(), orders)).FS(t.Context())).(files)

	content := bytes.Repeat([]byte("0123456"), readAhead/4)
	if err := files.WriteFile(m.location+"/a", content); err != nil {
		t.Fatal(err)
	}
	if _, ok := blobs.Load("/shop/lake/orders/a"); !ok {
		t.Fatal("the blob has another name")
	}
	signature = "second"
	_, err := files.Open(m.location + "/a")
	wantError(t, err, batch.Transient, batch.CodeUnauthorized, "AuthenticationFailed")
	if strings.Contains(err.Error(), "first") {
		t.Errorf("the error shows the signature: %v", err)
	}
	if !bytes.Equal(must(io.ReadAll(must(files.Open(m.location+"/a")))), content) {
		t.Error("the content differs")
	}
}
