// Runs the example, which the test writes to example.go, with the protocol of example-holder.ts.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"holdfast"
)

func main() {
	ctx := context.Background()
	client, err := holdfast.Connect(ctx, holdfast.Config{Endpoints: []string{os.Args[1]}})
	if err != nil {
		log.Fatal(err)
	}
	db, err := gorm.Open(postgres.Open(os.Args[2]))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("holder ready")
	for {
		var id int
		if _, err := fmt.Scan(&id); err != nil {
			return
		}
		switch err := debit(ctx, client, db, id); {
		case err == nil:
			fmt.Println("result", id, "ok")
		case errors.Is(err, holdfast.ErrStaleToken):
			fmt.Println("result", id, "stale")
		default:
			fmt.Println("result", id, "failed:", err)
		}
	}
}
