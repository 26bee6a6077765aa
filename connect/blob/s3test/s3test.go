// Package s3test provides a test server that implements the part of the S3 API that buckets use.
package s3test

import (
	"bufio"
	"bytes"
	"encoding/xml"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// Bucket is the name of the server's only bucket.
const Bucket = "backups"

// Server serves one bucket with path-style addressing. It supports listing (in pages of three), reads, conditional
// single and multipart uploads and copies, and deletes.
type Server struct {
	*httptest.Server
	// Refuse may return a status and an S3 error code to reject a request with. Set it before sending the requests.
	Refuse func(r *http.Request) (status int, code string)
	// Unconditional makes the server ignore the condition that an object must not exist, as some servers do.
	Unconditional bool
	// CopyLimit, unless 0, is the most bytes that one request may copy.
	CopyLimit int

	mu      sync.Mutex
	objects map[string][]byte
	uploads map[string]map[int][]byte // the parts of each incomplete upload, by upload ID
	asked   int
}

// New starts a server that stops when the test ends. It puts credentials into the environment of the test and its child
// processes.
func New(t *testing.T) *Server {
	t.Helper()
	s := &Server{objects: map[string][]byte{}, uploads: map[string]map[int][]byte{}}
	s.Server = httptest.NewServer(s)
	t.Cleanup(s.Close)
	t.Setenv("AWS_ACCESS_KEY_ID", "someone")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_CONFIG_FILE", "/nonexistent")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", "/nonexistent")
	t.Setenv("AWS_CA_BUNDLE", "")
	t.Setenv("AWS_MAX_ATTEMPTS", "1")
	return s
}

// Place returns the URL of a prefix in a bucket of the server.
func (s *Server) Place(bucket, prefix string) string {
	return "s3://" + bucket + "/" + prefix + "?region=eu-west-1&use_path_style=true&endpoint=" + s.URL
}

// Objects returns what the bucket holds, by key.
func (s *Server) Objects() map[string][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.objects)
}

// Put creates or replaces an object.
func (s *Server) Put(key, content string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[key] = []byte(content)
}

// Delete removes an object.
func (s *Server) Delete(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.objects, key)
}

// Requests returns the number of requests that the server has received.
func (s *Server) Requests() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.asked
}

type s3Error struct {
	XMLName xml.Name `xml:"Error"`
	Code    string
	Message string
}

type s3List struct {
	XMLName               xml.Name `xml:"ListBucketResult"`
	IsTruncated           bool
	NextContinuationToken string `xml:",omitempty"`
	Contents              []s3Object
	CommonPrefixes        []s3Prefix
}

type s3Object struct {
	Key          string
	Size         int
	LastModified string
	ETag         string
}

type s3Prefix struct{ Prefix string }

type s3Upload struct {
	XMLName               xml.Name `xml:"InitiateMultipartUploadResult"`
	Bucket, Key, UploadId string   //nolint:revive // as S3 spells it
}

type s3Complete struct {
	XMLName           xml.Name `xml:"CompleteMultipartUploadResult"`
	Bucket, Key, ETag string
}

type s3Copy struct {
	XMLName            xml.Name
	ETag, LastModified string
}

// written is the modification time of every object, in S3's format.
var written = time.Unix(1_790_000_000, 0).UTC().Format(time.RFC3339)

