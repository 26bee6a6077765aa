package azure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/tridentd/tridentd/connect/blob/internal/store"
	"github.com/tridentd/tridentd/internal/client/bucketport"
)

// service locates the blob service of an account.
type service struct {
	account, domain, protocol string
	cdn, emulator             bool
}

func dial(ctx context.Context, u *url.URL) (store.Driver, error) {
	connection := cmp.Or(os.Getenv("AZURE_STORAGE_CONNECTION_STRING"), os.Getenv("AZURE_STORAGEBLOB_CONNECTIONSTRING"))
	if issuer := bucketport.From(ctx).Issuer; issuer != nil {
		return dialIssued(fromEnv(connection), u, issuer)
	}
	token := os.Getenv("AZURE_STORAGE_SAS_TOKEN")
	at, err := fromEnv(connection).containerURL(u, token)
	if err != nil {
		return nil, err
	}
	client, err := newClient(at, u, token, connection)
	return driver{client}, err
}

// newClient authenticates with the first of: a shared key, a SAS token, a connection string, the SDK's default chain.
func newClient(containerURL string, u *url.URL, token, connection string) (*container.Client, error) {
	switch account, key := os.Getenv("AZURE_STORAGE_ACCOUNT"), os.Getenv("AZURE_STORAGE_KEY"); {
	case account != "" && key != "":
		credential, err := container.NewSharedKeyCredential(account, key)
		if err != nil {
			return nil, fmt.Errorf("AZURE_STORAGE_KEY: %w", err)
		}
		return container.NewClientWithSharedKeyCredential(containerURL, credential, nil)
	case token != "":
		return container.NewClientWithNoCredential(containerURL, nil)
	case connection != "":
		return connect(connection, u)
	case strings.HasPrefix(containerURL, "http:"): // the SDK would fail each request, because it sends tokens only over TLS
		return nil, errors.New("the protocol http needs AZURE_STORAGE_KEY, AZURE_STORAGE_SAS_TOKEN or AZURE_STORAGE_CONNECTION_STRING")
	}
	tokens, err := newTokenSource()
	if err != nil {
		return nil, err
	}
	return container.NewClient(containerURL, tokens, nil)
}

// connect returns the client for a connection string. That selects the account, so u must not name another.
func connect(connection string, u *url.URL) (*container.Client, error) {
	locationAccount := u.Query().Get("storage_account")
	connectionAccount := settingOf(connection, "AccountName")
	if locationAccount != "" && connectionAccount != "" && !strings.EqualFold(locationAccount, connectionAccount) {
		return nil, fmt.Errorf("the location is in the account %s, but AZURE_STORAGE_CONNECTION_STRING is for %s",
			locationAccount, connectionAccount)
	}
	return container.NewClientFromConnectionString(connection, u.Host, nil)
}

// settingOf returns a setting of a connection string, or "".
func settingOf(connection, name string) string {
	for part := range strings.SplitSeq(connection, ";") {
		if v, ok := strings.CutPrefix(part, name+"="); ok {
			return v
		}
	}
	return ""
}

// fromEnv reads the environment. The connection string supplies an account or a protocol that no variable sets.
func fromEnv(connection string) service {
	flag := func(name string) bool {
		on, err := strconv.ParseBool(os.Getenv(name))
		return err == nil && on
	}
	return service{
		account:  cmp.Or(os.Getenv("AZURE_STORAGE_ACCOUNT"), settingOf(connection, "AccountName")),
		domain:   os.Getenv("AZURE_STORAGE_DOMAIN"),
		protocol: cmp.Or(os.Getenv("AZURE_STORAGE_PROTOCOL"), settingOf(connection, "DefaultEndpointsProtocol")),
		cdn:      flag("AZURE_STORAGE_IS_CDN"),
		emulator: flag("AZURE_STORAGE_IS_LOCAL_EMULATOR"),
	}
}

// containerURL returns the address of the container that u names. The query parameters of u override s, but cannot
// send a SAS token to another server than the one that the environment names.
func (s service) containerURL(u *url.URL, token string) (string, error) {
	named, err := s.with(u.Query())
	if err != nil {
		return "", err
	}
	at, err := named.url()
	if err != nil {
		return "", err
	}
	if token == "" {
		return at.JoinPath(u.Host).String(), nil
	}
	home, err := s.url()
	if err != nil {
		return "", err
	}
	if home.Scheme != at.Scheme || !strings.EqualFold(home.Host, at.Host) {
		return "", errors.New("the URL cannot change the service endpoint when AZURE_STORAGE_SAS_TOKEN is set")
	}
	return at.JoinPath(u.Host).String() + "?" + token, nil
}

func (s service) with(q url.Values) (_ service, err error) {
	for _, name := range slices.Sorted(maps.Keys(q)) {
		switch v := q.Get(name); name {
		case "storage_account":
			s.account = v
		case "domain":
			s.domain = v
		case "protocol":
			s.protocol = v
		case "cdn":
			s.cdn, err = strconv.ParseBool(v)
		case "localemu":
			s.emulator, err = strconv.ParseBool(v)
		default:
			return s, fmt.Errorf("unknown query parameter %q", name)
		}
		if err != nil {
			return s, fmt.Errorf("invalid value for %q: %w", name, err)
		}
		if len(q[name]) > 1 {
			return s, fmt.Errorf("query parameter %q has several values", name)
		}
	}
	return s, nil
}

func (s service) url() (*url.URL, error) {
	domain, protocol := cmp.Or(s.domain, "blob.core.windows.net"), cmp.Or(s.protocol, "https")
	switch {
	case s.account == "":
		return nil, errors.New("no storage account: set AZURE_STORAGE_ACCOUNT or the query parameter storage_account")
	case protocol != "http" && protocol != "https":
		return nil, fmt.Errorf("invalid protocol %q", protocol)
	case s.emulator || strings.HasPrefix(domain, "127.0.0.1") || strings.HasPrefix(domain, "localhost"):
		return url.Parse(protocol + "://" + domain + "/" + s.account)
	case s.cdn:
		return url.Parse(protocol + "://" + domain)
	default:
		return url.Parse(protocol + "://" + s.account + "." + domain)
	}
}
