import static com.mongodb.client.model.Filters.eq;

import com.mongodb.client.MongoClient;
import com.mongodb.client.MongoClients;
import com.mongodb.client.MongoCollection;
import io.debezium.engine.ChangeEvent;
import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.format.Json;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Properties;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.logging.Level;
import java.util.logging.Logger;
import org.bson.BsonDocument;
import org.bson.BsonInt32;
import org.bson.BsonString;
import org.bson.BsonValue;

/** Keeps a copy of a collection from Debezium's records alone. harness/client-suite.mjs starts it. */
public final class Capture {
  static final String URI = System.getenv("MONGO_URI");
  static final String FIRST_REGION = System.getenv("FIRST_REGION");

  final MongoCollection<BsonDocument> orders;
  final Properties settings = new Properties();
  final BlockingQueue<BsonDocument> records = new LinkedBlockingQueue<>();
  final Map<BsonValue, BsonDocument> copy = new HashMap<>();
  DebeziumEngine<ChangeEvent<String, String>> engine;
  CompletableFuture<Void> ended;
  int lastMarker = 0;

  Capture(MongoClient client, String database, Path offsets) {
    var create = "{create: 'orders', changeStreamPreAndPostImages: {enabled: true}}";
    client.getDatabase(database).runCommand(json(create));
    orders = client.getDatabase(database).getCollection("orders", BsonDocument.class);
    settings.putAll(Map.of(
        "name", database,
        "topic.prefix", database,
        "connector.class", "io.debezium.connector.mongodb.MongoDbConnector",
        "mongodb.connection.string", URI,
        "collection.include.list", database + ".orders",
        "capture.mode", "change_streams_update_full_with_pre_image",
        "offset.storage.file.filename", offsets.toString(),
        "offset.flush.interval.ms", "0",
        "converter.schemas.enable", "false",
        "openlineage.integration.enabled", "false"));
  }

  public static void main(String[] args) throws Exception {
    Logger.getLogger("").setLevel(Level.SEVERE);
    Path offsets = Files.createTempFile("debezium", ".offsets");
    offsets.toFile().deleteOnExit();
    try (MongoClient client = MongoClients.create(URI)) {
      var capture = new Capture(client, "debezium_" + args[0], offsets);
      switch (args[0]) {
        case "copy" -> capture.copy();
        case "large" -> capture.large();
        case "outage" -> capture.survive(FIRST_REGION, "kill start", "kill", "offline", "start online");
        case "failover" -> capture.survive(System.getenv("SECOND_REGION"), "failover", "kill offline");
        default -> throw new IllegalArgumentException(args[0]);
      }
      capture.stop();
    } catch (Throwable error) {
      // The engine's threads would keep the program running.
      error.printStackTrace();
      System.exit(1);
    }
  }

  /** A snapshot, each kind of write, and a restart of the engine that must neither lose nor repeat a write. */
  void copy() throws Exception {
    for (int id = 0; id < 20; id++) orders.insertOne(json("{_id: " + id + ", total: {$numberDecimal: '1.50'}, tags: ['a']}"));
    start();
    for (int count = 0; count < 20; count++) check(kindOf(take()), "r");
    orders.updateOne(eq("_id", 1), json("{$push: {tags: 'b'}, $unset: {total: 1}}"));
    orders.replaceOne(eq("_id", 2), json("{at: {$date: '2030-01-01T00:00:00Z'}}"));
    orders.deleteOne(eq("_id", 3));
    List<BsonDocument> changes = catchUp();
    check(changes.stream().map(Capture::kindOf).toList(), List.of("u", "u", "d"));
    check(image(changes.get(0), "before"), json("{_id: 1, total: {$numberDecimal: '1.50'}, tags: ['a']}"));
    check(changes.get(0).getDocument("updateDescription").getArray("removedFields").getValues(), List.of(new BsonString("total")));
    stop();
    orders.insertOne(json("{_id: 20}"));
    orders.deleteOne(eq("_id", 4));
    start();
    check(catchUp().stream().map(Capture::kindOf).toList(), List.of("c", "d"));
  }

