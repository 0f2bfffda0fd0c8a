import com.azure.cosmos.*;
import com.azure.cosmos.models.*;
import java.util.*;
import reactor.core.publisher.Flux;

/** Scenarios of `Scenarios` in which what the client knows of its ranges becomes wrong. */
final class Ranges {
    static final int COUNT = 8;

    /** For each range, the regions that its writes were sent to. */
    static List<String> routes() {
        var container = Scenarios.container;
        var found = new HashMap<String, Set<String>>();
        for (int n = 0; n < COUNT; n++) {
            var item = Scenarios.Item.of(n);
            var written = container.upsertItem(item).block();
            var batch = CosmosBatch.createCosmosBatch(item.key());
            batch.upsertItemOperation(item);
            var batched = container.executeCosmosBatch(batch).block();
            var bulk = container.executeBulkOperations(Flux.just(CosmosBulkOperations.getUpsertItemOperation(item, item.key()))).blockLast().getResponse();
            Suite.check(List.of(batched.getStatusCode(), bulk.getStatusCode()), List.of(200, 200));
            var regions = found.computeIfAbsent(written.getResponseHeaders().get("x-ms-documentdb-partitionkeyrangeid"), _ -> new TreeSet<>());
            for (var diagnostics : List.of(written.getDiagnostics(), batched.getDiagnostics(), bulk.getCosmosDiagnostics()))
                regions.addAll(diagnostics.getContactedRegionNames());
            Suite.check(container.readItem(item.id(), item.key(), Scenarios.Item.class).block().getItem(), item);
        }
        return found.values().stream().map(regions -> String.join(" and ", regions)).sorted().toList();
    }

    static void checkRoutes(CosmosAsyncContainer confined, String... expected) {
        // The first round teaches the client.
        routes();
        Suite.check(routes(), List.of(expected));
        var procedure = Scenarios.container.getScripts().getStoredProcedure("put");
        for (int n = 0; n < COUNT; n++) {
            var item = Scenarios.Item.of(n);
            procedure.execute(List.of(item), new CosmosStoredProcedureRequestOptions().setPartitionKey(item.key())).block();
        }
        Scenarios.write(confined, 0, COUNT);
        Scenarios.checkAll(Scenarios.container, COUNT);
    }

    /** Two shards have one range each, and one shard fails over. A client with one preferred region cannot follow it. */
    static void failOver() {
        var body = "function (item) { __.upsertDocument(__.getSelfLink(), item); }";
        Scenarios.container.getScripts().createStoredProcedure(new CosmosStoredProcedureProperties("put", body)).block();
        var confined = Scenarios.through(Scenarios.FIRST);
        var west = "{\"region\":\"West US\",\"shard\":0}";
        checkRoutes(confined, "west us", "west us");
        Suite.ask("quiesce");
        Suite.ask("offline " + west);
        checkRoutes(confined, "north europe", "west us");
        for (var request : List.of("online " + west, "quiesce", "failover " + west)) Suite.ask(request);
        checkRoutes(confined, "west us", "west us");
    }

    /** The first query of a container that another client has made again, with other ranges, has each row once. */
    static void recreate() {
        var other = Scenarios.connect(Scenarios.FIRST).getDatabase(Scenarios.database.getId());
        for (int throughput : List.of(400, 24_000, 400)) {
            Scenarios.rows("SELECT * FROM c", Scenarios.Item.class);
            other.getContainer("c").delete().block();
            other.createContainer("c", "/pk", ThroughputProperties.createManualThroughput(throughput)).block();
            Scenarios.write(other.getContainer("c"), 0, 74);
            Suite.check(Scenarios.sorted(Scenarios.rows("SELECT VALUE c.n FROM c", Integer.class)), Scenarios.numbers(0, 74));
        }
    }
}
