// `scenarios SCENARIO`; see harness/client-suite.mjs.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"
	"github.com/Azure/azure-sdk-for-go/sdk/data/azcosmos"
)

const callers = 32

var (
	ctx       = context.Background()
	container *azcosmos.ContainerClient
	path      string
	keyOf     = azcosmos.NewPartitionKeyString
	// The client leaves session tokens to the application. This has the latest of each range.
	session = map[string]string{}
	// The first merge joins ranges that never were one.
	rangeChanges = []string{"merge", "split", "split", "merge"}
)

type item struct {
	ID string `json:"id"`
	PK string `json:"pk"`
	N  int    `json:"n"`
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func check(actual, expected any) {
	if !reflect.DeepEqual(actual, expected) {
		panic(fmt.Sprintf("%v instead of %v", actual, expected))
	}
}

func ask(request string) {
	fmt.Println("!", request)
	must(os.Stdin.Read(make([]byte, 1)))
}

func parse(text []byte) (parsed item) {
	check(json.Unmarshal(text, &parsed), nil)
	return parsed
}

func span(from, to int) (numbers []int) {
	for n := from; n < to; n++ {
		numbers = append(numbers, n)
	}
	return numbers
}

func write(numbers []int) {
	for _, n := range numbers {
		key := fmt.Sprint("p", n)
		written := must(container.UpsertItem(ctx, keyOf(key), must(json.Marshal(item{fmt.Sprint(n), key, n})), nil))
		rangeID, _, _ := strings.Cut(*written.SessionToken, ":")
		session[rangeID] = *written.SessionToken
	}
}

func numbersOf(items [][]byte) (numbers []int) {
	for _, text := range items {
		numbers = append(numbers, parse(text).N)
	}
	return numbers
}

// The sorted numbers of all further pages, with those that were read before.
func drain(pager *runtime.Pager[azcosmos.QueryItemsResponse], numbers ...int) []int {
	for pager.More() {
		numbers = append(numbers, numbersOf(must(pager.NextPage(ctx)).Items)...)
	}
	slices.Sort(numbers)
	return numbers
}

func queryAll(continuation *string) *runtime.Pager[azcosmos.QueryItemsResponse] {
	token := strings.Join(slices.Collect(maps.Values(session)), ",")
	options := azcosmos.QueryOptions{PageSizeHint: 5, ContinuationToken: continuation, SessionToken: &token}
	return container.NewQueryItemsPager("SELECT * FROM c", azcosmos.NewPartitionKey(), &options)
}

func concurrency() {
	must(container.CreateItem(ctx, keyOf("total"), must(json.Marshal(item{"total", "total", 0})), nil))
	var group sync.WaitGroup
	for caller := range callers {
		group.Go(func() {
			key := fmt.Sprint("p", caller)
			for n := range 10 {
				own := item{fmt.Sprint(n), key, n}
				created := must(container.CreateItem(ctx, keyOf(key), must(json.Marshal(own)), nil))
				check(parse(must(container.ReadItem(ctx, keyOf(key), own.ID, nil)).Value), own)
				unchanged := &azcosmos.ItemOptions{IfMatchEtag: &created.ETag}
				must(container.ReplaceItem(ctx, keyOf(key), own.ID, must(json.Marshal(own)), unchanged))
				_, err := container.DeleteItem(ctx, keyOf(key), own.ID, unchanged)
				var refusal *azcore.ResponseError
				check(errors.As(err, &refusal) && refusal.StatusCode == 412, true)
				var increment azcosmos.PatchOperations
				increment.AppendIncrement("/n", 1)
				must(container.PatchItem(ctx, keyOf("total"), "total", increment, nil))
			}
			check(drain(container.NewQueryItemsPager("SELECT * FROM c", keyOf(key), nil)), span(0, 10))
		})
	}
	group.Wait()
	check(parse(must(container.ReadItem(ctx, keyOf("total"), "total", nil)).Value).N, 10*callers)
}

// The client runs no query plans, so it sorts and ranks within one partition key only.
func search() {
	for n := range 3 {
		text := fmt.Sprintf(`{"id":"%d","pk":"p","n":%d,"v":[%d,1]}`, n, n, n)
		must(container.CreateItem(ctx, keyOf("p"), []byte(text), nil))
	}
	options := &azcosmos.QueryOptions{QueryParameters: []azcosmos.QueryParameter{{Name: "@f", Value: "v"}}}
	pager := container.NewQueryItemsPager("SELECT TOP 2 * FROM c ORDER BY VectorDistance(c[@f], [1,0])", keyOf("p"), options)
	check(numbersOf(must(pager.NextPage(ctx)).Items), []int{2, 1})
}

func paging() {
	write(span(0, 30))
	for _, change := range rangeChanges {
		pager := queryAll(nil)
		first := must(pager.NextPage(ctx))
		ask(change + " " + path)
		check(drain(pager, numbersOf(first.Items)...), span(0, 30))
		check(drain(queryAll(first.ContinuationToken), numbersOf(first.Items)...), span(0, 30))
	}
}

func newReaders() (readers []*azcosmos.ChangeFeedOptions) {
	for _, feedRange := range must(container.ReadFeedRanges(ctx, nil)) {
		readers = append(readers, &azcosmos.ChangeFeedOptions{FeedRange: &feedRange, MaxItemCount: 3})
	}
	return readers
}

func readChanges(readers []*azcosmos.ChangeFeedOptions) (numbers []int) {
	for _, reader := range readers {
		for count := 1; count > 0; {
			page := must(container.ReadChangeFeed(ctx, reader))
			numbers, count = append(numbers, numbersOf(page.Items)...), page.Count
			reader.Continuation = &page.ContinuationToken
		}
	}
	slices.Sort(numbers)
	return numbers
}

func changes() {
	readers := newReaders()
	write(span(0, 10))
	check(readChanges(readers), span(0, 10))
	for place, change := range rangeChanges {
		first := 10 + 20*place
		write(span(first, first+10))
		ask(change + " " + path)
		write(span(first+10, first+20))
		check(readChanges(readers), span(first, first+20))
	}
}

// After each step, writes succeed, and reads find all earlier ones.
func survive(steps ...[]string) {
	for place, requests := range append([][]string{nil}, steps...) {
		for _, request := range requests {
			ask(request)
		}
		write(span(5*place, 5*place+5))
		check(parse(must(container.ReadItem(ctx, keyOf("p0"), "0", nil)).Value), item{"0", "p0", 0})
		check(drain(queryAll(nil)), span(0, 5*place+5))
	}
}

func outage() {
	survive([]string{"quiesce", "kill West US"}, []string{"start West US", "quiesce"})
}

func failover() {
	survive(
		[]string{"failover North Europe"},
		[]string{"quiesce", "kill North Europe", "offline North Europe"},
		[]string{"start North Europe", "online North Europe", "quiesce"},
	)
}

// The container has two ranges, and throughput that one can serve. Its policy goes out with `automatic: false`.
func main() {
	key := must(azcosmos.NewKeyCredential(os.Getenv("COSMOS_KEY")))
	var options azcosmos.ClientOptions
	// After a 503 the client tries another region only if it prefers some.
	if os.Args[1] == "outage" || os.Args[1] == "failover" {
		options.PreferredRegions = []string{"West US", "North Europe"}
	}
	connect := func() *azcosmos.Client {
		return must(azcosmos.NewClientWithKey(os.Getenv("COSMOS_ENDPOINT"), key, &options))
	}
	if os.Args[1] == "lifecycle" {
		lifecycle(connect)
		return
	}
	client := connect()
	id := fmt.Sprint(time.Now().UnixNano())
	must(client.CreateDatabase(ctx, azcosmos.DatabaseProperties{ID: id}, nil))
	throughput := azcosmos.NewManualThroughputProperties(12000)
	must(must(client.NewDatabase(id)).CreateContainer(ctx, azcosmos.ContainerProperties{
		ID:                     "c",
		PartitionKeyDefinition: azcosmos.PartitionKeyDefinition{Paths: []string{"/pk"}},
		IndexingPolicy:         &azcosmos.IndexingPolicy{IndexingMode: azcosmos.IndexingModeConsistent},
	}, &azcosmos.CreateContainerOptions{ThroughputProperties: &throughput}))
	container, path = must(client.NewContainer(id, "c")), id+"/c"
	must(container.ReplaceThroughput(ctx, azcosmos.NewManualThroughputProperties(400), nil))
	map[string]func(){
		"concurrency": concurrency, "search": search, "paging": paging,
		"changes": changes, "outage": outage, "failover": failover,
	}[os.Args[1]]()
}
