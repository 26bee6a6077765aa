package yaml

// recordDecl holds the expressions that compute the parts of a Kafka record other than its key and value.
type recordDecl struct {
	topic, timestamp, tombstone *exprDecl // nil if not set
	headers                     []exprDecl
}

// kafkaRecord reads the settings of a Kafka sink that are expressions over its rows.
func (b *declReader) kafkaRecord(s *sinkDecl) {
	optional := func(name string) *exprDecl {
		if n := s.settings.get(name); n != nil {
			return &b.exprs(nil, name, n)[0]
		}
		return nil
	}
	d := &s.record
	d.topic, d.timestamp, d.tombstone = optional("topic_by"), optional("timestamp"), optional("delete_if")
	if headers := s.settings.get("headers"); headers != nil {
		for _, name := range headers.keys {
			if n := headers.get(name); n != nil {
				d.headers = b.exprs(d.headers, name, n)
			}
		}
	}
	if d.tombstone != nil && !s.settings.has("key") {
		b.add(d.tombstone.n.at, "key: id", "sink %s: delete_if needs a key, because a tombstone deletes by key", s.name)
	}
}

// text returns the plan text of the settings that are set.
func (d *recordDecl) text() (parts []string) {
	for _, x := range []*exprDecl{d.topic, d.timestamp, d.tombstone} {
		if x != nil {
			parts = append(parts, x.name+" "+x.e.String())
		}
	}
	for _, h := range d.headers {
		parts = append(parts, "header "+h.name+" = "+h.e.String())
	}
	return parts
}
