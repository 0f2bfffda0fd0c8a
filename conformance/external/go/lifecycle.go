// See harness/client-lifecycle.mjs.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/data/azcosmos"
)

var feedReaders []*azcosmos.ChangeFeedOptions

func lifecycle(connect func() *azcosmos.Client) {
	containers := map[string]*azcosmos.ContainerClient{}
	fmt.Println("create batch read many query feed")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		if containers[words[0]] == nil {
			containers[words[0]] = must(connect().NewContainer("lifecycle", "c"))
		}
		container = containers[words[0]]
		answer(words[0], words[1:])
	}
}

func answer(kind string, ids []string) {
	defer func() {
		if failure := recover(); failure != nil {
			fmt.Printf("error %q\n", strings.ReplaceAll(fmt.Sprint(failure), "--", ""))
		}
	}()
	var items []item
	for _, id := range ids {
		n := must(strconv.Atoi(id))
		items = append(items, item{id, fmt.Sprint("p", n/2), n})
	}
	fmt.Println("ok", strings.Trim(fmt.Sprint(perform(kind, items)), "[]"))
}

func perform(kind string, items []item) (numbers []int) {
	switch kind {
	case "create":
		for _, one := range items {
			must(container.CreateItem(ctx, keyOf(one.PK), must(json.Marshal(one)), nil))
			numbers = append(numbers, one.N)
		}
	case "batch":
		batch := container.NewTransactionalBatch(keyOf(items[0].PK))
		for _, one := range items {
			batch.CreateItem(must(json.Marshal(one)), nil)
			numbers = append(numbers, one.N)
		}
		check(must(container.ExecuteTransactionalBatch(ctx, batch, nil)).Success, true)
	case "read":
		for _, one := range items {
			numbers = append(numbers, parse(must(container.ReadItem(ctx, keyOf(one.PK), one.ID, nil)).Value).N)
		}
	case "many":
		var wanted []azcosmos.ItemIdentity
		for _, one := range items {
			wanted = append(wanted, azcosmos.ItemIdentity{ID: one.ID, PartitionKey: keyOf(one.PK)})
		}
		// ReadManyItems routes by cached ranges, and sends neither a rid nor a session token by which a server
		// could tell that they are a deleted container's (executeReadManyWithQueries). Read renews that cache.
		must(container.Read(ctx, nil))
		return numbersOf(must(container.ReadManyItems(ctx, wanted, nil)).Items)
	case "query":
		return drain(container.NewQueryItemsPager("SELECT * FROM c", azcosmos.NewPartitionKey(), nil))
	case "feed":
		readers := feedReaders
		feedReaders = nil
		if readers == nil {
			readers = newReaders()
		}
		numbers = readChanges(readers)
		feedReaders = readers
	}
	return numbers
}
