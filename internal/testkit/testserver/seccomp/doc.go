// Package seccomp lets a test start a process in which some system calls fail, as they do on AWS
// Lambda or in an emulator.
package seccomp
