//go:build unix

package guard

import (
	"slices"
	"syscall"
)

// CrashOrders are cleanup instructions for the guard (watchdog) process, such as which lease to
// release. The guard follows them after lockrun has died and the job is confirmed dead. They may
// contain passwords, so they are sent over a socket instead of on the command line.
//
// The guard runs inside this package's init function. To follow the orders, it switches to
// lockrun's working directory and environment, and lets init return so that main can do the
// cleanup. No exec is involved, so this works even if the lockrun binary has been replaced or
// deleted.
type CrashOrders struct {
	Text string // opaque to this package; main reads it with [Orders]
	Dir  string
	Env  []string
}

// maxCrashOrders is the size limit for encoded CrashOrders. It is well below the socket buffer
// size, so that sending never blocks.
const maxCrashOrders = 128 << 10

// Fits reports whether the encoding of o is small enough to be sent to the guard process without
// blocking.
func (o CrashOrders) Fits() bool { return len(o.encode()) <= maxCrashOrders }

// SetCrashOrders sends the guard (watchdog) process its instructions for releasing the lease if
// lockrun dies. They replace any earlier instructions. Call SetCrashOrders before Assign.
//
// If the caller later starts a job with a new guard, it must kill the old guard first. The old
// guard does not track the new job, so it could release the lease while that job is still running.
func (s Socket) SetCrashOrders(o CrashOrders) error {
	return s.sendOrders(crashOrders, o.encode(), nil)
}

func (o CrashOrders) encode() []byte {
	return appendList(appendList(nil, []string{o.Text, o.Dir}), o.Env)
}

func decodeCrashOrders(d *decoder) (*CrashOrders, error) {
	texts, env := d.list(), d.list()
	if d.err != nil || len(texts) < 2 {
		return nil, syscall.EPROTO
	}
	return &CrashOrders{Text: texts[0], Dir: texts[1], Env: env}, nil
}

var lastOrders string

// Orders returns CrashOrders.Text if this process is a guard that is cleaning up after lockrun
// died, and "" otherwise.
func Orders() string { return lastOrders }

// apply switches this process to lockrun's working directory and environment, so that it opens the
// same stores as lockrun did.
func (o CrashOrders) apply() {
	lastOrders = o.Text
	syscall.Chdir(o.Dir) // ignore the error, which only affects relative paths

	syscall.Clearenv()
	for _, variable := range slices.Backward(o.Env) { // in reverse, so that the first of any duplicate names wins
		syscall.Setenv(splitVariable(variable))
	}
}

func splitVariable(variable string) (name, value string) {
	i := slices.Index([]byte(variable), '=')
	if i < 0 {
		return variable, ""
	}
	return variable[:i], variable[i+1:]
}
