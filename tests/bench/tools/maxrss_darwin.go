package main

// kilobytes converts the maxrss of getrusage, which is in bytes on macOS.
func kilobytes(maxrss int64) int64 { return maxrss / 1024 }
