import static com.mongodb.client.model.Filters.eq;

import com.mongodb.client.MongoClient;
import com.mongodb.client.MongoClients;
import com.mongodb.client.MongoCollection;
import com.mongodb.kafka.connect.MongoSinkConnector;
import com.mongodb.kafka.connect.MongoSourceConnector;
import com.mongodb.kafka.connect.sink.MongoSinkTask;
import com.mongodb.kafka.connect.source.MongoSourceTask;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;
import java.util.logging.Level;
import java.util.logging.Logger;
import org.apache.kafka.common.config.Config;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.sink.SinkTaskContext;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTaskContext;
import org.apache.kafka.connect.storage.OffsetStorageReader;
import org.bson.BsonDocument;

/**
 * Plays Kafka Connect: it passes the source task's records to a sink task, which applies them to a second
 * collection, and it stores the source's offset. harness/client-suite.mjs starts it.
 */
public final class Mirror {
  static final String URI = System.getenv("MONGO_URI");
  static final String FIRST_REGION = System.getenv("FIRST_REGION");
  /** The messages that were logged with an exception. */
  static final List<String> complaints = new CopyOnWriteArrayList<>();

  final MongoClient client;
  final MongoCollection<BsonDocument> orders;
  final MongoCollection<BsonDocument> mirror;
  final Map<String, String> sourceSettings;
  final Map<String, String> sinkSettings;
  MongoSourceTask source;
  MongoSinkTask sink;
  Map<String, ?> offset;
  long recordCount = 0;
  int lastMarker = 0;

  Mirror(MongoClient client, String database) {
    this.client = client;
    orders = client.getDatabase(database).getCollection("orders", BsonDocument.class);
    mirror = client.getDatabase(database).getCollection("mirror", BsonDocument.class);
    sourceSettings = Map.of(
        "connection.uri", URI,
        "database", database,
        "collection", "orders",
        "startup.mode", "copy_existing",
        "poll.await.time.ms", "200",
        "output.json.formatter", "com.mongodb.kafka.connect.source.json.formatter.ExtendedJson");
    sinkSettings = Map.of(
        "connection.uri", URI,
        "database", database,
        "collection", "mirror",
        "topics", database + ".orders",
        "change.data.capture.handler", "com.mongodb.kafka.connect.sink.cdc.mongodb.ChangeStreamHandler");
  }

  public static void main(String[] args) throws Exception {
    Logger.getLogger("").getHandlers()[0].setFilter(entry -> {
      if (entry.getThrown() != null && entry.getLoggerName().startsWith("com.mongodb.kafka"))
        complaints.add(entry.getMessage() + " " + entry.getThrown());
      return entry.getLevel() == Level.SEVERE;
    });
    try (MongoClient client = MongoClients.create(URI)) {
      var pipeline = new Mirror(client, "kafka_" + args[0]);
      switch (args[0]) {
        case "validation" -> pipeline.validate();
        case "mirror" -> pipeline.mirror();
        case "outage" -> pipeline.survive(FIRST_REGION, "kill start", "kill", "offline", "start online");
        case "failover" -> pipeline.survive(System.getenv("SECOND_REGION"), "failover", "kill offline");
        default -> throw new IllegalArgumentException(args[0]);
      }
    } catch (Throwable error) {
      // The tasks' threads would keep the program running.
      error.printStackTrace();
      System.exit(1);
    }
  }

  /** Kafka Connect starts a connector only if this check of its connection and privileges finds nothing. */
  void validate() {
    check(errorsOf(new MongoSourceConnector().validate(sourceSettings)), List.of());
    check(errorsOf(new MongoSinkConnector().validate(sinkSettings)), List.of());
    Map<String, String> wrong = new HashMap<>(sinkSettings);
    wrong.put("connection.uri", URI.replaceFirst(":[^:@]+@", ":wrong@"));
    check(errorsOf(new MongoSinkConnector().validate(wrong)), List.of("Invalid user permissions authentication failed."));
  }

