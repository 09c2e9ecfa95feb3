package plural

import "fmt"

// Of returns n followed by the singular or plural noun, such as "1 run" or "2 runs".
func Of(n int, one, several string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprint(n, " ", several)
}
