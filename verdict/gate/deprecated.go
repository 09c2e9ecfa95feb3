package gate

// NeedsBase returns the first limit on a change, and false if there is none.
//
// Deprecated: [Judge] reports such a limit as n/a when it has no base.
func (b Budget) NeedsBase() (Limit, bool) {
	for _, l := range b.Limits {
		if l.Change != nil {
			return l, true
		}
	}
	return Limit{}, false
}
