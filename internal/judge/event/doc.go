// Package event lists the operations that msgpath counts, such as decodes and allocations, and their properties.
//
// Records and files name an event by a string. Code converts that name with [Of], and then asks
// the [Kind] for a property or compares it with a constant.
package event
