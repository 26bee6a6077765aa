package server

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"
)

// staticFiles serves the console's files.
type staticFiles struct {
	fs     fs.FS    // nil without a console
	loaded sync.Map // name to *staticFile
}

type staticFile struct {
	plain, compressed []byte
	etag              string
}

func (s *Server) asset(w http.ResponseWriter, r *http.Request) {
	if !s.console.serve(w, r, "assets/"+r.PathValue("file")) {
		http.NotFound(w, r)
	}
}

// serve sends a file and reports whether it exists. File names have no version, so browsers revalidate them.
func (c *staticFiles) serve(w http.ResponseWriter, r *http.Request, name string) bool {
	f := c.load(name)
	if f == nil {
		return false
	}
	h, content := w.Header(), f.plain
	h.Set("Cache-Control", "no-cache")
	h.Set("ETag", f.etag)
	h.Add("Vary", "Accept-Encoding")
	if contentType := mime.TypeByExtension(path.Ext(name)); contentType != "" {
		h.Set("Content-Type", contentType)
		if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
			h.Set("Content-Encoding", "gzip")
			content = f.compressed
		}
	}
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(content))
	return true
}

func (c *staticFiles) load(name string) *staticFile {
	if f, ok := c.loaded.Load(name); ok {
		return f.(*staticFile)
	}
	if c.fs == nil {
		return nil
	}
	content, err := fs.ReadFile(c.fs, name)
	if err != nil {
		return nil
	}
	var compressed bytes.Buffer
	zw := gzip.NewWriter(&compressed)
	_, _ = zw.Write(content) // writes to a buffer cannot fail
	_ = zw.Close()
	sum := sha256.Sum256(content)
	f := &staticFile{plain: content, compressed: compressed.Bytes(), etag: fmt.Sprintf(`W/"%x"`, sum[:12])}
	c.loaded.Store(name, f)
	return f
}
