package delivery

// History returns Options.History. If a node is given a wrapper of a Delivery that lacks this method, the node assumes
// HistoryAuto.
func (d *Delivery[Tx]) History() History { return d.options.History }
