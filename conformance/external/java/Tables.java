import com.azure.data.tables.*;
import com.azure.data.tables.models.*;
import java.time.OffsetDateTime;
import java.util.*;

/** The client of the Table API. */
public class Tables {
    public static void main(String[] args) {
        Suite.exitAfter(() -> {
            var service = new TableServiceClientBuilder().connectionString(System.getenv("TABLE_CONNECTION")).buildClient();
            var table = service.createTable("people");
            Suite.check(service.listTables().stream().map(TableItem::getName).toList(), List.of("people"));
            var values = Map.<String, Object>of("long", 1L << 60, "double", 1.5, "flag", true, "guid", UUID.randomUUID(),
                "time", OffsetDateTime.parse("2020-01-02T03:04:05Z"), "text", "ü'😀");
            table.createEntity(new TableEntity("p", "typed").setProperties(values));
            var typed = table.getEntity("p", "typed");
            for (var name : values.keySet()) Suite.check(typed.getProperty(name), values.get(name));
            Suite.check(statusOf(() -> table.createEntity(new TableEntity("p", "typed"))), 409);

            table.updateEntity(new TableEntity("p", "typed").addProperty("more", 1), TableEntityUpdateMode.MERGE);
            Suite.check(table.getEntity("p", "typed").getProperty("flag"), true);
            Suite.check(statusOf(() -> table.updateEntityWithResponse(typed, TableEntityUpdateMode.REPLACE, true, null, null)), 412);

            Suite.concurrently(n -> table.upsertEntity(new TableEntity("q", "%02d".formatted(n)).addProperty("n", n)));
            var options = new ListEntitiesOptions().setFilter("PartitionKey eq 'q' and n ge 20").setTop(5);
            var pages = table.listEntities(options, null, null).streamByPage().map(page -> page.getValue().size());
            Suite.check(pages.toList(), List.of(5, 5, 2));

            var create = new TableTransactionAction(TableTransactionActionType.CREATE, new TableEntity("q", "new"));
            var clash = new TableTransactionAction(TableTransactionActionType.CREATE, new TableEntity("q", "00"));
            try {
                table.submitTransaction(List.of(create, clash));
                throw new AssertionError("the transaction succeeded");
            } catch (TableTransactionFailedException error) {
                Suite.check(error.getFailedTransactionActionIndex(), 1);
            }
            Suite.check(table.submitTransaction(List.of(create)).getTransactionActionResponses().size(), 1);
            table.deleteEntity("q", "new");
            Suite.check(statusOf(() -> table.getEntity("q", "new")), 404);
            service.deleteTable("people");
        });
    }

    static int statusOf(Runnable request) {
        try {
            request.run();
            return 200;
        } catch (TableServiceException error) {
            return error.getResponse().getStatusCode();
        }
    }
}
