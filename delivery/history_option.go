package delivery

// History returns Options.History. A node treats a wrapper that lacks this method as HistoryAuto.
func (d *Delivery[Tx]) History() History { return d.options.History }
