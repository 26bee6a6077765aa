package catalogs

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/tridentd/tridentd/bucket"
)

// place is where an Iceberg location points. Locations look like URLs, but readers take their paths literally, without
// decoding %20.
type place struct {
	driver string // the scheme for package bucket; empty for a local file
	bucket string
	key    string // or the path of a local file

	host, account string     // of Azure
	parameters    url.Values // of Config.Storage
}

var azureAuthority = regexp.MustCompile(`^([a-z0-9$-]+)@(([a-z0-9]+)\.[a-z0-9.-]+)$`)

func parsePlace(location string) (place, error) {
	scheme := bucket.Scheme(location)
	authority, key, _ := strings.Cut(strings.TrimPrefix(location, scheme+"://"), "/")
	switch scheme {
	case "":
		return localPlace(strings.TrimPrefix(location, "file:")), nil
	case "file":
		if authority == "" || authority == "localhost" {
			return localPlace("/" + key), nil
		}
	case "s3", "s3a", "s3n":
		return place{driver: "s3", bucket: authority, key: key}, nil
	case "abfs", "abfss", "wasb", "wasbs":
		if m := azureAuthority.FindStringSubmatch(authority); m != nil {
			return place{driver: "azblob", bucket: m[1], key: key, host: m[2], account: m[3]}, nil
		}
	}
	return place{}, misconfigured(fmt.Errorf("the location %s is not supported", bucket.Redacted(location)),
		"store the table in a directory, in s3://bucket/prefix, or in abfss://container@account.dfs.core.windows.net/prefix")
}

func localPlace(path string) place {
	if bare := strings.TrimPrefix(path, "/"); filepath.VolumeName(bare) != "" { // /C:/lake
		path = bare
	}
	return place{key: filepath.FromSlash(path)}
}

func isLocal(location string) bool {
	p, err := parsePlace(location)
	return err == nil && p.driver == ""
}

func parseStorage(storage string) (place, error) {
	location, query, _ := strings.Cut(storage, "?")
	p, err := parsePlace(location)
	if err != nil {
		return place{}, err
	}
	if p.parameters, err = url.ParseQuery(query); err != nil {
		return place{}, misconfigured(fmt.Errorf("the parameters of storage cannot be read: %w", err), "correct storage")
	}
	return p, nil
}

// bucketURL returns the URL for package bucket. The user's parameters take precedence over the catalog's settings.
// The host of an Azure location contributes only the account, so that a location cannot attract the process's tokens.
func (p place) bucketURL(g grant, storage place) string {
	parameters := url.Values{}
	set := func(name, value string) {
		if value != "" {
			parameters.Set(name, value)
		}
	}
	set("storage_account", p.account)
	if p.driver == "s3" {
		set("region", cmp.Or(g.settings["s3.region"], g.settings["client.region"]))
		set("endpoint", g.settings["s3.endpoint"])
		set("use_path_style", g.settings["s3.path-style-access"])
	}
	if p.driver == storage.driver && p.bucket == storage.bucket && p.account == storage.account {
		maps.Copy(parameters, storage.parameters)
	}
	return p.driver + "://" + p.bucket + "?" + parameters.Encode()
}

// checkRoot returns an error if files cannot be written below a location, which may be empty. Programs disagree
// on whether a space or an accent in a location is percent-encoded, and the library encodes it in the locations of the
// embedded catalog's metadata files. Some readers would not find the files.
func checkRoot(location string) error {
	if location == "" {
		return nil
	}
	if _, err := parsePlace(location); err != nil {
		return err
	}
	if u, err := url.Parse(location); err != nil || u.JoinPath("x").String() != strings.TrimSuffix(location, "/")+"/x" {
		return misconfigured(fmt.Errorf("the location %s has a character that must be escaped in a URL", location),
			"use a path without spaces, accents and punctuation; for a directory, a symbolic link is enough")
	}
	return nil
}
