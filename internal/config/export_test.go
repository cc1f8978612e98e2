package config

// AllCommands is lockrun's table, which these tests cannot import. commands_test.go sets it.
var AllCommands Commands
