package outage

import "runtime"

// On other systems the tests are not even compiled, so init prints a notice.
func init() {
	if runtime.GOOS != "linux" {
		println("outages over the kernel's TCP are NOT tested: they need Linux")
	}
}
