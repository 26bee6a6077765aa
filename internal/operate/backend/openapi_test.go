package backend

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goccy/go-yaml"
	"github.com/santhosh-tekuri/jsonschema/v6"
)

// document checks requests and responses against internal/server/openapi.yaml. A field that it does not describe is an error.
type document struct {
	root map[string]any
	mux  *http.ServeMux // finds the operation of a request

	mu       sync.Mutex // guards compiler
	compiler *jsonschema.Compiler
}

var contract = sync.OnceValue(func() *document {
	text, err := os.ReadFile("../../server/openapi.yaml")
	if err == nil {
		text, err = yaml.YAMLToJSON(text)
	}
	if err != nil {
		panic(err)
	}
	root, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		panic(err)
	}
	closeObjects(root)
	d := &document{root: root.(map[string]any), mux: http.NewServeMux(), compiler: jsonschema.NewCompiler()}
	d.compiler.AssertFormat()
	if err := d.compiler.AddResource("urn:api", root); err != nil {
		panic(err)
	}
	for _, operation := range d.operations() {
		d.mux.Handle(operation, http.NotFoundHandler())
	}
	return d
})

func closeObjects(v any) {
	switch v := v.(type) {
	case []any:
		for _, e := range v {
			closeObjects(e)
		}
	case map[string]any:
		for _, e := range v {
			closeObjects(e)
		}
		if v["properties"] != nil {
			v["additionalProperties"] = false
		}
	}
}

// at returns the value at a path, or nil.
func (d *document) at(path ...string) any {
	var v any = d.root
	for _, name := range path {
		object, _ := v.(map[string]any)
		v = object[name]
	}
	return v
}

// operations returns those under /api, as "GET /api/v1/status".
func (d *document) operations() (all []string) {
	for path, item := range d.at("paths").(map[string]any) {
		for method := range item.(map[string]any) {
			if method != "parameters" && strings.HasPrefix(path, "/api/") {
				all = append(all, strings.ToUpper(method)+" "+path)
			}
		}
	}
	return all
}

// operation returns the name of a request's operation, and its path in the document.
func (d *document) operation(r *http.Request) (string, []string) {
	r = r.Clone(r.Context())
	r.URL.Path, r.URL.RawPath = strings.TrimPrefix(r.URL.Path, "/sales"), ""
	_, name := d.mux.Handler(r)
	method, path, _ := strings.Cut(name, " ")
	return name, []string{"paths", path, strings.ToLower(method)}
}

func (d *document) validate(data []byte, path ...string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	pointer := "urn:api#"
	for _, name := range path {
		pointer += "/" + strings.NewReplacer("/", "~1", "{", "%7B", "}", "%7D").Replace(name)
	}
	schema, err := d.compiler.Compile(pointer)
	if err != nil {
		return err
	}
	v, err := jsonschema.UnmarshalJSON(bytes.NewReader(data))
	if err != nil {
		return err
	}
	return schema.Validate(v)
}

func (d *document) checkResponse(resp *http.Response, body []byte) error {
	name, operation := d.operation(resp.Request)
	parameters, _ := json.Marshal(d.at(append(operation, "parameters")...))
	for p := range resp.Request.URL.Query() {
		if !bytes.Contains(parameters, []byte(`"name":"`+p+`"`)) && !bytes.Contains(parameters, []byte(`/parameters/`+p+`"`)) {
			return fmt.Errorf("%s: parameter %s is not documented", name, p)
		}
	}
	response := append(operation, "responses", strconv.Itoa(resp.StatusCode))
	if resp.StatusCode >= 400 {
		response = []string{"components", "responses", "Error"}
	}
	mediaType, _, _ := strings.Cut(resp.Header.Get("Content-Type"), ";")
	content := slices.Concat(response, []string{"content", mediaType})
	switch {
	case d.at(response...) == nil, len(body) > 0 && d.at(content...) == nil:
		return fmt.Errorf("%s: status %d with %q is not documented: %s", name, resp.StatusCode, mediaType, body)
	case mediaType == "application/json":
		return d.validate(body, append(content, "schema")...)
	}
	return nil
}

