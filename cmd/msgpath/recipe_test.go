package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

const copiesRecipeHeading = "### Copies of an unedited program"

// deepCopier is a shell script that builds a C program and runs the manual's shell function "copies" on it. The program
// copies each message twice: in a thread whose stack has no source lines, and 30 library calls below its function
// store.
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

const otherLanguagesHeading = "## Other languages"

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
	newPageRunner(t).follow(section(t, "docs/gating.md", otherLanguagesHeading))
}

func TestCopiesRecipe(t *testing.T) {
	needTools(t, "cc", "valgrind", "jq")
	r := newPageRunner(t)
	recipe := section(t, "docs/gating.md", copiesRecipeHeading)
	r.follow(section(t, "docs/gating.md", otherLanguagesHeading) + recipe)

	// A copy without a known call site is still counted, under the site "other".
	copiesFunction, _, _ := strings.Cut(codeBlock.FindStringSubmatch(recipe)[4], "\ncc ")
	want := `"scenario","path","node","site","copies","copied_bytes","msgs"
"run","","program","other",10,40960,10
"run","","program","store",10,40960,10
no table of a failed program
`
	if got := r.runScript("0", copiesFunction+deepCopier); got != want {
		t.Errorf("the recipe prints\n%swant\n%s", got, want)
	}
}