func answer(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/xml")
	if err := xml.NewEncoder(w).Encode(v); err != nil {
		panic(err)
	}
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked++
	fail := func(status int, code string) {
		w.Header().Set("Content-Type", "application/xml")
		w.WriteHeader(status)
		if r.Method != http.MethodHead {
			xml.NewEncoder(w).Encode(s3Error{Code: code, Message: code}) //nolint:errcheck // the client sees it
		}
	}
	if s.Refuse != nil {
		if status, code := s.Refuse(r); status != 0 {
			fail(status, code)
			return
		}
	}
	bucket, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	if bucket != Bucket {
		fail(http.StatusNotFound, "NoSuchBucket")
		return
	}
	b, there := s.objects[key]
	taken := there && r.Header.Get("If-None-Match") == "*" && !s.Unconditional
	q := r.URL.Query()
	parts, uploading := s.uploads[q.Get("uploadId")]
	switch {
	case r.Method == http.MethodGet && key == "":
		s.list(w, r)
	case r.Method == http.MethodPost && q.Has("uploads"):
		id := strconv.Itoa(s.asked)
		s.uploads[id] = map[int][]byte{}
		answer(w, s3Upload{Bucket: bucket, Key: key, UploadId: id})
	case q.Has("uploadId") && !uploading:
		fail(http.StatusNotFound, "NoSuchUpload")
	case uploading && r.Method == http.MethodDelete:
		delete(s.uploads, q.Get("uploadId"))
		w.WriteHeader(http.StatusNoContent)
	case taken && q.Get("partNumber") == "":
		fail(http.StatusPreconditionFailed, "PreconditionFailed")
	case uploading && r.Method == http.MethodPost:
		var all []byte
		for _, n := range slices.Sorted(maps.Keys(parts)) {
			all = append(all, parts[n]...)
		}
		s.objects[key] = all
		delete(s.uploads, q.Get("uploadId"))
		answer(w, s3Complete{Bucket: bucket, Key: key, ETag: `"x"`})
	case r.Method == http.MethodPut && r.Header.Get("X-Amz-Copy-Source") != "":
		from, err := url.QueryUnescape(r.Header.Get("X-Amz-Copy-Source"))
		b, there := s.objects[strings.TrimPrefix(strings.TrimPrefix(from, "/"), Bucket+"/")]
		if err != nil || !there {
			fail(http.StatusNotFound, "NoSuchKey")
			return
		}
		var first, last int
		if _, err := fmt.Sscanf(r.Header.Get("X-Amz-Copy-Source-Range"), "bytes=%d-%d", &first, &last); err == nil {
			b = b[first : last+1 : len(b)]
		}
		if 0 < s.CopyLimit && s.CopyLimit < len(b) {
			fail(http.StatusBadRequest, "InvalidRequest")
			return
		}
		result := "CopyObjectResult"
		if n, err := strconv.Atoi(q.Get("partNumber")); uploading && err == nil {
			parts[n] = b
			result = "CopyPartResult"
		} else {
			s.objects[key] = b
		}
		answer(w, s3Copy{XMLName: xml.Name{Local: result}, ETag: `"x"`, LastModified: written})
	case r.Method == http.MethodPut:
		body, err := bodyOf(r)
		if err != nil {
			fail(http.StatusBadRequest, "IncompleteBody")
			return
		}
		if n, err := strconv.Atoi(q.Get("partNumber")); uploading && err == nil {
			parts[n] = body
		} else {
			s.objects[key] = body
		}
		w.Header().Set("ETag", `"x"`)
	case r.Method == http.MethodDelete:
		delete(s.objects, key)
		w.WriteHeader(http.StatusNoContent)
	case !there:
		fail(http.StatusNotFound, "NoSuchKey")
	default:
		w.Header().Set("ETag", etagOf(b))
		http.ServeContent(w, r, "", time.Unix(1_790_000_000, 0), bytes.NewReader(b))
	}
}

// pageSize is small, so that listings have several pages.
const pageSize = 3

func (s *Server) list(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	prefix := q.Get("prefix")
	delimiter := q.Get("delimiter")
	after := q.Get("continuation-token")
	var keys []string
	for k := range s.objects { // order: sorted below
		keys = append(keys, k)
	}
	slices.Sort(keys)
	var page s3List
	seen := map[string]bool{}
	for _, k := range keys {
		rest, ok := strings.CutPrefix(k, prefix)
		if !ok {
			continue
		}
		at, folder := k, false
		if i := strings.Index(rest, delimiter); delimiter != "" && i >= 0 {
			at, folder = prefix+rest[:i+1], true
		}
		if at <= after || seen[at] {
			continue
		}
		if len(seen) == pageSize {
			page.IsTruncated = true
			break
		}
		seen[at] = true
		page.NextContinuationToken = at
		if folder {
			page.CommonPrefixes = append(page.CommonPrefixes, s3Prefix{at})
			continue
		}
		page.Contents = append(page.Contents, s3Object{k, len(s.objects[k]), written, etagOf(s.objects[k])})
	}
	answer(w, page)
}

func etagOf(content []byte) string { return fmt.Sprintf(`"%08x"`, crc32.ChecksumIEEE(content)) }

// bodyOf returns the content of an upload, and decodes it if it was sent in chunks.
func bodyOf(r *http.Request) ([]byte, error) {
	if !strings.Contains(r.Header.Get("Content-Encoding"), "aws-chunked") && !strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING-") {
		return io.ReadAll(r.Body)
	}
	var all []byte
	in := bufio.NewReader(r.Body)
	for {
		line, err := in.ReadString('\n')
		if err != nil {
			return nil, err
		}
		size, _, _ := strings.Cut(strings.TrimSpace(line), ";")
		n, err := strconv.ParseInt(size, 16, 64)
		if err != nil {
			return nil, fmt.Errorf("chunk %q: %w", line, err)
		}
		if n == 0 {
			return all, nil
		}
		chunk := make([]byte, n+2)
		if _, err := io.ReadFull(in, chunk); err != nil {
			return nil, err
		}
		all = append(all, chunk[:n]...)
	}
}
