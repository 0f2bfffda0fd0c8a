// Runs lightweight transactions and SERIAL reads through gocql, and has Porcupine check their history.
//
// The argument lists the ports as JSON, the global one first. For each line of input, the program prints a line
// once the global port has applied further transactions. The end of the input ends the load.
// With the argument "judge", it only prints the verdict on the history in its input.
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"math"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"
	gocql "github.com/apache/cassandra-gocql-driver/v2"
)

const (
	appliedPerStep = 10
	// All clients contend for one key, which changes so often that Porcupine's search stays short.
	appliedPerKey = 25
	// A client beside the deciding region changes the key before a distant client learns its value. The global
	// port stays in a distant region after a failover, so its clients win only while the near client rests.
	appliedPerRest = 10
	rest           = 300 * time.Millisecond
)

type port struct{ ContactPoint, Username, Password string }

var (
	began                           = time.Now()
	values, applied, appliedAtFirst atomic.Int64
	unknown                         atomic.Int64
	isOver                          atomic.Bool
)

func connect(at port) (*gocql.Session, error) {
	cluster := gocql.NewCluster(at.ContactPoint)
	cluster.Authenticator = gocql.PasswordAuthenticator{Username: at.Username, Password: at.Password}
	cluster.Timeout, cluster.ConnectTimeout = 8*time.Second, 8*time.Second
	cluster.NumConns, cluster.ProtoVersion = 1, 4
	// The default, QUORUM, would make each commit wait for other regions, also behind a cut.
	cluster.Consistency = gocql.LocalQuorum
	return cluster.CreateSession()
}

func send(session *gocql.Session, in input) (out output, err error) {
	if in.isRead {
		query := session.Query("SELECT v FROM ks.registers WHERE k = ?", in.key)
		if err = query.Consistency(gocql.Serial).Scan(&out.found); errors.Is(err, gocql.ErrNotFound) {
			err = nil
		}
		return out, err
	}
	query := session.Query("UPDATE ks.registers SET v = ? WHERE k = ? IF v = ?", in.next, in.key, in.expected)
	if in.expected == 0 {
		query = session.Query("INSERT INTO ks.registers (k, v) VALUES (?, ?) IF NOT EXISTS", in.key, in.next)
	}
	row := map[string]any{}
	out.isApplied, err = query.MapScanCAS(row)
	out.found, _ = row["v"].(int64)
	return out, err
}

// The history leaves these out, so Porcupine fails if one of them had an effect.
func hadNoEffect(err error) bool {
	var refusal gocql.RequestError
	return errors.As(err, &refusal) &&
		(refusal.Code() == gocql.ErrCodeUnavailable || refusal.Code() == gocql.ErrCodeOverloaded)
}

func runClient(id int, at port, isFirst bool) (history []porcupine.Operation) {
	var session *gocql.Session
	known := map[int]int64{}
	for !isOver.Load() {
		time.Sleep(time.Duration(rand.IntN(20)) * time.Millisecond)
		if session == nil {
			if session, _ = connect(at); session == nil {
				time.Sleep(200 * time.Millisecond)
				continue
			}
		}
		key := int(applied.Load() / appliedPerKey)
		in := input{key: key, isRead: rand.IntN(3) == 0, expected: known[key], next: values.Add(1)}
		call := int64(time.Since(began))
		out, err := send(session, in)
		end := int64(time.Since(began))
		if err != nil {
			// After a fault, the driver's Close can wait for its control connection forever.
			go session.Close()
			session = nil
			time.Sleep(100 * time.Millisecond)
			if in.isRead || hadNoEffect(err) {
				continue
			}
			unknown.Add(1)
			out, end = output{isUnknown: true}, math.MaxInt64
		} else if known[key] = out.found; out.isApplied {
			known[key] = in.next
			applied.Add(1)
			if isFirst {
				appliedAtFirst.Add(1)
			}
		}
		history = append(history, porcupine.Operation{ClientId: id, Input: in, Call: call, Output: out, Return: end})
		if out.isApplied && rand.IntN(appliedPerRest) == 0 {
			time.Sleep(rest)
		}
	}
	return history
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	if os.Args[1] == "judge" {
		fmt.Println(judge(os.Stdin))
		return
	}
	var ports []port
	must(json.Unmarshal([]byte(os.Args[1]), &ports))
	session, err := connect(ports[0])
	must(err)
	must(session.Query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy'}").Exec())
	// With this throughput the table has two ranges, and so can span shards.
	must(session.Query("CREATE TABLE ks.registers (k int PRIMARY KEY, v bigint) WITH cosmosdb_provisioned_throughput = 20000").Exec())
	session.Close()

	clients := append([]port{ports[0]}, ports...)
	histories := make([][]porcupine.Operation, len(clients))
	var running sync.WaitGroup
	for id, at := range clients {
		running.Go(func() { histories[id] = runClient(id, at, at == ports[0]) })
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); fmt.Println("applied") {
		for goal := appliedAtFirst.Load() + appliedPerStep; appliedAtFirst.Load() < goal; {
			time.Sleep(10 * time.Millisecond)
		}
	}
	isOver.Store(true)
	running.Wait()
	var history []porcupine.Operation
	for _, one := range histories {
		history = append(history, one...)
	}
	fmt.Printf("%d operations, %d applied, %d of unknown outcome\n", len(history), applied.Load(), unknown.Load())
	if len(os.Args) < 3 || os.Args[2] != "unchecked" {
		must(check(history))
	}
}
