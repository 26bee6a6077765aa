package buckettree

import (
	"errors"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
)

// Selection is the objects that some URLs name.
type Selection struct {
	// Paths has the path or the pattern of each URL within the tree.
	Paths []string

	urls        map[string]string // of the buckets, by their directory in the tree
	directories []string          // those of Paths whose URL ends with a slash
}

// Select parses the URLs of objects, directories and patterns. It does no I/O.
func Select(urls []string) (Selection, error) {
	s := Selection{urls: map[string]string{}}
	for _, where := range urls {
		if err := s.add(where); err != nil {
			return Selection{}, err
		}
	}
	return s, nil
}

func (s *Selection) add(where string) error {
	if !bucket.IsURL(where) {
		return misconfigured(fmt.Errorf("the local path %s stands among the URLs of buckets", where), remedySplit)
	}
	if err := bucket.Check(where); err != nil {
		return err
	}
	u, _ := url.Parse(where) // Check has parsed it
	if u.Fragment != "" {
		return misconfigured(fmt.Errorf("%s has a #, which ends a URL", bucket.Redacted(where)), "write it as %23")
	}
	if u.Host == "" && u.Scheme != "file" {
		return misconfigured(errors.New("the URL has no bucket name"), "write it as "+u.Scheme+"://bucket/prefix")
	}
	treePath := PathOf(where)
	if strings.HasSuffix(u.Path, "/") || u.Path == "" {
		s.directories = append(s.directories, treePath)
	}
	s.Paths = append(s.Paths, treePath)

	root := rootOf(u)
	u.Path = "/"
	u.RawPath = ""
	if other, isKnown := s.urls[root]; isKnown && other != u.String() {
		return misconfigured(fmt.Errorf("the URLs of the bucket %s differ in their scheme or their parameters", root), remedySplit)
	}
	s.urls[root] = u.String()
	return nil
}

const remedySplit = "read them as separate sources, and combine their rows with a union"

// PathOf returns the path that a valid URL has in a tree: the name of the bucket, and then the key.
func PathOf(where string) string {
	u, err := url.Parse(where)
	if err != nil {
		return where
	}
	return rootOf(u) + strings.TrimSuffix(path.Clean("/"+u.Path), "/")
}

func rootOf(u *url.URL) string {
	if u.Scheme == "file" {
		return u.Scheme
	}
	return u.Host
}

// prefixOf returns what the paths of all objects that one of s.Paths can name begin with. isCertain is false for a name
// that may be an object or a directory.
func (s *Selection) prefixOf(treePath string) (prefix string, isCertain bool) {
	if i := strings.IndexAny(treePath, `*?[\`); i >= 0 {
		return treePath[:i], true
	}
	return treePath + "/", slices.Contains(s.directories, treePath)
}

func misconfigured(err error, remedy string) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "open", err, remedy)
}
