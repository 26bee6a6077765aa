package adhoc

import (
	"context"

	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

const (
	itsText = "its text"
	itsPlan = "its plan"
)

// ReserveSyntax adds the memory of a text's syntax tree to an account, before the text is parsed.
func ReserveSyntax(ctx context.Context, memory *quota.Account, text string) error {
	return memory.Reserve(ctx, memory.Size()+parse.ExpectedSize(text), itsText)
}

// planning is the scalar.Memory of a statement while it is compiled.
type planning struct {
	ctx     context.Context
	memory  quota.Account
	built   int
	refusal error
}

// Build implements scalar.Memory.
func (p *planning) Build(n int) bool {
	p.built += n
	return p.Expect(0)
}

// Expect implements scalar.Memory.
func (p *planning) Expect(n int) bool {
	if p.refusal == nil {
		p.refusal = p.memory.Reserve(p.ctx, p.built+n, itsPlan)
	}
	return p.refusal == nil
}
