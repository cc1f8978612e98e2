package supervise

// This undefined name deliberately breaks the build on Windows, which lacks the process groups and
// signal semantics that lockrun's guarantees depend on.
var _ = lockrun_does_not_support_windows_see_README
