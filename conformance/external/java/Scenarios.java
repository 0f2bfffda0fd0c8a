import com.azure.cosmos.*;
import com.azure.cosmos.models.*;
import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import reactor.core.publisher.Flux;

/** `Scenarios direct|gateway SCENARIO`: the Cosmos client with its default settings. */
public class Scenarios {
    static final String FIRST = "West US", SECOND = "North Europe";
    /** The first merge joins ranges that never were one. */
    static final List<String> RANGE_CHANGES = List.of("merge", "split", "split", "merge");

    record Item(String id, String pk, int n) {
        static Item of(int n) { return new Item("%04d".formatted(n), "p" + n, n); }
        PartitionKey key() { return new PartitionKey(pk); }
    }

    static String endpoint = Suite.ENDPOINT;
    static boolean isGateway;
    static CosmosAsyncDatabase database;
    static CosmosAsyncContainer container;
    static String path;

    public static void main(String[] args) {
        isGateway = args[0].equals("gateway");
        Suite.exitAfter(() -> {
            // Only gateway mode can do without TLS.
            if (isGateway && args[1].equals("trust")) endpoint = endpoint.replace("https:", "http:");
            var client = connect(FIRST, SECOND);
            var name = UUID.randomUUID().toString();
            client.createDatabase(name).block();
            database = client.getDatabase(name);
            path = name + "/c";
            // Two ranges, and throughput that one can serve.
            var properties = new CosmosContainerProperties("c", "/pk")
                .setChangeFeedPolicy(ChangeFeedPolicy.createAllVersionsAndDeletesPolicy(Duration.ofHours(1)));
            database.createContainer(properties, ThroughputProperties.createManualThroughput(12_000)).block();
            container = database.getContainer("c");
            container.replaceThroughput(ThroughputProperties.createManualThroughput(1_000)).block();
            switch (args[1]) {
                case "concurrency" -> concurrency();
                case "trust" -> trust();
                case "search" -> search();
                case "paging" -> paging();
                case "session" -> session();
                case "changes" -> changes();
                case "processors" -> processors();
                case "leases" -> leases();
                case "history" -> Features.history();
                case "policies" -> Features.policies();
                case "indexes" -> Features.indexes();
                case "buckets" -> Features.buckets();
                case "ranges" -> Ranges.failOver();
                case "recreated" -> Ranges.recreate();
                case "faults" -> faults();
                case "outage" -> outage();
                case "failover" -> failover();
                default -> throw new IllegalArgumentException(args[1]);
            }
        });
    }

    static CosmosAsyncClient connect(String... regions) {
        var builder = new CosmosClientBuilder().endpoint(endpoint).key(Suite.KEY).preferredRegions(List.of(regions));
        return (isGateway ? builder.gatewayMode() : builder).buildAsyncClient();
    }

    static CosmosAsyncContainer through(String... regions) {
        return connect(regions).getDatabase(database.getId()).getContainer("c");
    }

    static void write(CosmosAsyncContainer target, int from, int to) {
        Flux.range(from, to - from).flatMap(n -> target.upsertItem(Item.of(n)), 4).blockLast();
    }

    static List<Integer> numbers(int from, int to) { return IntStream.range(from, to).boxed().toList(); }

    static List<Integer> sorted(Collection<Integer> numbers) { return numbers.stream().sorted().toList(); }

    static <T> List<T> rows(String query, Class<T> type) { return container.queryItems(query, type).collectList().block(); }

    static int statusOf(Runnable request) {
        try {
            request.run();
            return 200;
        } catch (CosmosException error) {
            return error.getStatusCode();
        }
    }

    static void inject(String effect, String operation, String limit) {
        var match = "{'container':'%s','region':'%s','operation':'%s'}".formatted(path, FIRST, operation);
        Suite.ask("fault {'kind':'request','match':%s,'effect':'%s',%s}".formatted(match, effect, limit).replace('\'', '"'));
    }