  /** The existing documents, each kind of write, and a restart that must neither lose nor repeat a write. */
  void mirror() throws Exception {
    for (int id = 0; id < 20; id++) orders.insertOne(json("{_id: " + id + ", total: {$numberDecimal: '1.50'}, tags: ['a'], to: {city: 'Oslo'}}"));
    start();
    while (recordCount < 20) pass();
    orders.updateOne(eq("_id", 1), json("{$push: {tags: 'b'}, $unset: {total: 1}, $set: {'to.zip': {$numberLong: '150'}}}"));
    orders.updateOne(eq("_id", 2), List.of(json("{$set: {total: {$multiply: ['$total', 2]}}}")));
    orders.replaceOne(eq("_id", 3), json("{at: {$date: '2030-01-01T00:00:00Z'}}"));
    orders.deleteOne(eq("_id", 4));
    try (var session = client.startSession()) {
      session.withTransaction(() -> {
        orders.updateOne(session, eq("_id", 5), json("{$inc: {total: -1}}"));
        return orders.updateOne(session, eq("_id", 6), json("{$inc: {total: 1}}"));
      });
    }
    check(catchUp(), 6L);
    stop();
    orders.updateMany(json("{_id: {$gte: 10}}"), json("{$push: {tags: 'c'}}"));
    start();
    check(catchUp(), 10L);
    stop();
    // The connector logs an exception if it cannot read the time from a resume token.
    check(complaints, List.of());
  }

  /** The mirror follows writes before and after each change of the region. */
  void survive(String region, String... changes) throws Exception {
    orders.insertOne(json("{_id: 0, log: []}"));
    start();
    while (recordCount < 1) pass();
    catchUp();
    for (String change : changes) {
      for (int n = 0; n < 10; n++) orders.updateOne(eq("_id", 0), json("{$push: {log: " + n + "}}"));
      // A killed region would keep the writes that it had not replicated.
      if (change.startsWith("kill")) request("quiesce");
      for (String action : change.split(" ")) request(action + " " + region);
      orders.updateOne(eq("_id", 0), json("{$push: {log: 'after'}}"));
      catchUp();
    }
    stop();
    check(mirror.find(eq("_id", 0)).first().getArray("log").size(), 11 * changes.length);
  }

  void start() {
    var offsets = standIn(OffsetStorageReader.class, method -> method.equals("offset") ? offset : null);
    source = new MongoSourceTask();
    source.initialize(standIn(SourceTaskContext.class, method -> method.equals("offsetStorageReader") ? offsets : null));
    source.start(sourceSettings);
    sink = new MongoSinkTask();
    sink.initialize(standIn(SinkTaskContext.class, method -> null));
    sink.start(sinkSettings);
  }

  void stop() {
    source.stop();
    sink.stop();
  }

  /** Polls the source once, and gives its records to the sink. */
  void pass() {
    for (SourceRecord record : Objects.requireNonNullElse(source.poll(), List.<SourceRecord>of())) {
      sink.put(List.of(new SinkRecord(record.topic(), 0, record.keySchema(), record.key(), record.valueSchema(), record.value(), recordCount++)));
      offset = record.sourceOffset();
    }
  }

  /** Inserts a marker, and returns the number of records before it. The mirror must then equal the collection. */
  long catchUp() {
    long before = recordCount;
    BsonDocument marker = json("{_id: 'marker " + ++lastMarker + "'}");
    orders.insertOne(marker);
    while (mirror.find(marker).first() == null) pass();
    check(contentOf(mirror), contentOf(orders));
    return recordCount - before - 1;
  }

  static List<BsonDocument> contentOf(MongoCollection<BsonDocument> collection) {
    return collection.find().sort(json("{_id: 1}")).into(new ArrayList<>());
  }

  static List<String> errorsOf(Config config) {
    return config.configValues().stream().flatMap(value -> value.errorMessages().stream()).map(Mirror::firstSentence).toList();
  }

  static String firstSentence(String text) {
    return text.split("(?<=\\.) ")[0];
  }

  /** An interface of Kafka Connect's runtime whose methods answer by their names. */
  static <T> T standIn(Class<T> type, Function<String, Object> answer) {
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (self, method, args) -> answer.apply(method.getName())));
  }

  static BsonDocument json(String text) {
    return BsonDocument.parse(text);
  }

  static void check(Object actual, Object expected) {
    if (!Objects.equals(actual, expected)) throw new AssertionError("expected " + expected + ", but got " + actual);
  }

  /** Asks the harness for a change of the server, and waits until it is done. */
  static void request(String change) throws IOException {
    System.out.println("! " + change);
    System.in.read();
  }
}
