package evidence

import (
	"fmt"
	"slices"
	"strings"

	"github.com/msgpath/msgpath/internal/judge/format"
	"github.com/msgpath/msgpath/verdict"
	"github.com/msgpath/msgpath/verdict/internal/link"
)

// SettingDiffers reports whether a and b have different values of the setting name. If both are CSVs and only one has
// the setting, it does not count as different, because the CSV of earlier releases had no settings.
func SettingDiffers(a, b *verdict.Record, name string) bool {
	isCSV := func(r *verdict.Record) bool { return len(r.Runs) > 0 && FormatOf(r.Runs[0]) == format.CSV }
	bothHaveSetting := a.Settings[name] != "" && b.Settings[name] != ""
	return a.Settings[name] != b.Settings[name] && (bothHaveSetting || !isCSV(a) || !isCSV(b))
}

// LinkDiffers reports whether a and b have measured series over different simulated links. A record that names no link
// counts as measured without one.
func LinkDiffers(a, b *verdict.Record, series verdict.Series) bool {
	return link.Of(a.Settings, series.Name()) != link.Of(b.Settings, series.Name())
}

// TraceChanges compares the settings of two traces. It returns a description of each difference that may make the
// second trace miss work that the first one counted.
func TraceChanges(before, after map[string]string) (clauses []string) {
	if name := verdict.SettingMinBytes; before[name] != after[name] {
		clauses = append(clauses, fmt.Sprintf("min-bytes was %s and is %s, so trace both sides with the same", before[name], after[name]))
	}
	if dropped := DroppedEvents(before, after); len(dropped) > 0 {
		clauses = append(clauses, withNames("an added event of the baseline is no longer traced", dropped))
	}
	return clauses
}

// DroppedEvents returns the user-defined events (--event KIND=FUNCTION) that the settings before have, and the settings
// after lack. If after has at least as many events of a kind, such as decode, the missing ones of that kind count as
// renamed, and are not returned.
func DroppedEvents(before, after map[string]string) (dropped []string) {
	eventsBefore, eventsAfter := eventsByKind(before), eventsByKind(after)
	for kind, events := range eventsBefore {
		if len(eventsAfter[kind]) < len(events) {
			_, gone := partition(events, eventsAfter[kind])
			dropped = append(dropped, gone...)
		}
	}
	slices.Sort(dropped)
	return dropped
}

func eventsByKind(settings map[string]string) map[string][]string {
	all := make(map[string][]string)
	for event := range strings.FieldsSeq(settings[verdict.SettingEvents]) {
		// The same event may be given both in a flag and in the settings file.
		if kind, _, _ := strings.Cut(event, "="); !slices.Contains(all[kind], event) {
			all[kind] = append(all[kind], event)
		}
	}
	return all
}
