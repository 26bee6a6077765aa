package yaml

import "github.com/tridentd/tridentd/internal/plan"

func savepointsField() *field {
	return &field{name: "savepoints", kind: kindObject, doc: "Scheduled savepoints.", fields: []*field{
		{name: "to", kind: kindString, required: true, doc: "A directory or bucket URL (`s3://name/prefix?region=…`, `azblob://…`), also used by `savepoint`. Savepoints on the store's disk are lost with that disk.", example: "to: /mnt/backup"},
		{name: "every", kind: kindDuration, min: 1, def: "1h", doc: "The interval. Skipped if nothing has committed."},
		{name: "keep", kind: kindInt, min: 1, def: "24", doc: "How many scheduled savepoints to keep. Others are never removed."},
	}}
}

func savepointsOf(n *node) plan.Savepoints {
	s := plan.Savepoints{To: n.get("to").str()}
	if v := n.get("every"); v != nil {
		s.Every = v.dur
	}
	if v := n.get("keep"); v != nil {
		s.Keep = int(v.num)
	}
	return s
}
