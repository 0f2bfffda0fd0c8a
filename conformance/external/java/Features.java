import com.azure.cosmos.*;
import com.azure.cosmos.models.*;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;

/** Scenarios of `Scenarios` for servers with further settings. */
final class Features {
    static CosmosAsyncContainer create(CosmosContainerProperties properties) {
        Scenarios.database.createContainer(properties, ThroughputProperties.createManualThroughput(400)).block();
        return Scenarios.database.getContainer(properties.getId());
    }

    static List<String> texts(CosmosAsyncContainer container, String query) {
        return container.queryItems(query, String.class).collectList().block().stream().sorted().toList();
    }

    /** The container has no policy of its own. */
    static void history() throws Exception {
        var plain = create(new CosmosContainerProperties("plain", "/pk"));
        create(new CosmosContainerProperties("leases", "/id"));
        var builder = new CosmosClientBuilder().endpoint(Suite.ENDPOINT).key(Suite.KEY).contentResponseOnWriteEnabled(true);
        var leases = builder.buildAsyncClient().getDatabase(Scenarios.database.getId()).getContainer("leases");
        var seen = new CopyOnWriteArrayList<String>();
        var processor = new ChangeFeedProcessorBuilder().hostName("one").feedContainer(plain).leaseContainer(leases)
            .options(new ChangeFeedProcessorOptions().setFeedPollDelay(java.time.Duration.ofMillis(100)))
            .handleAllVersionsAndDeletesChanges(changes -> changes.forEach(
                change -> seen.add(change.getChangeFeedMetaData().getOperationType().name())))
            .buildChangeFeedProcessor();
        processor.start().block();
        var item = Scenarios.Item.of(1);
        // The processor begins at its first read.
        Suite.eventually(() -> {
            plain.upsertItem(item).block();
            return seen.isEmpty();
        }, false);
        plain.deleteItem(item.id(), item.key()).block();
        Suite.eventually(() -> seen.get(seen.size() - 1), "DELETE");
        Suite.eventually(() -> processor.getCurrentState().block().stream().map(state -> state.getEstimatedLag()).toList(), List.of(0));
        processor.stop().block();
    }

    static void policies() {
        var properties = new CosmosContainerProperties("texts", "/pk");
        var vector = new CosmosVectorEmbedding().setPath("/v").setEmbeddingDimensions(2)
            .setDataType(CosmosVectorDataType.FLOAT32).setDistanceFunction(CosmosVectorDistanceFunction.COSINE);
        var vectors = new CosmosVectorEmbeddingPolicy();
        vectors.setCosmosVectorEmbeddings(List.of(vector));
        properties.setVectorEmbeddingPolicy(vectors);
        var index = new CosmosVectorIndexSpec().setPath("/v").setType("diskANN").setQuantizerType(QuantizerType.SPHERICAL);
        properties.setIndexingPolicy(new IndexingPolicy().setVectorIndexes(List.of(index)));
        var container = create(properties);
        var shown = container.read().block().getProperties().getIndexingPolicy().getVectorIndexes().get(0);
        Suite.check(shown.getQuantizerType(), QuantizerType.SPHERICAL);

        container.createItem(Map.of("id", "a", "pk", "a", "t", "red bicycle")).block();
        var fuzzy = "SELECT VALUE c.id FROM c WHERE FullTextContains(c.t, {\"term\": \"%s\", \"distance\": 2})";
        Suite.check(texts(container, fuzzy.formatted("bycycle")), List.of("a"));
        Suite.check(texts(container, fuzzy.formatted("tractor")), List.of());

        var absent = new CosmosItemRequestOptions().setIfNoneMatchETag("*");
        Runnable upsert = () -> container.upsertItem(Map.of("id", "a", "pk", "a"), absent).block();
        // Direct mode does not send the condition.
        if (Scenarios.isGateway) Suite.check(Scenarios.statusOf(upsert), 412);
        else upsert.run();

        container.replaceThroughput(ThroughputProperties.createAutoscaledThroughput(4_000)).block();
        Suite.check(container.readThroughput().block().getProperties().getAutoscaleMaxThroughput(), 4_000);
    }

    /** A bucket has a hundredth of the throughput, and other requests do not notice it. */
    static void buckets() throws Exception {
        Suite.ask("buckets " + Scenarios.path);
        var builder = new CosmosClientBuilder().endpoint(Suite.ENDPOINT).key(Suite.KEY)
            .throttlingRetryOptions(new ThrottlingRetryOptions().setMaxRetryAttemptsOnThrottledRequests(0));
        var container = (Scenarios.isGateway ? builder.gatewayMode() : builder).buildAsyncClient()
            .getDatabase(Scenarios.database.getId()).getContainer("c");
        container.enableServerThroughputControlGroup(new ThroughputControlGroupConfigBuilder().groupName("one").throughputBucket(1).build());
        Function<CosmosItemRequestOptions, Integer> substatusOf = options -> {
            try {
                for (int n = 0; n < 3; n++) container.upsertItem(Map.of("id", "a", "pk", "a", "t", "x".repeat(100_000)), options).block();
                return 0;
            } catch (CosmosException error) {
                return error.getSubStatusCode();
            }
        };
        var inBucket = new CosmosItemRequestOptions();
        inBucket.setThroughputControlGroupName("one");
        Suite.eventually(() -> substatusOf.apply(inBucket), 3212);
        Suite.check(substatusOf.apply(new CosmosItemRequestOptions()), 0);
    }

    static void indexes() throws Exception {
        var source = Scenarios.container;
        Scenarios.write(source, 0, 3);
        var properties = new CosmosContainerProperties("by-n", "/n");
        properties.setGlobalSecondaryIndexDefinition(new CosmosGlobalSecondaryIndexDefinition("c", "SELECT c.n FROM c"));
        var index = create(properties);
        Suite.eventually(() -> index.read().block().getProperties().getGlobalSecondaryIndexDefinition().getStatus(),
            CosmosGlobalSecondaryIndexBuildStatus.ACTIVE);
        source.upsertItem(new Scenarios.Item("0000", "p0", 2)).block();
        source.deleteItem("0001", new PartitionKey("p1")).block();
        Suite.eventually(() -> texts(index, "SELECT VALUE c._id FROM c"), List.of("0000", "0002"));
        Suite.eventually(() -> texts(index, "SELECT VALUE c._id FROM c WHERE c.n = 2"), List.of("0000", "0002"));
        Suite.check(Scenarios.statusOf(() -> index.createItem(Scenarios.Item.of(9)).block()), 403);
        Suite.check(Scenarios.statusOf(() -> source.delete().block()), 400);
    }
}
