// Package schematest provides an in-memory fake schema registry with the part of the HTTP API that clients need to look
// up schemas. It validates neither schemas nor their compatibility.
package schematest

import (
	"encoding/binary"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// Registry is the fake registry. Its methods may be called at any time.
type Registry struct {
	URL string

	mu       sync.Mutex
	schemas  []entry // the index is the ID minus first
	subjects map[string][]int
	fail     int // the HTTP status with which all requests fail, or 0
	user     string
	password string
	token    string
	deleted  map[string]bool // subjects
	asked    map[string]int
}

type entry struct {
	Schema     string      `json:"schema"`
	Type       string      `json:"schemaType,omitempty"`
	References []Reference `json:"references,omitempty"`
}

// Reference refers to a version of a subject, under the name that the referring schema uses.
type Reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

// first is the ID of the first schema. It is large, so that tests notice code that truncates an ID or uses it as an
// index.
const first = 70_001

// New starts a local fake registry that stops when the test ends.
func New(t testing.TB) *Registry {
	r := &Registry{subjects: map[string][]int{}, deleted: map[string]bool{}, asked: map[string]int{}}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /schemas/types", func(w http.ResponseWriter, _ *http.Request) { reply(w, []string{"AVRO", "PROTOBUF"}) })
	mux.HandleFunc("GET /schemas/ids/{id}", r.byID)
	mux.HandleFunc("GET /schemas/guids/{guid}", r.byGUID)
	mux.HandleFunc("GET /subjects/{subject}/versions/{version}", r.byVersion)
	mux.HandleFunc("POST /subjects/{subject}", r.lookUp)
	mux.HandleFunc("POST /subjects/{subject}/versions", r.register)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.asked[req.Method+" "+req.URL.Path]++
		user, password, _ := req.BasicAuth()
		switch {
		case r.fail != 0:
			refuse(w, r.fail, r.fail*100+1, "as the test wants it")
		case user != r.user || password != r.password, r.token != "" && req.Header.Get("Authorization") != "Bearer "+r.token:
			refuse(w, http.StatusUnauthorized, 401, "Unauthorized")
		default:
			mux.ServeHTTP(w, req)
		}
	}))
	t.Cleanup(s.Close)
	r.URL = s.URL
	return r
}

func reply(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	_ = json.NewEncoder(w).Encode(v) // an error means that the test's client has disconnected
}

func refuse(w http.ResponseWriter, status, code int, message string) {
	w.WriteHeader(status)
	reply(w, map[string]any{"error_code": code, "message": message})
}

// Fail makes all later requests fail with an HTTP status. Status 0 restores normal operation.
func (r *Registry) Fail(status int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fail = status
}

// Protect requires a user and a password from now on.
func (r *Registry) Protect(user, password string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.user, r.password = user, password
}

// RequireToken requires a bearer token from now on.
func (r *Registry) RequireToken(token string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.token = token
}

// Delete soft-deletes a subject: its versions are found only by requests with deleted=true.
func (r *Registry) Delete(subject string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.deleted[subject] = true
}

// GUID returns the GUID of the schema with an ID.
func GUID(id int) (guid [16]byte) {
	binary.BigEndian.PutUint32(guid[12:], uint32(id))
	return guid
}

func (r *Registry) byGUID(w http.ResponseWriter, req *http.Request) {
	id, _ := strconv.ParseInt(strings.TrimPrefix(req.PathValue("guid"), "00000000-0000-0000-0000-"), 16, 32)
	req.SetPathValue("id", strconv.Itoa(int(id)))
	r.byID(w, req)
}

// Asked returns the number of requests with a method and a path.
func (r *Registry) Asked(what string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.asked[what]
}

// Add adds a schema of type AVRO or PROTOBUF to a subject as a new version, and returns its ID.
func (r *Registry) Add(subject, typ, schema string, refs ...Reference) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.add(subject, entry{schema, typ, refs})
}

// add adds a version to a subject and returns its schema ID. The caller holds r.mu.
func (r *Registry) add(subject string, e entry) int {
	r.schemas = append(r.schemas, e)
	id := first + len(r.schemas) - 1
	r.subjects[subject] = append(r.subjects[subject], id)
	return id
}

// find returns the version and the ID of the subject's schema that has exactly the text and type of e, or zeros.
func (r *Registry) find(subject string, e entry) (version, id int) {
	for i, id := range r.subjects[subject] {
		if have := r.schemas[id-first]; have.Schema == e.Schema && have.Type == e.Type {
			return i + 1, id
		}
	}
	return 0, 0
}

// posted reads the schema of a request.
func posted(w http.ResponseWriter, req *http.Request) (e entry, ok bool) {
	if err := json.NewDecoder(req.Body).Decode(&e); err != nil {
		refuse(w, http.StatusUnprocessableEntity, 42201, "Invalid schema: "+err.Error())
		return e, false
	}
	if e.Type == "" {
		e.Type = "AVRO"
	}
	return e, true
}

func (r *Registry) lookUp(w http.ResponseWriter, req *http.Request) {
	e, ok := posted(w, req)
	if !ok {
		return
	}
	subject := req.PathValue("subject")
	if r.subjects[subject] == nil {
		refuse(w, http.StatusNotFound, 40401, "Subject '"+subject+"' not found.")
		return
	}
	version, id := r.find(subject, e)
	if id == 0 {
		refuse(w, http.StatusNotFound, 40403, "Schema not found")
		return
	}
	r.describe(w, subject, version, id)
}

// register adds a version to a subject, unless the subject already has the schema.
func (r *Registry) register(w http.ResponseWriter, req *http.Request) {
	e, ok := posted(w, req)
	if !ok {
		return
	}
	_, id := r.find(req.PathValue("subject"), e)
	if id == 0 {
		id = r.add(req.PathValue("subject"), e)
	}
	reply(w, map[string]int{"id": id})
}

func (r *Registry) byID(w http.ResponseWriter, req *http.Request) {
	id, err := strconv.Atoi(req.PathValue("id"))
	if err != nil || id < first || id >= first+len(r.schemas) {
		refuse(w, http.StatusNotFound, 40403, "Schema "+req.PathValue("id")+" not found")
		return
	}
	reply(w, r.schemas[id-first])
}

func (r *Registry) byVersion(w http.ResponseWriter, req *http.Request) {
	subject := req.PathValue("subject")
	ids := r.subjects[subject]
	version, _ := strconv.Atoi(req.PathValue("version"))
	if req.PathValue("version") == "latest" {
		version = len(ids)
	}
	if version < 1 || version > len(ids) || r.deleted[subject] && req.FormValue("deleted") != "true" {
		refuse(w, http.StatusNotFound, 40401, "Subject "+subject+" not found")
		return
	}
	r.describe(w, subject, version, ids[version-1])
}

func (r *Registry) describe(w http.ResponseWriter, subject string, version, id int) {
	reply(w, struct {
		Subject string `json:"subject"`
		Version int    `json:"version"`
		ID      int    `json:"id"`
		entry
	}{subject, version, id, r.schemas[id-first]})
}
