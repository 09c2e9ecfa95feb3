package budgets

import (
	"bytes"
	"os"
	"testing"
)

func TestRead(t *testing.T) {
	for _, name := range Names() {
		file, got, err := Read(name)
		if err != nil {
			t.Fatal(err)
		}
		if want, err := os.ReadFile(file); err != nil || !bytes.Equal(got, want) {
			t.Errorf("budget %s is not the content of %s (%v)", name, file, err)
		}
	}
	if _, _, err := Read("times"); err == nil {
		t.Error("an unknown budget was read")
	}
}
