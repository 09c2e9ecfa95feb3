package evidence

import (
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/evidence/format"
	"github.com/msgpath/msgpath/verdict"
)

// SettingDiffers reports whether two records have different values of a setting. Between two CSVs, one
// that only one of them names does not differ, because the CSV of earlier releases had no settings.
func SettingDiffers(a, b *verdict.Record, name string) bool {
	isCSV := func(r *verdict.Record) bool { return len(r.Runs) > 0 && FormatOf(r.Runs[0]) == format.CSV }
	bothNameIt := a.Settings[name] != "" && b.Settings[name] != ""
	return a.Settings[name] != b.Settings[name] && (bothNameIt || !isCSV(a) || !isCSV(b))
}

// TraceChanges returns a clause for each setting by which a trace may miss work that its baseline
// counted.
func TraceChanges(was, is map[string]string) (clauses []string) {
	if name := verdict.SettingMinBytes; was[name] != is[name] {
		clauses = append(clauses, fmt.Sprintf("min-bytes was %s and is %s, so trace both sides with the same", was[name], is[name]))
	}
	if dropped := DroppedEvents(was, is); len(dropped) > 0 {
		clauses = append(clauses, naming("an added event of the baseline is no longer traced", dropped))
	}
	return clauses
}

// DroppedEvents returns the added events of the first settings that the second lack. An event
// counts as renamed, and not as dropped, if there are still as many of its kind.
func DroppedEvents(was, is map[string]string) (dropped []string) {
	before, after := eventsByKind(was), eventsByKind(is)
	for kind, events := range before {
		if len(after[kind]) < len(events) {
			_, gone := split(events, after[kind])
			dropped = append(dropped, gone...)
		}
	}
	slices.Sort(dropped)
	return dropped
}

func eventsByKind(settings map[string]string) map[string][]string {
	all := make(map[string][]string)
	for event := range strings.FieldsSeq(settings[verdict.SettingEvents]) {
		if kind, _, _ := strings.Cut(event, "="); !slices.Contains(all[kind], event) { // a flag may repeat the settings file
			all[kind] = append(all[kind], event)
		}
	}
	return all
}
