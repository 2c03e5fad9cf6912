// The job on etcd with the build tag etcd, and otherwise its port. jobs.ts describes the arguments
// and the lines.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
)

var input = bufio.NewScanner(os.Stdin)

func main() {
	seconds, err := strconv.Atoi(os.Args[4])
	check(err)
	run(context.Background(), os.Args[1], os.Args[2], os.Args[3], seconds)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func sayTry(err error, isBusy bool) {
	if isBusy {
		fmt.Println("busy")
		return
	}
	check(err)
	fmt.Println("free")
}

// work runs under the lock. A job that is to forget its release never gets a line.
func work(isLost func() bool, release func() error) {
	fmt.Println("holding")
	for input.Scan() && input.Text() == "step" {
		if isLost() {
			fmt.Println("stopped")
			break
		}
		fmt.Println("wrote")
	}
	if release() == nil {
		fmt.Println("released")
	} else {
		fmt.Println("failed")
	}
}