    /** In direct mode the client repeats a read after every injected fault. It never repeats a patch whose reply was lost. */
    static void faults() {
        var item = Item.of(0);
        container.createItem(item).block();
        for (var effect : List.of("throttle", "retry-with", "gone", "unavailable", "timeout", "reset", "lose-reply")) {
            inject(effect, "read", "'count':1");
            int expected = isGateway ? Map.of("gone", 410, "timeout", 408).getOrDefault(effect, 200) : 200;
            Suite.check(statusOf(() -> container.readItem(item.id, item.key(), Item.class).block()), expected);
        }
        var increment = CosmosPatchOperations.create().increment("/n", 1);
        inject("lose-reply", "patch", "'count':1");
        Suite.check(statusOf(() -> container.patchItem(item.id, item.key(), increment, Item.class).block()), isGateway ? 503 : 408);
        Suite.ask("quiesce");
        Suite.check(container.readItem(item.id, item.key(), Item.class).block().getItem().n, 1);
        inject("unavailable", "read", "'probability':1");
        var regions = through(FIRST, SECOND).readItem(item.id, item.key(), Item.class).block().getDiagnostics().getContactedRegionNames();
        Suite.check(regions, Set.of("west us", "north europe"));
        Suite.ask("quiesce");
    }

    static void concurrency() throws Exception {
        var total = new Item("total", "total", 0);
        container.createItem(total).block();
        Suite.concurrently(caller -> {
            var item = Item.of(caller);
            var etag = container.createItem(item).block().getETag();
            var unchanged = new CosmosItemRequestOptions().setIfNoneMatchETag(etag);
            for (int round = 0; round < 20; round++) {
                Suite.check(container.readItem(item.id, item.key(), Item.class).block().getItem(), item);
                Suite.check(container.readItem(item.id, item.key(), unchanged, Item.class).block().getStatusCode(), 304);
            }
            var ifMatch = new CosmosItemRequestOptions().setIfMatchETag(etag);
            container.replaceItem(item, item.id, item.key(), ifMatch).block();
            Suite.check(statusOf(() -> container.deleteItem(item.id, item.key(), ifMatch).block()), 412);
            var batch = CosmosBatch.createCosmosBatch(item.key());
            batch.readItemOperation(item.id);
            batch.createItemOperation(item);
            Suite.check(container.executeCosmosBatch(batch).block().getStatusCode(), 409);
            Suite.check(rows("SELECT * FROM c WHERE c.id = '" + item.id + "'", Item.class), List.of(item));
            container.patchItem(total.id, total.key(), CosmosPatchOperations.create().increment("/n", 1), Item.class).block();
        });
        Suite.check(container.readItem(total.id, total.key(), Item.class).block().getItem().n, Suite.CALLERS);
        var creates = Flux.range(100, 300).map(Item::of).map(item -> CosmosBulkOperations.getCreateItemOperation(item, item.key()));
        var statuses = container.executeBulkOperations(creates).map(result -> result.getResponse().getStatusCode());
        Suite.check(statuses.collectList().block(), Collections.nCopies(300, 201));
        Suite.check(rows("SELECT VALUE COUNT(1) FROM c WHERE c.n >= 100", Integer.class), List.of(300));
    }

    static void trust() {
        write(container, 0, 3);
        checkAll(container, 3);
    }

    static void search() {
        write(container, 0, 20);
        for (var none : List.of("TOP 0 * FROM c", "TOP 0 * FROM c ORDER BY c.n", "* FROM c OFFSET 0 LIMIT 0"))
            Suite.check(rows("SELECT " + none, Item.class), List.of());
        Suite.check(rows("SELECT VALUE c.n FROM c GROUP BY c.n ORDER BY c.n", Integer.class), numbers(0, 20));
        var groups = "SELECT VALUE COUNT(1) FROM (SELECT c.pk FROM c GROUP BY c.pk) x";
        Suite.check(rows(groups, Integer.class), List.of(20));
        var keys = numbers(0, 5).stream().map(Item::of).map(item -> new CosmosItemIdentity(item.key(), item.id));
        Suite.check(container.readMany(keys.toList(), Item.class).block().getResults().size(), 5);
        for (int n = 0; n < 3; n++)
            container.upsertItem(Map.of("id", "t" + n, "pk", "t" + n, "t", "red ".repeat(3 - n) + "car", "v", List.of(1, n))).block();
        var ranked = "SELECT TOP 2 c.id FROM c WHERE IS_DEFINED(c.t) "
            + "ORDER BY RANK RRF(FullTextScore(c.t, 'red'), VectorDistance(c.v, [1, 0]), [2, 1])";
        Suite.check(rows(ranked, JsonNode.class).stream().map(row -> row.get("id").asText()).toList(), List.of("t0", "t1"));
    }

