package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"
)

// jobNames are the programs that the examples run. When invoked under one of these names, this
// program acts as the job: it connects to the witness, stays connected until it exits, and executes
// the witness's commands.
var jobNames = []string{"order-reconcile", "order-relay", "report"}

const witnessAddress = nodeAddress + ":7000"

// greeting is the first message that a job sends to the witness.
type greeting struct {
	Place string // the Kubernetes namespace, $PLACE or the host name
	Host  string // in Kubernetes, the pod's name
	Args  []string
	UID   int

	Key, RunID, Attempt string
}

// Commands that the witness sends to a job. A number makes the job exit with that code.
const (
	cmdPing    = "answer"
	cmdHang    = "hang"    // stop notifying systemd's watchdog
	cmdMainPID = "mainpid" // send MAINPID= to become the unit's main process, as HAProxy does
	cmdOblige  = "oblige"  // exit 0 after SIGTERM, although the work is unfinished
)

// Messages that a job sends after its greeting.
const (
	msgAlive    = "alive"
	msgShutDown = "shut down" // the job received SIGTERM and finished its cleanup
)

// cleanUpTime is how long a job runs after SIGTERM. It is long enough for the witness to detect a
// successor that starts too early.
const cleanUpTime = 2 * time.Second

func jobMain() int {
	terminated := make(chan os.Signal, 1)
	signal.Notify(terminated, syscall.SIGTERM)

	conn, err := net.Dial("tcp", witnessAddress)
	if err == nil {
		err = json.NewEncoder(conn).Encode(ownGreeting())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}

	commands := make(chan string)
	go func() {
		for lines := bufio.NewScanner(conn); lines.Scan(); {
			commands <- lines.Text()
		}
	}()

	notifySystemd("READY=1")
	feeding := watchdogTicks()

	var cleanedUp <-chan time.Time
	afterShutdown := 128 + int(syscall.SIGTERM)
	for {
		select {
		case <-feeding:
			notifySystemd("WATCHDOG=1")
		case <-terminated:
			terminated, cleanedUp = nil, time.After(cleanUpTime)
		case <-cleanedUp:
			fmt.Fprintln(conn, msgShutDown)
			return afterShutdown
		case command := <-commands:
			switch command {
			case cmdPing:
				fmt.Fprintln(conn, msgAlive)
			case cmdOblige:
				afterShutdown = 0
			case cmdHang:
				feeding = nil
			case cmdMainPID:
				notifySystemd(fmt.Sprint("MAINPID=", os.Getpid()))
			default:
				code, _ := strconv.Atoi(command) // all other commands are numbers
				return code
			}
		}
	}
}

func ownGreeting() greeting {
	host, _ := os.Hostname() // on error, the witness finds no trial and the test fails

	place := cmp.Or(os.Getenv("PLACE"), host)
	if namespace, err := os.ReadFile("/var/run/secrets/kubernetes.io/serviceaccount/namespace"); err == nil {
		place = string(namespace)
	}

	return greeting{
		Place: place, Host: host, Args: os.Args[1:], UID: os.Getuid(),
		Key: os.Getenv("LOCKRUN_KEY"), RunID: os.Getenv("LOCKRUN_RUN_ID"), Attempt: os.Getenv("LOCKRUN_ATTEMPT"),
	}
}

// watchdogTicks returns a ticker for watchdog notifications, or nil if the watchdog is not enabled
// for this process. It follows the rules of sd_watchdog_enabled(3).
func watchdogTicks() <-chan time.Time {
	watched := os.Getenv("WATCHDOG_PID")
	forAnother := watched != "" && watched != strconv.Itoa(os.Getpid())
	if os.Getenv("WATCHDOG_USEC") == "" || forAnother {
		return nil
	}

	return time.Tick(2 * time.Second)
}

// notifySystemd imitates sd_notify(3), and does nothing unless NOTIFY_SOCKET is set.
func notifySystemd(message string) {
	if conn, err := net.Dial("unixgram", os.Getenv("NOTIFY_SOCKET")); err == nil {
		fmt.Fprint(conn, message)
		conn.Close()
	}
}
