package buildcommit

import (
	"runtime/debug"
	"testing"
)

func TestRead(t *testing.T) {
	recorded := func(modified string) []debug.BuildSetting {
		return []debug.BuildSetting{{Key: "vcs.revision", Value: "abc"}, {Key: "vcs.modified", Value: modified}}
	}
	for name, tt := range map[string]struct {
		settings []debug.BuildSetting
		commit   string
		isDirty  bool
	}{
		"no repository":   {},
		"a clone":         {settings: recorded("false"), commit: "abc"},
		"an edited clone": {settings: recorded("true"), commit: "abc", isDirty: true},
	} {
		commit, isDirty := Read(&debug.BuildInfo{Settings: tt.settings})
		if commit != tt.commit || isDirty != tt.isDirty {
			t.Errorf("%s: got %q, %v, want %q, %v", name, commit, isDirty, tt.commit, tt.isDirty)
		}
	}
}
