package csvscan

// Quoted appends, for each field of a record that Split has accepted, whether it is written in quotes.
func (d Dialect) Quoted(raw []byte, dst []bool) []bool {
	for i := 0; i <= len(raw); i++ {
		i = d.skipSpaces(raw, i)
		quoted := d.opensQuote(raw, i)
		dst = append(dst, quoted)
		for d.opensQuote(raw, i) { // a doubled quote closes the text and opens it again
			i += d.indexQuote(raw[i+1:]) + 2
		}
		for ; i < len(raw) && raw[i] != d.Sep(); i++ {
			if d.Backslash && d.escapes(raw, i) {
				i++
			}
		}
	}
	return dst
}
