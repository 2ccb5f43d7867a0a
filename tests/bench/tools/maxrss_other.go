//go:build !darwin

package main

// kilobytes returns the maxrss of getrusage, which is already in kilobytes on this system.
func kilobytes(maxrss int64) int64 { return maxrss }
