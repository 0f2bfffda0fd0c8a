// See run.mjs.
package main

import (
	"fmt"
	"io"
	"log"
	"os"
	"sync/atomic"
	"time"

	gocql "github.com/apache/cassandra-gocql-driver/v2"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	cluster := gocql.NewCluster("127.0.0.1:" + os.Getenv("CASSANDRA_PORT"))
	cluster.Authenticator = gocql.PasswordAuthenticator{Username: os.Getenv("CASSANDRA_USER"), Password: os.Getenv("COSMOS_KEY")}
	cluster.Keyspace = "ks"
	session, err := cluster.CreateSession()
	check(err)
	var isOver atomic.Bool
	go func() {
		_, err := io.Copy(io.Discard, os.Stdin)
		check(err)
		isOver.Store(true)
	}()
	var count, stored int64
	for ; !isOver.Load(); time.Sleep(5 * time.Millisecond) {
		check(session.Query("UPDATE counts SET n = n + 1 WHERE driver = ?", "go").Exec())
		if count++; count == 1 {
			fmt.Println("writing")
		}
	}
	check(session.Query("SELECT n FROM counts WHERE driver = 'go'").Scan(&stored))
	fmt.Println(count, "writes,", stored, "stored")
	if stored != count {
		os.Exit(1)
	}
}
