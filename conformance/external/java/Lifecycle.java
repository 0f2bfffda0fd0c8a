import com.azure.cosmos.*;
import com.azure.cosmos.models.*;
import java.util.*;
import java.util.stream.Collectors;
import reactor.core.Exceptions;
import reactor.core.publisher.Flux;

/** See harness/client-lifecycle.mjs. */
final class Lifecycle {
    private static final Class<Scenarios.Item> ITEM = Scenarios.Item.class;
    private static String continuation;

    public static void main(String[] args) {
        Scenarios.isGateway = args[0].equals("gateway");
        var containers = new HashMap<String, CosmosAsyncContainer>();
        System.out.println("create batch bulk read many query sorted feed");
        for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
            var words = lines.nextLine().split(" ");
            var container = containers.computeIfAbsent(words[0],
                kind -> Scenarios.connect(Scenarios.FIRST, Scenarios.SECOND).getDatabase("lifecycle").getContainer("c"));
            var items = Arrays.stream(words).skip(1).map(Integer::valueOf)
                .map(n -> new Scenarios.Item("" + n, "p" + n / 2, n)).toList();
            try {
                var numbers = perform(words[0], container, items).map(item -> "" + item.n());
                System.out.println("ok " + numbers.collect(Collectors.joining(" ")).block());
            } catch (RuntimeException | AssertionError failure) {
                System.out.println("error " + failure.toString().replaceAll("\\s+", " "));
            }
        }
        System.exit(0);
    }

    private static Flux<Scenarios.Item> perform(String kind, CosmosAsyncContainer container, List<Scenarios.Item> items) {
        var each = Flux.fromIterable(items);
        return switch (kind) {
            case "create" -> each.concatMap(item -> container.createItem(item).thenReturn(item));
            case "batch" -> {
                var batch = CosmosBatch.createCosmosBatch(items.get(0).key());
                items.forEach(batch::createItemOperation);
                Suite.check(container.executeCosmosBatch(batch).block().getStatusCode(), 200);
                yield each;
            }
            case "bulk" -> container
                .executeBulkOperations(each.map(item -> CosmosBulkOperations.getCreateItemOperation(item, item.key())))
                .map(result -> {
                    Suite.check(result.getException(), null);
                    Suite.check(result.getResponse().getStatusCode(), 201);
                    return result.getOperation().getItem();
                });
            case "read" -> each.concatMap(item -> container.readItem(item.id(), item.key(), ITEM))
                .map(CosmosItemResponse::getItem);
            case "many" -> container
                .readMany(items.stream().map(item -> new CosmosItemIdentity(item.key(), item.id())).toList(), ITEM)
                .flatMapIterable(FeedResponse::getResults);
            case "query" -> container.queryItems("SELECT * FROM c", ITEM);
            case "sorted" -> container.queryItems("SELECT * FROM c ORDER BY c.n", ITEM)
                // After a recreation, OrderByUtils wraps the errors of several ranges, and StaleResourceRetryPolicy
                // does not unwrap them. An unsorted query refreshes the cache.
                .onErrorResume(Exceptions::isMultiple, failure -> perform("query", container, items)
                    .thenMany(container.queryItems("SELECT * FROM c ORDER BY c.n", ITEM)));
            case "feed" -> container.queryChangeFeed(continuation == null
                    ? CosmosChangeFeedRequestOptions.createForProcessingFromBeginning(FeedRange.forFullRange())
                    : CosmosChangeFeedRequestOptions.createForProcessingFromContinuation(continuation), ITEM)
                .byPage()
                .doOnNext(page -> continuation = page.getContinuationToken())
                .doOnError(failure -> continuation = null)
                .flatMapIterable(FeedResponse::getResults);
            default -> throw new IllegalArgumentException(kind);
        };
    }
}