func (d *document) checkEvent(r *http.Request, name string, data []byte) error {
	_, operation := d.operation(r)
	return d.validate(data, append(operation, "x-events", name)...)
}

func TestEveryOperationMatchesItsDescription(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 40, time.Hour)
	left := contract().operations()
	cover := func(request string) {
		method, path, _ := strings.Cut(request, " ")
		r, err := http.NewRequest(method, w.url+path, http.NoBody)
		w.check(err)
		name, _ := contract().operation(r)
		left = slices.DeleteFunc(left, func(o string) bool { return o == name })
	}
	for path, last := range map[string]string{"events": "sample", "states/totals/changes": "changes"} {
		for name := range w.events(path) {
			if name == last {
				cover("GET " + path)
				break
			}
		}
	}
	for line := range strings.Lines(`200 GET openapi.yaml
200 GET session
200 POST session
204 DELETE session
200 GET status
200 GET history
200 GET catalog
200 GET graph
200 GET operators
200 GET positions
200 GET offsets
200 GET waits
200 GET doctor
200 GET ledger?from=1&to=2
200 GET batches
400 GET batches?limit=10001
200 GET batches/1
404 GET batches/0
404 GET batches/999
400 GET batches/x
200 GET batches/find?partition=1&offset=0
400 GET batches/find?offset=0
400 GET batches/find
400 GET batches/find?time=noon
200 GET batches/1/records
200 GET states
200 GET states/totals?key=cy
200 GET states/minutes/rows?limit=1
404 GET states/total/rows
400 GET states/totals/rows?cursor=xyz
400 GET states/totals/rows?windows=1
400 GET states/totals/rows?key=cy&prefix=c
400 GET states/totals/rows?match=amount=1
400 GET states/minutes/rows?prefix=1970
400 GET states/minutes/rows?from=noon
200 GET states/totals/download
200 GET states/totals/download?format=json
400 GET states/totals/download?format=xml
404 GET states/total/changes
200 GET states/totals/diff?from=0
400 GET states/totals/diff
400 GET states/totals/diff?from=999
404 GET states/total/diff?from=1
200 GET states/totals/explain?key=cy
400 GET states/totals/explain
400 GET states/totals/explain?id=ff
400 GET states/totals/explain?key=cy&timeout=1h
404 GET states/total/explain?key=cy
200 GET queries
404 GET queries/none
404 POST queries/none
200 GET streams
200 GET sql?q=TABLE+totals
400 GET sql?q=TABLE+total
400 POST sql
200 GET sql/rows?q=TABLE+minutes
400 GET sql/rows?q=TABLE+minutes&limit=0
200 GET rejected
400 GET rejected?kind=odd
200 GET dead-letters
201 POST savepoints
400 POST savepoints?name=../up
200 GET savepoints
200 GET disk
200 POST reclaim
200 GET verify
202 POST verify
200 DELETE verify
200 POST pause
200 POST resume
404 POST sources/none
400 POST reload
400 POST resync
400 POST resync/dry-run
400 POST states/totals/delete
404 POST checkpoint?dir=/copy
202 POST stop`) {
		want, request, _ := strings.Cut(strings.TrimSpace(line), " ")
		if status, body := w.call(request); strconv.Itoa(status) != want {
			t.Errorf("%s: %d %s, want %s", request, status, body, want)
		}
		cover(request)
	}
	if len(left) > 0 {
		t.Errorf("operations that no request covers: %q", left)
	}
	if err := contract().validate([]byte(`{"role":"none","token_required":true,"extra":1}`), "components", "schemas", "Session"); err == nil {
		t.Error("an undocumented field passes")
	}
}
