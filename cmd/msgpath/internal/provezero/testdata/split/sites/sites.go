// Package sites only declares a site.
package sites

import "github.com/msgpath/msgpath/counters"

// Keep is where notes are copied.
var Keep = counters.NewSite("split.copying")
