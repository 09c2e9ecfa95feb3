package shapes

// A couple is a hand-written message with nested ones.
type couple struct{ first, second part }

type part struct{ body []byte }

func (p *part) UnmarshalPart(b []byte) { p.body = b }

func (p *part) Unmarshal(b []byte) error {
	p.body = b
	return nil
}

func (p *part) MarshalPart() []byte { return p.body }

func (c *couple) UnmarshalParts(b []byte) {
	c.first.UnmarshalPart(b[:500])
	c.second.UnmarshalPart(b[500:])
}

func (c *couple) MarshalParts() []byte {
	out := append(scratch[:0], c.first.MarshalPart()...)
	return append(out, c.second.MarshalPart()...)
}

func (c *couple) UnmarshalList(b []byte) {
	for ; len(b) > 0; b = b[100:] {
		c.first.UnmarshalPart(append(scratch[:0], b[:100]...))
	}
}

func (c *couple) UnmarshalAgain(b []byte) {
	c.second.UnmarshalPart(b[300:])
	c.first.UnmarshalPart(b[:300])
	c.second.UnmarshalPart(b[300:])
}

func (c *couple) Unmarshal(b []byte) error {
	c.first.Unmarshal(b[300:])
	return c.second.Unmarshal(b[300:])
}

func (p *part) UnmarshalAt(b []byte, offset int) { p.body = b[offset:][:500] }

func (c *couple) UnmarshalOffsets(b []byte) {
	c.first.UnmarshalAt(b, 0)
	c.second.UnmarshalAt(b, 500)
}
