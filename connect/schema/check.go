package schema

import (
	"context"

	"github.com/tridentd/tridentd/doctor"
)

// Check implements doctor.Checker. It checks that the registry responds.
func (r *Registry) Check(ctx context.Context, _ doctor.Env) []doctor.Finding {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.ping(ctx); err != nil {
		return []doctor.Finding{doctor.Of(r.Describe(), r.failure("its supported schema types", err))}
	}
	return []doctor.Finding{{Subject: r.Describe(), Text: "answers"}}
}
