package config

// AllVerbs is lockrun's table, which these tests cannot import. verbs_test.go sets it.
var AllVerbs Verbs