    /** Reads pages of five, and changes the ranges after each of the first pages. */
    static List<Integer> pagesThrough(String query, List<String> rangeChanges) {
        var found = new ArrayList<Integer>();
        var changes = rangeChanges.iterator();
        String token = null;
        do {
            var page = container.queryItems(query, Item.class).byPage(token, 5).blockFirst();
            for (var item : page.getResults()) found.add(item.n);
            token = page.getContinuationToken();
            if (changes.hasNext()) Suite.ask(changes.next() + " " + path);
        } while (token != null);
        return found;
    }

    static void paging() {
        write(container, 0, 40);
        Suite.check(sorted(pagesThrough("SELECT * FROM c", RANGE_CHANGES)), numbers(0, 40));
        var ordered = "SELECT * FROM c ORDER BY c.n";
        Suite.check(pagesThrough(ordered, List.of("split", "split")), numbers(0, 40));
        // The client may ask for both the merged range and its upper part, and so repeat rows: see docs/reference/clients.md.
        Suite.check(pagesThrough(ordered, List.of("merge", "merge")).stream().distinct().toList(), numbers(0, 40));
        // A session that began before the merges reads its writes without a wait.
        var item = Item.of(7);
        Suite.check(container.readItem(item.id, item.key(), Item.class).block(Duration.ofSeconds(5)).getItem(), item);
    }

    /** The second region lags, and must wait for the writes of a token, also of one from before a change of ranges. */
    static void session() {
        var remote = through(SECOND);
        var keys = numbers(0, 8).stream().map(Item::of).toList();
        var version = new int[] {0};
        Function<Item, String> overwrite = key -> container.upsertItem(new Item(key.id, key.pk, version[0])).block().getSessionToken();
        Consumer<List<String>> checkRemote = tokens -> Flux.range(0, keys.size()).flatMap(n -> {
            var options = new CosmosItemRequestOptions().setSessionToken(tokens.get(n));
            return remote.readItem(keys.get(n).id, keys.get(n).key(), options, Item.class);
        }).doOnNext(read -> Suite.check(read.getItem().n, version[0])).blockLast();
        Suite.ask("quiesce");
        for (var change : RANGE_CHANGES) {
            version[0]++;
            var before = keys.stream().map(overwrite).toList();
            Suite.ask(change + " " + path);
            checkRemote.accept(before);
            version[0]++;
            checkRemote.accept(keys.stream().map(overwrite).toList());
        }
    }

    /** Reads to the end, and returns the continuation. */
    static String drain(CosmosAsyncContainer source, String token, Collection<Integer> found) {
        var options = token == null
            ? CosmosChangeFeedRequestOptions.createForProcessingFromBeginning(FeedRange.forFullRange())
            : CosmosChangeFeedRequestOptions.createForProcessingFromContinuation(token);
        var pages = source.queryChangeFeed(options, Item.class).byPage(4);
        return pages.doOnNext(page -> page.getResults().forEach(item -> found.add(item.n))).blockLast().getContinuationToken();
    }

    static List<Integer> currentChanges(FeedRange range) {
        var options = CosmosChangeFeedRequestOptions.createForProcessingFromBeginning(range)
            .setMaxItemCount(4).setCompleteAfterAllCurrentChangesRetrieved(true);
        return sorted(container.queryChangeFeed(options, Item.class).map(Item::n).collectList().block(Duration.ofSeconds(30)));
    }

    static String allVersionsFromNow() {
        var options = CosmosChangeFeedRequestOptions.createForProcessingFromNow(FeedRange.forFullRange()).allVersionsAndDeletes();
        return container.queryChangeFeed(options, JsonNode.class).byPage().blockLast().getContinuationToken();
    }

    static List<Integer> currentVersions(CosmosAsyncContainer source, String token) {
        var options = CosmosChangeFeedRequestOptions.createForProcessingFromContinuation(token)
            .setMaxItemCount(4).setCompleteAfterAllCurrentChangesRetrieved(true);
        var changes = source.queryChangeFeed(options, JsonNode.class).map(change -> change.at("/current/n").asInt());
        return sorted(changes.collectList().block(Duration.ofSeconds(30)));
    }

