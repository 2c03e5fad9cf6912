package main

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"time"
)

const networkPause = 20 * time.Millisecond

func succeeded(err error) bool {
	if err != nil {
		fmt.Printf("error %q\n", err)
	}
	return err == nil
}

// runNetwork is the worker of the network profile, which ../../network/timeline.ts describes.
func runNetwork(endpoints []string, prefix, ttls string) {
	for _, text := range strings.Split(ttls, ",") {
		ttlS := number(text)
		lost := hold(endpoints, prefix+"/held-"+text, ttlS)
		go func() {
			<-lost
			fmt.Println("lost", ttlS)
		}()
	}
	cycle, wake := openClients(endpoints, prefix)
	fmt.Println("ready")
	go func() {
		for index := 0; ; index++ {
			began := time.Now()
			if succeeded(cycle(fmt.Sprint(prefix, "/", index))) {
				fmt.Println("ok", time.Since(began).Seconds()*1000)
			}
			time.Sleep(networkPause)
		}
	}()
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		wake()
	}
}
