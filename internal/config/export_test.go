package config

// AllVerbs is lockrun's table, which these tests cannot import. commands_test.go sets it.
var AllVerbs Verbs
