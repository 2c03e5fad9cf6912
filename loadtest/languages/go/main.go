// Command worker takes locks through Holdfast's client, or through etcd's if it is built with the
// tag etcd and etcd.mod. ../worker-load.ts describes the arguments and the output.
package main

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

const reportEvery = 20 * time.Millisecond

// acquireFunc takes a lock and returns the function that releases it. A failure ends the process.
type acquireFunc func(name string) (release func())

type worker struct {
	acquire acquireFunc
	stopped chan struct{}
	mutex   sync.Mutex // guards output
	output  *bufio.Writer
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func number(text string) int {
	value, err := strconv.Atoi(text)
	check(err)
	return value
}

func (w *worker) timed(kind string, operation func()) {
	began := time.Now()
	operation()
	elapsed := time.Since(began)
	w.mutex.Lock()
	defer w.mutex.Unlock()
	fmt.Fprintln(w.output, kind, elapsed.Nanoseconds())
}

func (w *worker) report() {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	check(w.output.Flush())
}

func (w *worker) isStopped() bool {
	select {
	case <-w.stopped:
		return true
	default:
		return false
	}
}

func (w *worker) call(names []string, isHolding bool) {
	releases := make([]func(), len(names))
	for !w.isStopped() {
		for at, name := range names {
			w.timed("acquire", func() { releases[at] = w.acquire(name) })
		}
		if isHolding {
			<-w.stopped
		}
		for _, release := range releases {
			w.timed("release", release)
		}
	}
}

func main() {
	mode, endpoints := os.Args[1], strings.Split(os.Args[2], ",")
	if mode == "network" {
		runNetwork(endpoints, os.Args[3], os.Args[4])
		return
	}
	callers, nameCount, ttlS := number(os.Args[3]), number(os.Args[4]), number(os.Args[5])
	acquire, disconnect := connect(endpoints, time.Duration(ttlS)*time.Second)
	w := &worker{acquire: acquire, stopped: make(chan struct{}), output: bufio.NewWriter(os.Stdout)}
	var running sync.WaitGroup
	for caller := 0; caller < callers; caller++ {
		var names []string
		for index := caller; index < nameCount; index += callers {
			names = append(names, fmt.Sprintf("load/%d", index))
		}
		running.Add(1)
		go func() {
			defer running.Done()
			w.call(names, mode == "hold")
		}()
	}
	go func() {
		for range time.Tick(reportEvery) {
			w.report()
		}
	}()
	_, err := io.Copy(io.Discard, os.Stdin)
	check(err)
	close(w.stopped)
	running.Wait()
	w.report()
	check(disconnect())
}
