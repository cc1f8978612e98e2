package config

// AllCommands is lockrun's table of subcommands. commands_test.go sets it, because tests inside
// this package cannot import package commands.
var AllCommands Commands