    static void changes() {
        var remote = through(SECOND);
        var found = new ArrayList<Integer>();
        var token = drain(container, null, found);
        int count = 0;
        for (var change : RANGE_CHANGES) {
            write(container, count, count + 5);
            Suite.ask(change + " " + path);
            // The read of the feed makes the client learn the new ranges.
            token = drain(container, token, found);
            var versions = allVersionsFromNow();
            write(remote, count + 5, count += 10);
            Suite.ask("quiesce");
            var added = numbers(count - 5, count);
            Suite.check(currentVersions(container, versions), added);
            Suite.check(currentVersions(remote, versions).containsAll(added), true);
            token = drain(container, token, found);
            Suite.check(sorted(found), numbers(0, count));
            Suite.check(currentChanges(FeedRange.forFullRange()), numbers(0, count));
            Suite.check(currentChanges(FeedRange.forLogicalPartition(Item.of(3).key())), List.of(3));
        }
        // Another region may repeat changes.
        write(container, count, count += 10);
        Suite.ask("quiesce");
        drain(remote, token, found);
        Suite.check(sorted(new HashSet<>(found)), numbers(0, count));
    }

    /** A processor with leases of its own, and the numbers that it has delivered. */
    record Reader(ChangeFeedProcessor processor, Set<Integer> found) {
        static Reader start(String kind) {
            var found = ConcurrentHashMap.<Integer>newKeySet();
            Consumer<JsonNode> take = item -> found.add(item.get("n").asInt());
            Consumer<List<ChangeFeedProcessorItem>> unwrap = changes -> changes.forEach(one -> take.accept(one.getCurrent()));
            var name = UUID.randomUUID().toString();
            database.createContainer(name, "/id").block();
            var builder = new ChangeFeedProcessorBuilder().hostName("host").feedContainer(container)
                .leaseContainer(connectForLeases().getDatabase(database.getId()).getContainer(name))
                .options(new ChangeFeedProcessorOptions().setFeedPollDelay(Duration.ofMillis(200)));
            switch (kind) {
                case "latest" -> builder.handleLatestVersionChanges(unwrap);
                case "all" -> builder.handleAllVersionsAndDeletesChanges(unwrap);
                default -> builder.handleChanges(items -> items.forEach(take));
            }
            var processor = builder.buildChangeFeedProcessor();
            processor.start().block();
            return new Reader(processor, found);
        }

        int lag() {
            return processor.getCurrentState().block().stream().mapToInt(ChangeFeedProcessorState::getEstimatedLag).sum();
        }
    }

    static CosmosAsyncClient leaseClient;

    /** A processor refuses a client that leaves out the item in the response to a write, as is the default. */
    static CosmosAsyncClient connectForLeases() {
        var builder = new CosmosClientBuilder().endpoint(endpoint).key(Suite.KEY).contentResponseOnWriteEnabled(true);
        if (leaseClient == null) leaseClient = (isGateway ? builder.gatewayMode() : builder).buildAsyncClient();
        return leaseClient;
    }

    /** Two hosts in two regions share their leases. One takes over from the other, and no change is skipped. */
    static void leases() throws Exception {
        database.createContainer("leases", "/id").block();
        Suite.ask("quiesce");
        var found = ConcurrentHashMap.<Integer>newKeySet();
        var hosts = Stream.of(FIRST, SECOND).map(region -> {
            var builder = new CosmosClientBuilder().endpoint(endpoint).key(Suite.KEY)
                .preferredRegions(List.of(region)).contentResponseOnWriteEnabled(true);
            var own = (isGateway ? builder.gatewayMode() : builder).buildAsyncClient().getDatabase(database.getId());
            var options = new ChangeFeedProcessorOptions().setStartFromBeginning(true)
                .setFeedPollDelay(Duration.ofMillis(200)).setLeaseRenewInterval(Duration.ofSeconds(1))
                .setLeaseAcquireInterval(Duration.ofSeconds(1)).setLeaseExpirationInterval(Duration.ofSeconds(5));
            return new ChangeFeedProcessorBuilder().hostName(region).options(options)
                .feedContainer(own.getContainer("c")).leaseContainer(own.getContainer("leases"))
                .handleChanges(items -> items.forEach(item -> found.add(item.get("n").asInt())))
                .buildChangeFeedProcessor();
        }).toList();
        for (var host : hosts) {
            host.start().block();
            Suite.ask("quiesce");
        }
        Suite.eventually(() -> ownersOf(hosts.get(1)), List.of(SECOND, FIRST));
        var remote = through(SECOND);
        write(container, 0, 50);
        write(remote, 50, 100);
        Suite.eventually(() -> sorted(found), numbers(0, 100));
        hosts.get(0).stop().block();
        write(container, 100, 150);
        write(remote, 150, 200);
        Suite.eventually(() -> sorted(found), numbers(0, 200));
        Suite.eventually(() -> ownersOf(hosts.get(1)), List.of(SECOND, SECOND));
    }

