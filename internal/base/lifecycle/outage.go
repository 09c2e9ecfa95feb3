package lifecycle

// An Outage is an error that says that a component cannot serve any call at present, as when a node has no peers to
// publish to. The caller can stop calling until the outage is over.
type Outage struct {
	Err   error
	Lasts func() bool // reports whether the outage continues; cheap, and safe for concurrent use
}

func (o *Outage) Error() string { return o.Err.Error() }

func (o *Outage) Unwrap() error { return o.Err }
