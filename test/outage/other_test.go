package outage

import "runtime"

// On other systems the tests are not even compiled, so this says that they are skipped.
func init() {
	if runtime.GOOS != "linux" {
		println("outages over the kernel's TCP are NOT tested: they need Linux")
	}
}
