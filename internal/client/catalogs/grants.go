package catalogs

import (
	"context"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/client/bucketport"
)

// grant has a catalog's settings for the files whose locations begin with a prefix. They can include credentials.
type grant struct {
	prefix   string
	settings map[string]string
}

// grants are those of one table. The first has an empty prefix.
type grants struct {
	list    []grant
	renewAt time.Time
}

// longestUse is how long credentials are used at most.
const longestUse = 15 * time.Minute

func grantsOf(defaults map[string]string, answer settings) grants {
	shared := map[string]string{}
	maps.Copy(shared, defaults)
	maps.Copy(shared, answer.Config)
	list := []grant{{"", shared}}
	for _, c := range answer.Credentials {
		own := maps.Clone(shared)
		delete(own, "s3.session-token") // it belongs to another key
		maps.Copy(own, c.Config)
		list = append(list, grant{c.Prefix, own})
	}

	use := longestUse
	for _, g := range list {
		for name, value := range g.settings { // order: only the minimum counts
			millis, err := strconv.ParseInt(value, 10, 64)
			if err == nil && strings.Contains(name, "-expires-at-ms") {
				use = min(use, time.Until(time.UnixMilli(millis))/2)
			}
		}
	}
	return grants{list, time.Now().Add(use)}
}

// match returns the grant with the longest prefix of a location.
func (g grants) match(location string) (best grant) {
	for _, candidate := range g.list {
		if strings.HasPrefix(location, candidate.prefix) && len(candidate.prefix) >= len(best.prefix) {
			best = candidate
		}
	}
	return best
}

// credentials returns those for the bucket of a place. They are zero if the catalog has sent none.
func (g grant) credentials(p place) bucketport.Credentials {
	if p.account == "" {
		return bucketport.Credentials{
			AccessKey:    g.settings["s3.access-key-id"],
			SecretKey:    g.settings["s3.secret-access-key"],
			SessionToken: g.settings["s3.session-token"],
		}
	}
	// Catalogs name the account alone, or with its domain.
	for _, suffix := range []string{"." + p.host, "." + p.account, ""} {
		if token := g.settings["adls.sas-token"+suffix]; token != "" {
			return bucketport.Credentials{SAS: token}
		}
	}
	return bucketport.Credentials{}
}

// issuer supplies the credentials that the catalog vends for a location.
type issuer struct {
	store    *store
	location string
	place    place
}

// Credentials implements bucketport.Issuer. A catalog sends new credentials whenever the table is loaded.
func (i issuer) Credentials(ctx context.Context) (bucketport.Credentials, error) {
	if !time.Now().Before(i.store.currentGrants().renewAt) {
		if err := i.store.reload(ctx); err != nil {
			return bucketport.Credentials{}, err
		}
	}
	return i.store.currentGrants().match(i.location).credentials(i.place), nil
}

// Expire implements bucketport.Issuer.
func (i issuer) Expire() { i.store.setGrants(grants{list: i.store.currentGrants().list}) }
