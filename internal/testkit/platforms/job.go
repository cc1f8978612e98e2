package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"
)

// jobNames are the programs that the examples run. Under one of these names, this program plays that job: it connects to the
// witness, stays connected as long as it lives, and does what it is told.
var jobNames = []string{"order-reconcile", "order-relay", "report"}

const witnessAddress = nodeAddress + ":7000"

// greeting is the first thing that a job says.
type greeting struct {
	Place string // its namespace in a cluster, or else its host
	Host  string // in a cluster, its pod
	Args  []string
	UID   int

	Key, RunID, Attempt string
}

// What the witness may tell a job. A number is an exit code.
const (
	orderAnswer = "answer"
	orderHang   = "hang"    // stop feeding systemd's watchdog
	orderLead   = "mainpid" // tell systemd that this is the unit's main process, as HAProxy does
)

// What a job tells the witness later.
const (
	saidAlive    = "alive"
	saidShutDown = "shut down" // it got TERM, and had the time to clean up
)

// cleanUpTime is long enough for a successor that starts too early to be seen.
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

	orders := make(chan string)
	go func() {
		for lines := bufio.NewScanner(conn); lines.Scan(); {
			orders <- lines.Text()
		}
	}()

	notifySystemd("READY=1")
	feeding := watchdogTicks()

	var cleanedUp <-chan time.Time
	for {
		select {
		case <-feeding:
			notifySystemd("WATCHDOG=1")
		case <-terminated:
			terminated, cleanedUp = nil, time.After(cleanUpTime)
		case <-cleanedUp:
			fmt.Fprintln(conn, saidShutDown)
			return 128 + int(syscall.SIGTERM)
		case order := <-orders:
			switch order {
			case orderAnswer:
				fmt.Fprintln(conn, saidAlive)
			case orderHang:
				feeding = nil
			case orderLead:
				notifySystemd(fmt.Sprint("MAINPID=", os.Getpid()))
			default:
				code, _ := strconv.Atoi(order) // the witness sends nothing else
				return code
			}
		}
	}
}

func ownGreeting() greeting {
	host, _ := os.Hostname() // without it, the witness finds no trial, and the case fails

	place := host
	if namespace, err := os.ReadFile("/var/run/secrets/kubernetes.io/serviceaccount/namespace"); err == nil {
		place = string(namespace)
	}

	return greeting{
		Place: place, Host: host, Args: os.Args[1:], UID: os.Getuid(),
		Key: os.Getenv("LOCKRUN_KEY"), RunID: os.Getenv("LOCKRUN_RUN_ID"), Attempt: os.Getenv("LOCKRUN_ATTEMPT"),
	}
}

// watchdogTicks decides as sd_watchdog_enabled(3) does. It returns nil if the watchdog is not meant for this process.
func watchdogTicks() <-chan time.Time {
	watched := os.Getenv("WATCHDOG_PID")
	forAnother := watched != "" && watched != strconv.Itoa(os.Getpid())
	if os.Getenv("WATCHDOG_USEC") == "" || forAnother {
		return nil
	}

	return time.Tick(2 * time.Second)
}

// notifySystemd does nothing outside a unit of Type=notify, like sd_notify(3).
func notifySystemd(message string) {
	if conn, err := net.Dial("unixgram", os.Getenv("NOTIFY_SOCKET")); err == nil {
		fmt.Fprint(conn, message)
		conn.Close()
	}
}
