package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

const copiesRecipe = "### Copies of an unedited program"

// deepCopier copies each message once in a thread whose stack has no function with a source line, and
// once in a function of its own, 30 calls deep in a library.
const deepCopier = `
cat > lib.c <<'END'
#include <pthread.h>
#include <string.h>
static char to[4096], from[4096];
static volatile size_t size = sizeof to;
void descend(int depth) { if (depth) descend(depth - 1); else memcpy(to, from, size); }
static void *work(void *none) { for (int i = 0; i < 10; i++) descend(0); return none; }
void in_thread(void) { pthread_t t; pthread_create(&t, 0, work, 0); pthread_join(t, 0); }
END
cat > deep.c <<'END'
void descend(int), in_thread(void);
void store(void) { descend(30); }
int main(int argc, char **argv) { for (int i = 0; i < 10; i++) store(); in_thread(); return argc - 1; }
END
cc -c lib.c && cc -g deep.c lib.o -pthread -o deep
copies 10 ./deep
copies 10 ./deep fail || echo "no table of a failed program"
`

const otherLanguages = "## Other languages"

// needTools skips a test of the manual's C program if a tool is missing, or fails it in CI.
func needTools(t *testing.T, tools ...string) {
	t.Helper()
	for _, tool := range tools {
		_, err := exec.LookPath(tool)
		if err != nil && os.Getenv("MSGPATH_REQUIRE_VALGRIND") == "1" {
			t.Fatalf("%s is required: %v", tool, err)
		} else if err != nil {
			t.Skipf("THE EXAMPLE IN C WAS NOT CHECKED: %v", err)
		}
	}
}

func TestGatingOtherLanguages(t *testing.T) {
	needTools(t, "cc")
	newReader(t).follow(section(t, "docs/gating.md", otherLanguages))
}

func TestCopiesRecipe(t *testing.T) {
	needTools(t, "cc", "valgrind", "jq")
	r := newReader(t)
	recipe := section(t, "docs/gating.md", copiesRecipe)
	r.follow(section(t, "docs/gating.md", otherLanguages) + recipe)

	// No copy is left out for want of a site.
	function, _, _ := strings.Cut(codeBlock.FindStringSubmatch(recipe)[4], "\ncc ")
	want := `"scenario","path","node","site","copies","copied_bytes","msgs"
"run","","program","other",10,40960,10
"run","","program","store",10,40960,10
no table of a failed program
`
	if got := r.runFor("0", function+deepCopier); got != want {
		t.Errorf("the recipe prints\n%swant\n%s", got, want)
	}
}
