package lists

import "slices"

// Among returns the elements that a second list has too.
func Among[T comparable](all, others []T) []T {
	isOther := setOf(others)
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !isOther[v] })
}

// Except returns the elements that a second list lacks.
func Except[T comparable](all, others []T) []T {
	isOther := setOf(others)
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return isOther[v] })
}

func setOf[T comparable](list []T) map[T]bool {
	set := make(map[T]bool, len(list))
	for _, v := range list {
		set[v] = true
	}
	return set
}
