//go:build unix

package guard

import (
	"io"
	"slices"
	"syscall"
)

// Socket is one end of the connection between lockrun and a helper process: either the guard (a
// watchdog) or the gate (which execs the command).
//
// The helper first sends Ready. lockrun then sends a Command to the gate. To the guard it sends
// optional CrashOrders, an Assignment, and any later updates. The connection closes when lockrun
// dies, or when the gate execs the command.
type Socket int

// Kind is the type of a message between lockrun and a helper process. It determines the meaning of
// the message's integer value.
type Kind int64

const (
	Ready      Kind = iota + 1 // the process is set up; the value is its Version
	Failed                     // the gate could not prepare the command; the value is the errno
	ExecFailed                 // execve failed; the value is the errno

	orders       // a Command or Assignment follows; the value is its length in bytes
	Deadline     // the value is the time, as in boottime.Now, at which to kill the job
	Scan         // scan for the job's processes now
	CommandEnded // the command was reaped; stop using its process group ID, which may be reused
	StandDown    // exit without killing anything
	crashOrders  // CrashOrders follow; the value is their length in bytes
	Retire       // the job has finished; stop watching it, but keep the CrashOrders
	Revoke       // discard the CrashOrders
	Spare        // do not kill the job at its deadline, but only if lockrun dies
	Enforce      // undo Spare
)

// Version is the protocol version, and must be incremented when the protocol changes. A helper can
// be newer than its parent if the binary is upgraded while lockrun waits for a lease.
const Version = 5

const (
	numberSize  = 8
	messageSize = 2 * numberSize
	maxFiles    = 253 // Linux's limit on file descriptors per message (SCM_MAX_FD)
)

// Send writes one message, which is small enough to be written atomically.
func (s Socket) Send(kind Kind, value int64) error {
	return s.write(appendNumbers(nil, int64(kind), value), nil)
}

// Receive waits for one message.
func (s Socket) Receive() (Kind, int64, error) {
	d, _, err := s.read(messageSize)
	if err != nil {
		return 0, 0, err
	}
	return Kind(d.number()), d.number(), nil
}

func (s Socket) sendOrders(kind Kind, body []byte, files []int) error {
	header := appendNumbers(nil, int64(kind), int64(len(body)))
	return s.write(slices.Concat(header, body), files)
}

// receiveOrders waits for a variable-length message from lockrun: a Command, an Assignment or
// CrashOrders. It returns the message's kind, its encoded body, and any file descriptors that were
// sent with it.
func (s Socket) receiveOrders() (Kind, *decoder, []int, error) {
	header, files, err := s.read(messageSize)
	if err != nil {
		return 0, nil, nil, err
	}

	kind := Kind(header.number())
	if kind != orders && kind != crashOrders {
		return 0, nil, nil, syscall.EPROTO
	}

	body, _, err := s.read(int(header.number()))
	return kind, body, files, err
}

// write sends data. The descriptors in files are attached to the first bytes as SCM_RIGHTS.
func (s Socket) write(data []byte, files []int) error {
	var rights []byte
	if len(files) > 0 {
		rights = syscall.UnixRights(files...)
	}

	for len(data) > 0 {
		size := len(data)
		if rights != nil {
			size = messageSize // the BSDs may reject descriptors sent with more data than the socket buffer holds
		}

		n, err := syscall.SendmsgN(int(s), data[:size], rights, nil, 0)
		if err == syscall.EINTR {
			continue
		}
		if err != nil {
			return err
		}
		data, rights = data[n:], nil
	}
	return nil
}

// read returns exactly size bytes from the socket, and any file descriptors that were sent with
// them.
func (s Socket) read(size int) (_ *decoder, files []int, err error) {
	data := make([]byte, size)
	control := make([]byte, syscall.CmsgSpace(4*maxFiles))

	for rest := data; len(rest) > 0; {
		n, controlSize, flags, _, err := syscall.Recvmsg(int(s), rest, control, 0)
		switch {
		case err == syscall.EINTR:
			continue
		case err != nil:
			return nil, nil, err
		case n == 0:
			return nil, nil, io.EOF
		case flags&syscall.MSG_CTRUNC != 0:
			return nil, nil, syscall.EMFILE
		}

		files = append(files, filesIn(control[:controlSize])...)
		rest = rest[n:]
	}
	return &decoder{rest: data}, files, nil
}

func filesIn(control []byte) []int {
	messages, _ := syscall.ParseSocketControlMessage(control)
	if len(messages) == 0 {
		return nil
	}

	files, _ := syscall.ParseUnixRights(&messages[0])
	for _, fd := range files {
		syscall.CloseOnExec(fd)
	}
	return files
}

func appendNumbers(data []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		for i := range numberSize {
			data = append(data, byte(n>>(8*i)))
		}
	}
	return data
}

func appendText(data []byte, text string) []byte {
	return append(appendNumbers(data, int64(len(text))), text...)
}

func appendList(data []byte, list []string) []byte {
	data = appendNumbers(data, int64(len(list)))
	for _, text := range list {
		data = appendText(data, text)
	}
	return data
}

// decoder reads values encoded by appendNumbers, appendText and appendList.
type decoder struct {
	rest []byte
	err  error // set if the input is malformed; all later values are then zero
}

// expect fails the decoder unless the remaining input can hold count values of the given size.
func (d *decoder) expect(count, size int64) bool {
	if count < 0 || count > int64(len(d.rest))/size {
		d.rest, d.err = nil, syscall.EPROTO
	}
	return d.err == nil
}

func (d *decoder) next(size int64) []byte {
	if !d.expect(size, 1) {
		return nil
	}

	data := d.rest[:size]
	d.rest = d.rest[size:]
	return data
}

func (d *decoder) number() (n int64) {
	for i, b := range d.next(numberSize) {
		n |= int64(b) << (8 * i)
	}
	return n
}

func (d *decoder) text() string { return string(d.next(d.number())) }

func (d *decoder) list() []string {
	count := d.number()
	if !d.expect(count, numberSize) {
		return nil
	}

	list := make([]string, count)
	for i := range list {
		list[i] = d.text()
	}
	return list
}