  /** An update whose two images and description take 27 MB arrives in fragments, which Debezium joins. */
  void large() throws Exception {
    settings.put("cursor.oversize.handling.mode", "split");
    BsonDocument before = json("{_id: 1}").append("text", new BsonString("a".repeat(9_000_000)));
    orders.insertOne(before);
    start();
    check(kindOf(take()), "r");
    orders.updateOne(eq("_id", 1), new BsonDocument("$set", new BsonDocument("text", new BsonString("b".repeat(9_000_000)))));
    List<BsonDocument> changes = catchUp();
    check(changes.size(), 1);
    check(image(changes.get(0), "before").equals(before), true);
  }

  /** The copy follows writes before and after each change of the region, without a second snapshot. */
  void survive(String region, String... changes) throws Exception {
    orders.insertOne(json("{_id: 0, count: 0}"));
    start();
    check(kindOf(take()), "r");
    for (String change : changes) {
      for (int n = 0; n < 10; n++) orders.updateOne(eq("_id", 0), json("{$inc: {count: 1}}"));
      // A killed region would keep the writes that it had not replicated.
      if (change.startsWith("kill")) request("quiesce");
      for (String action : change.split(" ")) request(action + " " + region);
      orders.updateOne(eq("_id", 0), json("{$inc: {count: 1}}"));
      check(catchUp().stream().anyMatch(record -> kindOf(record).equals("r")), false);
    }
    check(copy.get(new BsonInt32(0)), json("{_id: 0, count: " + 11 * changes.length + "}"));
  }

  void start() {
    var end = new CompletableFuture<Void>();
    ended = end;
    engine = DebeziumEngine.create(Json.class)
        .using(settings)
        .using((isSuccess, message, error) -> {
          if (isSuccess) end.complete(null);
          else end.completeExceptionally(new AssertionError(message, error));
        })
        .notifying((batch, committer) -> {
          for (var event : batch) committer.markProcessed(event);
          committer.markBatchFinished();
          // The records become visible only now, so that `stop` finds their offset stored. A tombstone has no value.
          for (var event : batch) if (event.value() != null) records.add(json(event.value()));
        })
        .build();
    new Thread(engine).start();
  }

  void stop() throws Exception {
    engine.close();
    ended.get(60, TimeUnit.SECONDS);
  }

  /** Applies the next record to the copy. */
  BsonDocument take() throws InterruptedException {
    for (int second = 0; second < 90; second++) {
      BsonDocument record = records.poll(1, TimeUnit.SECONDS);
      // Throws if the engine has failed.
      ended.getNow(null);
      if (record == null) continue;
      if (kindOf(record).equals("d")) copy.remove(image(record, "before").get("_id"));
      else copy.put(image(record, "after").get("_id"), image(record, "after"));
      return record;
    }
    throw new AssertionError("no record came");
  }

  /** Inserts a marker, and returns the records before it. The copy must then equal the collection. */
  List<BsonDocument> catchUp() throws InterruptedException {
    var marker = new BsonString("marker " + ++lastMarker);
    orders.insertOne(new BsonDocument("_id", marker));
    List<BsonDocument> taken = new ArrayList<>();
    while (!copy.containsKey(marker)) taken.add(take());
    Map<BsonValue, BsonDocument> stored = new HashMap<>();
    for (BsonDocument document : orders.find()) stored.put(document.get("_id"), document);
    check(copy, stored);
    return taken.subList(0, taken.size() - 1);
  }

  static String kindOf(BsonDocument record) {
    return record.getString("op").getValue();
  }

  static BsonDocument image(BsonDocument record, String field) {
    return json(record.getString(field).getValue());
  }

  static BsonDocument json(String text) {
    return BsonDocument.parse(text);
  }

  static void check(Object actual, Object expected) {
    if (!Objects.equals(actual, expected)) throw new AssertionError(String.format("expected %.2000s, but got %.2000s", expected, actual));
  }

  /** Asks the harness for a change of the server, and waits until it is done. */
  static void request(String change) throws IOException {
    System.out.println("! " + change);
    System.in.read();
  }
}
