package azure

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/cloud"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/blob/internal/store"
)

// issuer is a mock of Microsoft Entra ID, or of the endpoint of a managed identity.
type issuer struct {
	*httptest.Server
	t     *testing.T
	asked atomic.Bool // for a token
}

// newIssuer starts a mock that answers requests for a token with a status, or drops them for 0. It removes the
// credentials from the environment, and turns off the SDK's lookups of instance metadata.
func newIssuer(t *testing.T, status int) *issuer {
	s := &issuer{t: t}
	s.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/openid-configuration") {
			fmt.Fprintf(w, `{"authorization_endpoint": "%[1]s/a", "token_endpoint": "%[1]s/token", "issuer": "%[1]s"}`,
				"https://"+r.Host+"/tenant")
			return
		}
		s.asked.Store(true)
		if status == 0 {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(status)
		if status == http.StatusOK {
			fmt.Fprint(w, `{"access_token": "token", "expires_in": 3600}`)
		}
	}))
	t.Cleanup(s.Close)
	t.Setenv("AZURE_TOKEN_CREDENTIALS", "EnvironmentCredential")
	for _, name := range []string{
		"AZURE_REGIONAL_AUTHORITY_NAME", "MSAL_FORCE_REGION", "AZURE_TENANT_ID", "AZURE_STORAGE_KEY",
		"AZURE_FEDERATED_TOKEN_FILE", "AZURE_STORAGE_SAS_TOKEN", "AZURE_STORAGE_CONNECTION_STRING", "AZURE_STORAGEBLOB_CONNECTIONSTRING",
	} {
		t.Setenv(name, "")
	}
	return s
}

// Do implements policy.Transporter. It sends nothing to another server.
func (s *issuer) Do(r *http.Request) (*http.Response, error) {
	if r.URL.Host != s.Listener.Addr().String() {
		s.t.Errorf("a request is for %s", r.URL)
		return nil, errors.New("not the mock")
	}
	return s.Client().Do(r)
}

// dial is a store.Dialer that uses only the mock.
func (s *issuer) dial(context.Context, *url.URL) (store.Driver, error) {
	options := azcore.ClientOptions{
		Cloud: cloud.Configuration{ActiveDirectoryAuthorityHost: s.URL}, Transport: s, Retry: policy.RetryOptions{MaxRetries: -1},
	}
	chain, err := azidentity.NewDefaultAzureCredential(&azidentity.DefaultAzureCredentialOptions{
		ClientOptions: options, DisableInstanceDiscovery: true,
	})
	if err != nil {
		return nil, err
	}
	client, err := container.NewClient(s.URL+"/account/c", tokenSource{chain}, &container.ClientOptions{ClientOptions: options})
	return driver{client}, err
}

func TestOnlyAnOutageOfTheIssuerIsRetriedAtAStart(t *testing.T) {
	for status, want := range map[int]batch.Kind{
		http.StatusBadRequest:         batch.Permanent,
		http.StatusUnauthorized:       batch.Permanent,
		http.StatusTooManyRequests:    batch.Transient,
		http.StatusServiceUnavailable: batch.Transient,
		0:                             batch.Transient,
	} {
		s := newIssuer(t, status)
		t.Setenv("AZURE_TENANT_ID", "tenant")
		t.Setenv("AZURE_CLIENT_ID", "client")
		t.Setenv("AZURE_CLIENT_SECRET", "wrong")
		_, _, err := store.Dialer(s.dial).Open(t.Context(), &url.URL{Scheme: "azblob", Host: "c"})
		if !s.asked.Load() || batch.KindOf(err) != want {
			t.Errorf("after status %d, the error is %s, want %s: %v", status, batch.KindOf(err), want, err)
		}
	}
}

func TestMissingCredentialsStopAStart(t *testing.T) {
	s := newIssuer(t, 0)
	for protocol, want := range map[string]batch.Code{"https": batch.CodeUnauthorized, "http": batch.CodeConfiguration} {
		query := "storage_account=account&protocol=" + protocol + "&domain=" + s.Listener.Addr().String()
		_, _, err := store.Dialer(dial).Open(t.Context(), &url.URL{Scheme: "azblob", Host: "c", RawQuery: query})
		if batch.KindOf(err) != batch.Permanent || batch.CodeOf(err) != want {
			t.Errorf("with %s, the error is %s, want a permanent %s: %v", protocol, batch.KindOf(err), want, err)
		}
	}
}

func TestAnUnreadableFederatedTokenStopsAStart(t *testing.T) {
	s := newIssuer(t, 0)
	file := filepath.Join(t.TempDir(), "token")
	t.Setenv("AZURE_TOKEN_CREDENTIALS", "WorkloadIdentityCredential")
	t.Setenv("AZURE_TENANT_ID", "tenant")
	t.Setenv("AZURE_CLIENT_ID", "client")
	t.Setenv("AZURE_FEDERATED_TOKEN_FILE", file)
	for _, want := range []batch.Kind{batch.Permanent, batch.Transient} { // with the file, the issuer's outage remains
		_, _, err := store.Dialer(s.dial).Open(t.Context(), &url.URL{Scheme: "azblob", Host: "c"})
		if batch.KindOf(err) != want {
			t.Errorf("the error is %s, want %s: %v", batch.KindOf(err), want, err)
		}
		if err := os.WriteFile(file, []byte("assertion"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// The first chain finds no credentials, as it does when its probe for a managed identity times out.
func TestAManagedIdentityThatTheChainHasMissedIsAskedAgain(t *testing.T) {
	for status, wantMissing := range map[int]bool{
		http.StatusOK:                 false,
		http.StatusServiceUnavailable: false,
		http.StatusBadRequest:         true,
		0:                             true,
	} {
		s := newIssuer(t, status)
		t.Setenv("IDENTITY_ENDPOINT", s.URL)
		t.Setenv("IDENTITY_HEADER", "secret")
		options := azcore.ClientOptions{Transport: s}
		chain, err := azidentity.NewDefaultAzureCredential(&azidentity.DefaultAzureCredentialOptions{ClientOptions: options})
		if err != nil {
			t.Fatal(err)
		}
		scopes := []string{s.URL + "/.default"} // the SDK caches tokens by their scope
		token, err := tokenSource{withSlowIdentity(chain, options)}.GetToken(t.Context(), policy.TokenRequestOptions{Scopes: scopes})
		if !s.asked.Load() || errors.Is(err, errNoToken) != wantMissing || (token.Token != "") != (status == http.StatusOK) {
			t.Errorf("after status %d, the token is %q, and the error is %v", status, token.Token, err)
		}
	}
}
