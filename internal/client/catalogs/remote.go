package catalogs

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/catalog/rest"
	"github.com/apache/iceberg-go/table"
	"golang.org/x/oauth2"

	"github.com/tridentd/tridentd/batch"
)

// requestLimit is the time that a catalog has to answer.
const requestLimit = time.Minute

// remote is a REST catalog.
type remote struct {
	owner   *Catalog
	config  Config
	session *session

	hasSucceeded atomic.Bool // with any request

	mu       sync.Mutex
	client   *rest.Catalog     // nil until the catalog has sent its configuration
	defaults map[string]string // the catalog's settings for all tables
}

func newRemote(config Config, owner *Catalog) *remote {
	return &remote{owner: owner, config: config, session: newSession(config)}
}

func (r *remote) connect(ctx context.Context, x *exchange) (*rest.Catalog, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.client != nil {
		return r.client, nil
	}
	options := []rest.Option{rest.WithCustomTransport(r.session), rest.WithWarehouseLocation(r.config.Warehouse)}
	if r.config.SigningName != "" {
		options = append(options, rest.WithSigV4RegionSvc(r.config.SigningRegion, r.config.SigningName))
	}
	client, err := rest.NewCatalog(ctx, "tridentd", r.config.Catalog, options...)
	if err != nil {
		return nil, err
	}
	r.client = client
	r.defaults = map[string]string{}
	maps.Copy(r.defaults, x.settings.Defaults)
	maps.Copy(r.defaults, x.settings.Overrides)
	*x = exchange{}
	return client, nil
}

// call runs a request within its time limit, and returns the settings in the answer.
func (r *remote) call(ctx context.Context, request func(context.Context, *rest.Catalog) error) (settings, error) {
	x := &exchange{}
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, exchangeKey{}, x), requestLimit)
	defer cancel()
	client, err := r.connect(ctx, x)
	if err == nil {
		err = request(ctx, client)
	}
	if err != nil && ctx.Err() == nil {
		err = r.classify(err, x)
	}
	if err == nil {
		r.hasSucceeded.Store(true)
	}
	return x.settings, err
}

// classify marks the errors that a retry cannot cure.
func (r *remote) classify(err error, x *exchange) error {
	unauthorized := func(remedy string) error {
		return batch.NewError(batch.Permanent, batch.CodeUnauthorized, operation, err, remedy)
	}
	login, loginFailed := errors.AsType[*oauth2.RetrieveError](err)
	switch {
	case loginFailed && isRefusal(login.Response.StatusCode):
		return unauthorized("correct the client's ID and secret, the token URL or the scope")
	case isUnauthenticated(x.status):
		return unauthorized("set a valid token or other credentials for the catalog, and restart")
	case x.status == http.StatusForbidden && r.config.OnlyReads:
		return unauthorized("let this user read the table in the catalog")
	case x.status == http.StatusForbidden:
		return unauthorized("let this user read and change the table in the catalog")
	case x.isFromGateway && (errors.Is(err, catalog.ErrNoSuchTable) || errors.Is(err, catalog.ErrNoSuchNamespace)):
		// The library takes every 404 for a missing table, so its error is not wrapped.
		return errors.New("the answer is 404 Not Found, but not from an Iceberg catalog; a gateway may have lost its route")
	case isRefusal(x.status), x.status == http.StatusNotImplemented:
		return misconfigured(err, "check catalog, warehouse and table, and the catalog's log")
	case x.sent || r.hasSucceeded.Load():
		// An earlier success shows that the settings are right. A request that was not even sent has then met a passing
		// fault, such as a failed renewal of AWS credentials.
		return err
	case r.config.SigningName != "":
		return unauthorized("give the process AWS credentials and a region")
	default: // the library has refused to send the request
		return misconfigured(err, "check catalog and table")
	}
}

// isRefusal reports whether an HTTP status says that the same request will fail again.
func isRefusal(status int) bool {
	switch status {
	case http.StatusRequestTimeout, http.StatusConflict, http.StatusTooManyRequests:
		return false
	}
	return status >= 400 && status < 500
}

// fetch runs a request that returns a table, and passes the settings that come with it to the table's storage.
func (r *remote) fetch(ctx context.Context, name table.Identifier,
	request func(context.Context, *rest.Catalog) (*table.Table, error),
) (version, error) {
	var t *table.Table
	answer, err := r.call(ctx, func(ctx context.Context, client *rest.Catalog) (err error) {
		t, err = request(ctx, client)
		return err
	})
	if err != nil {
		return version{}, err
	}
	r.owner.storeOf(name).setGrants(grantsOf(r.defaults, answer))
	return version{t.Metadata(), t.MetadataLocation()}, nil
}

func (r *remote) load(ctx context.Context, name table.Identifier) (version, error) {
	return r.fetch(ctx, name, func(ctx context.Context, client *rest.Catalog) (*table.Table, error) {
		return client.LoadTable(ctx, name)
	})
}

func (r *remote) create(ctx context.Context, name table.Identifier, schema *iceberg.Schema,
	opts []catalog.CreateTableOpt,
) (version, error) {
	return r.fetch(ctx, name, func(ctx context.Context, client *rest.Catalog) (*table.Table, error) {
		// The table comes first, because many users may create tables but no namespaces.
		t, err := client.CreateTable(ctx, name, schema, opts...)
		if !errors.Is(err, catalog.ErrNoSuchNamespace) {
			return t, err
		}
		for depth := 1; depth < len(name); depth++ {
			err := client.CreateNamespace(ctx, name[:depth], iceberg.Properties{})
			if err != nil && !errors.Is(err, catalog.ErrNamespaceAlreadyExists) {
				return nil, err
			}
		}
		return client.CreateTable(ctx, name, schema, opts...)
	})
}

func (r *remote) commit(ctx context.Context, name table.Identifier, conditions []table.Requirement,
	updates []table.Update,
) (v version, err error) {
	if conditions == nil {
		conditions = []table.Requirement{} // catalogs refuse null
	}
	_, err = r.call(ctx, func(ctx context.Context, client *rest.Catalog) (err error) {
		v.metadata, v.location, err = client.CommitTable(ctx, name, conditions, updates)
		return err
	})
	return v, err
}

func (r *remote) close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.session.transport.CloseIdleConnections()
	if r.client == nil {
		return nil
	}
	return r.client.Close()
}
