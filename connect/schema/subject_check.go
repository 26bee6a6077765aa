package schema

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// Check implements doctor.Checker. It looks up the schema's ID, or asks whether the registry would accept the schema.
// It registers nothing.
func (s *Subject) Check(ctx context.Context, _ doctor.Env) []doctor.Finding {
	subject := s.registry.Describe() + ", " + s.op()
	id, err := s.id(ctx, false)
	if err == nil {
		return []doctor.Finding{{Subject: subject, Text: fmt.Sprintf("holds the schema under the id %d", id)}}
	}
	if !s.register || statusOf(err) != http.StatusNotFound {
		return []doctor.Finding{doctor.Of(subject, phrase.FromContext(ctx).Error(err))}
	}
	err = s.checkRegistration(ctx)
	if err == nil {
		return []doctor.Finding{{Subject: subject, Text: "doesn't hold the schema yet; the first run registers it"}}
	}
	found := doctor.Of(subject, err)
	if statusOf(err) == http.StatusForbidden { // registering needs another permission
		found.Level = doctor.Warn
		found.Text = "the schema's compatibility cannot be checked: " + found.Text
	}
	return []doctor.Finding{found}
}

// checkRegistration returns the reason why the registry would refuse the schema as a new version of the subject.
func (s *Subject) checkRegistration(ctx context.Context) error {
	s.registry.mu.Lock()
	defer s.registry.mu.Unlock()
	if mode := s.mode(ctx); mode == "READONLY" || mode == "READONLY_OVERRIDE" || mode == "IMPORT" {
		return s.refusal(fmt.Errorf("it takes no new schema in the mode %s", mode),
			"set its mode to READWRITE, or write to another subject")
	}
	if err := s.checkScales(ctx); err != nil {
		return err
	}
	// The library's versions for all that the subject's compatibility level covers, and for the latest one. Not every
	// registry supports the first. A subject without versions is not found by either.
	const all, latest = -2, -1
	for _, version := range []int{all, latest} {
		var result sr.CheckCompatibilityResult
		err := s.registry.call(ctx, func(c *sr.Client) (err error) {
			result, err = c.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), s.name, version, s.schema)
			return err
		})
		switch status := statusOf(err); {
		case status == http.StatusNotFound, status == http.StatusMethodNotAllowed:
		case err != nil:
			return s.failure(err)
		case result.Is:
			return nil
		case len(result.Messages) == 0:
			return s.incompatible(errors.New("the registry gives no reason"))
		default:
			return s.incompatible(errors.New(strings.Join(result.Messages, "; ")))
		}
	}
	return nil
}

// mode returns the mode of the subject, or "" if the registry does not report one.
func (s *Subject) mode(ctx context.Context) string {
	var answer struct {
		Mode string `json:"mode"`
	}
	err := s.registry.call(ctx, func(c *sr.Client) error {
		path := "/mode/" + url.PathEscape(s.name)
		return c.Do(sr.WithParams(ctx, sr.DefaultToGlobal), http.MethodGet, path, nil, &answer)
	})
	if err != nil {
		return ""
	}
	return answer.Mode
}
