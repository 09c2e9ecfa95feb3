//go:build race && msgpathcounters

package routes

const raceEnabled = true
