package server

import (
	"context"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// Operator is a Backend that can be paused and saved.
type Operator interface {
	// Pause keeps new batches from beginning, and returns at once.
	Pause()
	Resume()
	Savepoints(ctx context.Context) (Savepoints, error)
	// CreateSavepoint returns when the savepoint is complete. An empty name means txid-N.
	CreateSavepoint(ctx context.Context, name string) (Savepoint, error)
}

// Worker is an Operator that can be a worker of a cluster.
type Worker interface {
	// PauseMaster pauses or resumes the master. The worker's status then shows that.
	PauseMaster(ctx context.Context, paused bool) error
}

// Verifier is a Backend that verifies its ledger in the background, one verification at a time. Each method returns the
// progress or the result of the latest.
type Verifier interface {
	Verification() Verification
	StartVerifying() Verification
	// CancelVerifying waits for the verification to end.
	CancelVerifying() Verification
}

// Savepoints lists the savepoints in a location, newest first.
type Savepoints struct {
	Location   string       `json:"location"`
	Savepoints []Savepoint  `json:"savepoints"`
	Error      *ErrorStatus `json:"error,omitempty"` // why the list is incomplete
}

// Savepoint describes a savepoint.
type Savepoint struct {
	Name    string     `json:"name"`
	Txid    batch.Txid `json:"txid"`
	Created time.Time  `json:"created"`
	Bytes   int64      `json:"bytes"`
	Chain   string     `json:"chain"`
	Reason  string     `json:"reason"` // manual, schedule or migration
}

// Verification is the progress or the result of a replay. openapi.yaml documents its fields.
type Verification struct {
	State      string       `json:"state"`
	Started    time.Time    `json:"started,omitzero"`
	Ended      time.Time    `json:"ended,omitzero"`
	Batches    int64        `json:"batches"`
	Total      int64        `json:"total_batches"`
	Records    int64        `json:"records"`
	From       batch.Txid   `json:"from_txid,omitempty"`
	To         batch.Txid   `json:"to_txid,omitempty"`
	Notes      []string     `json:"notes,omitempty"`
	Difference string       `json:"difference,omitempty"`
	Error      *ErrorStatus `json:"error,omitempty"`
}

func (s *Server) pause(o Operator, w http.ResponseWriter, r *http.Request) {
	s.setPaused("pause", true, o.Pause, w, r)
}

func (s *Server) resume(o Operator, w http.ResponseWriter, r *http.Request) {
	s.setPaused("resume", false, o.Resume, w, r)
}

// setPaused responds with the status after a pause or a resume. The leader calls local, a worker passes the request on
// to its master, and a standby refuses it.
func (s *Server) setPaused(name string, paused bool, local func(), w http.ResponseWriter, r *http.Request) {
	st := s.backend.Status(r.Context())
	err := st.leaderOnly(name)
	switch worker, ok := s.backend.(Worker); {
	case err == nil:
		local()
	case ok && st.Cluster != nil:
		err = worker.PauseMaster(r.Context(), paused)
	}
	if err != nil {
		s.fail(w, err)
		return
	}
	s.status(w, r)
}

func (s *Server) stop(w http.ResponseWriter, _ *http.Request) {
	s.backend.Stop()
	w.WriteHeader(http.StatusAccepted)
}

func savepoints(ctx context.Context, o Operator, _ *params) (any, error) { return o.Savepoints(ctx) }

func createSavepoint(ctx context.Context, o Operator, p *params) (any, error) {
	if p.err != nil {
		return nil, p.err
	}
	made, err := o.CreateSavepoint(ctx, p.Get("name"))
	return withStatus{http.StatusCreated, made}, err
}

func verification(_ context.Context, v Verifier, _ *params) (any, error) {
	return v.Verification(), nil
}

// verificationOwner records who may cancel the running verification.
type verificationOwner struct {
	mu       sync.Mutex // held while a verification is started or canceled
	operator bool       // an operator has requested it
}

func (s *Server) startVerifying(_ context.Context, v Verifier, p *params) (any, error) {
	owner := &s.verifying
	owner.mu.Lock()
	defer owner.mu.Unlock()
	owner.operator = s.role(p.request) >= RoleOperator || owner.operator && v.Verification().State == "running"
	return withStatus{http.StatusAccepted, v.StartVerifying()}, nil
}

func (s *Server) cancelVerifying(_ context.Context, v Verifier, p *params) (any, error) {
	owner := &s.verifying
	owner.mu.Lock()
	defer owner.mu.Unlock()
	if owner.operator && s.role(p.request) < RoleOperator && v.Verification().State == "running" {
		return nil, refuse(http.StatusForbidden, "an operator requested this verification", "cancel it as an operator")
	}
	return v.CancelVerifying(), nil
}

// Pause keeps the daemon from beginning new batches. The pause is complete once Status lists none in flight.
func (c *Client) Pause(ctx context.Context) (st Status, err error) {
	err = c.callJSON(ctx, http.MethodPost, "/api/v1/pause", &st)
	return st, err
}

// Resume ends a pause.
func (c *Client) Resume(ctx context.Context) (st Status, err error) {
	err = c.callJSON(ctx, http.MethodPost, "/api/v1/resume", &st)
	return st, err
}

// Savepoints lists the savepoints in the pipeline's savepoint location.
func (c *Client) Savepoints(ctx context.Context) (all Savepoints, err error) {
	err = c.getJSON(ctx, "/api/v1/savepoints", &all)
	return all, err
}

// CreateSavepoint makes the daemon create a savepoint in the pipeline's savepoint location. An empty name means txid-N.
func (c *Client) CreateSavepoint(ctx context.Context, name string) (made Savepoint, err error) {
	err = c.withoutTimeout().callJSON(ctx, http.MethodPost, "/api/v1/savepoints?name="+url.QueryEscape(name), &made)
	return made, err
}