    static List<String> ownersOf(ChangeFeedProcessor host) {
        return host.getCurrentState().block().stream().map(lease -> String.valueOf(lease.getHostName())).sorted().toList();
    }

    static void processors() throws Exception {
        var remote = through(SECOND);
        checkProcessors(List.of("latest", "all", "plain"), remote, 100);
        Suite.ask("merge " + path);
        checkProcessors(List.of("latest", "all", "plain"), remote, 200);
    }

    /** Each processor delivers the writes of two regions; once it has stopped, it lags by the later ones. */
    static void checkProcessors(List<String> kinds, CosmosAsyncContainer remote, int first) throws Exception {
        var readers = kinds.stream().map(Reader::start).toList();
        // A processor starts from the moment of its first read, which it does not report.
        for (var reader : readers) {
            for (int n = 0; n < 8; n++) {
                var probe = n;
                Suite.eventually(() -> {
                    if (!reader.found.contains(probe)) write(container, probe, probe + 1);
                    return reader.found.contains(probe);
                }, true);
            }
        }
        write(container, first, first + 10);
        write(remote, first + 10, first + 20);
        Suite.ask("quiesce");
        for (var reader : readers) {
            Suite.eventually(() -> sorted(reader.found.stream().filter(n -> n >= first).toList()), numbers(first, first + 20));
            Suite.eventually(reader::lag, 0);
            reader.processor.stop().block();
        }
        Thread.sleep(1_000);
        write(container, first + 20, first + 25);
        write(remote, first + 25, first + 30);
        Suite.ask("quiesce");
        Suite.check(readers.stream().map(Reader::lag).toList(), Collections.nCopies(kinds.size(), 10));
    }

    static void checkAll(CosmosAsyncContainer source, int count) {
        var query = "SELECT VALUE c.n FROM c ORDER BY c.n";
        Suite.check(source.queryItems(query, Integer.class).collectList().block(), numbers(0, count));
    }

    static void outage() {
        var remote = through(SECOND, FIRST);
        var found = new HashSet<Integer>();
        write(remote, 0, 10);
        var token = drain(remote, null, found);
        Suite.ask("quiesce");
        Suite.ask("kill " + SECOND);
        try {
            write(remote, 10, 20);
            // This client starts during the outage.
            write(through(SECOND, FIRST), 20, 30);
            checkAll(remote, 30);
            token = drain(remote, token, found);
            Suite.check(sorted(found), numbers(0, 30));
        } finally {
            Suite.ask("quiesce");
        }
        write(remote, 30, 40);
        Suite.ask("quiesce");
        drain(through(SECOND), token, found);
        Suite.check(sorted(found), numbers(0, 40));
    }

    static void failover() {
        var found = new HashSet<Integer>();
        String token = null;
        int count = 0;
        for (var change : List.of("failover " + SECOND, "offline " + SECOND, "online " + SECOND)) {
            write(container, count, count + 5);
            Suite.ask("quiesce");
            Suite.ask(change);
            write(container, count + 5, count += 10);
            checkAll(container, count);
            token = drain(container, token, found);
            Suite.check(sorted(found), numbers(0, count));
            Suite.check(currentChanges(FeedRange.forFullRange()), numbers(0, count));
        }
    }
}
