package schema

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// Each context of a registry numbers its schemas from the start. Confluent's server looks for the context in which the
// requested subject has an ID. If there is none, it answers with the default context's schema. That is right for a
// topic whose schemas are under other subjects, but wrong if the replica is only late. So in a registry with contexts,
// an answer is trusted at once only if it belongs to the subject.

// contextMark begins a qualified subject, which has the form ":.context:subject".
const contextMark = ":."

// origin says where in a registry with contexts a schema was found. It is zero if an ID can mean only one schema.
type origin struct {
	pinned  bool
	subject string // the subject with which to request the same schema again; "" for the default context
	// doubtful says that a replica which is not late might give another schema.
	doubtful bool
}

// locate returns the schema with an ID, and its origin.
//
// The records of a topic can also be registered under other subjects. A registry may then refuse the request, so it is
// repeated without the subject. The caller holds r.mu.
func (r *Registry) locate(ctx context.Context, key schemaKey) (sr.SubjectSchema, origin, error) {
	found, err := r.request(ctx, key.id, key.subject)
	if key.subject == "" || key.pinned {
		return found, origin{}, err
	}
	refused := notFound(err) || statusOf(err) == http.StatusForbidden
	if refused {
		found, err = r.request(ctx, key.id, "")
	}
	if err != nil || r.urlNamesContext() {
		return found, origin{}, err
	}
	hasContexts, isCertain := r.hasContexts(ctx)
	if isCertain && !hasContexts {
		return found, origin{}, nil
	}
	if refused {
		return r.settleForDefault(ctx, key, found)
	}
	owners, err := r.ownersOf(ctx, key, found)
	if err != nil { // the answer is all that this registry reveals
		return found, origin{pinned: true, subject: key.subject, doubtful: hasContexts}, nil //nolint:nilerr // see above
	}
	i := slices.IndexFunc(owners, func(owner string) bool { return unqualified(owner) == key.subject })
	if i < 0 {
		return r.settleForDefault(ctx, key, found)
	}
	owner := owners[i]
	if found.Subject != owner { // the replica may have caught up since its first answer
		found, err = r.request(ctx, key.id, owner)
		found.Subject = owner
	}
	return found, origin{pinned: true, subject: owner}, err
}

// settleForDefault is the result of locate for a schema of the default context that does not belong to the subject. If
// the subject is in another context, reading the records with that schema and rejecting them could both be wrong. The
// batch then fails until the replica catches up or the user chooses.
func (r *Registry) settleForDefault(
	ctx context.Context, key schemaKey, found sr.SubjectSchema,
) (sr.SubjectSchema, origin, error) {
	var latest sr.SubjectSchema
	err := r.call(ctx, func(c *sr.Client) (err error) {
		latest, err = c.SchemaByVersion(ctx, key.subject, -1) // the registry searches all contexts
		return err
	})
	if err != nil && r.failure("", err).Kind == batch.Transient {
		return sr.SubjectSchema{}, origin{}, err
	}
	if err == nil && isQualified(latest.Subject) {
		return sr.SubjectSchema{}, origin{doubtful: true}, errAmbiguous(key.id, latest.Subject)
	}
	return found, origin{pinned: true, doubtful: true}, nil
}

const chooseAContext = "end the registry's URL with /contexts/.NAME to choose a context, or with /contexts/:.: for the " +
	"default one"

// errAmbiguous is the error for an ID that only the default context has, while the topic's subject is in another one.
func errAmbiguous(id schemaid.ID, subject string) error {
	return batch.NewError(batch.Transient, batch.CodeUnavailable, "schema registry",
		fmt.Errorf("schema %s is in the default context, but the topic's subject is %s", id, subject), chooseAContext)
}

// errContextAppeared is the error for an ID that a replay finds in a context, and the first run has not.
func errContextAppeared(id schemaid.ID, subject string) error {
	return batch.NewError(batch.Permanent, batch.CodeUnreplayable, "schema registry",
		fmt.Errorf("schema %s belongs to %s, but no context was chosen for it when the batch was first computed",
			id, subject),
		chooseAContext)
}

// urlNamesContext reports whether the user has chosen the context.
func (r *Registry) urlNamesContext() bool {
	return strings.Contains(r.cfg.URLs[r.current], "/contexts/")
}

// hasContexts reports whether the registry has a context other than the default one.
func (r *Registry) hasContexts(ctx context.Context) (has, isCertain bool) {
	var names []string
	err := r.call(ctx, func(c *sr.Client) (err error) {
		names, err = c.Contexts(ctx)
		return err
	})
	switch statusOf(err) {
	case http.StatusBadRequest, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented:
		return false, true // it does not have the feature
	}
	isNamed := func(name string) bool { return strings.Trim(name, ":.") != "" }
	return slices.ContainsFunc(names, isNamed), err == nil
}

// ownersOf returns subjects of the schema that a request for key has found. Newer registries name one in that answer.
func (r *Registry) ownersOf(ctx context.Context, key schemaKey, found sr.SubjectSchema) (owners []string, _ error) {
	if found.Subject != "" {
		return []string{found.Subject}, nil
	}
	path := "/schemas/ids/" + strconv.Itoa(key.id.Number) + "/subjects"
	ctx = sr.WithParams(ctx, sr.Subject(key.subject), sr.ShowDeleted)
	err := r.call(ctx, func(c *sr.Client) error { return c.Do(ctx, http.MethodGet, path, nil, &owners) })
	return owners, err
}

func isQualified(subject string) bool { return strings.HasPrefix(subject, contextMark) }

// unqualified returns a subject without its context.
func unqualified(subject string) string {
	if !isQualified(subject) {
		return subject
	}
	_, name, _ := strings.Cut(subject[len(contextMark):], ":")
	return name
}

// inContextOf qualifies the subject of a reference with the context of the subject that refers to it, unless it names a
// context itself.
func inContextOf(referrer, subject string) string {
	if isQualified(subject) {
		return subject
	}
	return strings.TrimSuffix(referrer, unqualified(referrer)) + subject
}
