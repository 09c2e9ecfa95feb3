package provezero

import (
	"regexp"
	"strings"
)

// CountersSymbols returns those of a binary's symbols that belong to package counters, whose import path is
// countersPath. These are its functions and data, and the code that the compiler has generated for its types, such as
// instances of generic functions.
//
// A production build may mention the empty types Set and Site in two ways, which are left out. The linker keeps their
// type metadata whenever a program stores a value that contains one in an interface. And the name of a generic
// function's instance lists the fields of each struct among its type arguments:
//
//	slices.SortFunc[go.shape.[]archive.Row,go.shape.struct { archive.counts counters.Set; Key message.Key }]
func CountersSymbols(symbols []string, countersPath string) (found []string) {
	mentions := regexp.MustCompile(regexp.QuoteMeta(countersPath) + `\.(\w*)`)
	for _, symbol := range symbols {
		if strings.HasPrefix(symbol, "type:") {
			continue
		}
		for _, at := range mentions.FindAllStringSubmatchIndex(symbol, -1) {
			before, name := symbol[:at[0]], symbol[at[2]:at[3]]
			isInStruct := strings.Count(before, "{") > strings.Count(before, "}")
			if isInStruct && (name == "Set" || name == "Site") {
				continue
			}
			found = append(found, symbol)
			break
		}
	}
	return found
}
