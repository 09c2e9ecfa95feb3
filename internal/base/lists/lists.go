package lists

import "slices"

// Among returns the elements of all that are also in others.
func Among[T comparable](all, others []T) []T {
	isOther := setOf(others)
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !isOther[v] })
}

// Except returns the elements of all that are not in others.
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
