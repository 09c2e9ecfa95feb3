package rule

// LiveHeapRose reports whether the live heap per message rose enough for a note. The runtime reports
// it in whole megabytes and only at collections, so a small rise may be chance.
func LiveHeapRose(before, after float64) bool {
	const factor, least = 2, 4096
	return after >= factor*before && after-before >= least
}
