// TinkerPop's Java driver with its default settings, and with each of its other serializers.
// Arguments: the port, the user name, and the key.
import static org.apache.tinkerpop.gremlin.process.traversal.AnonymousTraversalSource.traversal;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.*;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import org.apache.tinkerpop.gremlin.driver.*;
import org.apache.tinkerpop.gremlin.driver.exception.ResponseException;
import org.apache.tinkerpop.gremlin.driver.remote.DriverRemoteConnection;
import org.apache.tinkerpop.gremlin.process.traversal.Merge;
import org.apache.tinkerpop.gremlin.process.traversal.P;
import org.apache.tinkerpop.gremlin.process.traversal.dsl.graph.*;
import org.apache.tinkerpop.gremlin.process.traversal.step.util.Tree;
import org.apache.tinkerpop.gremlin.structure.*;
import org.apache.tinkerpop.gremlin.structure.VertexProperty.Cardinality;
import org.apache.tinkerpop.gremlin.util.MessageSerializer;
import org.apache.tinkerpop.gremlin.util.ser.*;

public class Driver {
  static final List<Object> VALUES = List.of(
      1, 5L, 2.0, 0.4f, (short) 3, (byte) -4, Long.MIN_VALUE, BigInteger.valueOf(-129), BigInteger.TEN.pow(30).add(BigInteger.ONE),
      new BigDecimal("12345678901234567890.12"), new BigDecimal("-0.050"), new BigDecimal("1E+3"), "text", true, List.of(1L, 2.0, 3),
      Instant.parse("2024-05-01T12:00:00.123456789Z"), Instant.parse("1960-05-01T12:00:00.5Z"), LocalDate.of(2024, 2, 29),
      LocalDateTime.of(2024, 5, 1, 12, 0), LocalTime.of(23, 59, 1, 5), Duration.ofSeconds(90_061, 5), Duration.ofMillis(-1_500));

  interface Scenario {
    void run(Cluster cluster) throws Exception;
  }

  static String[] arguments;
  static boolean hasFailed;

  public static void main(String[] given) {
    arguments = given;
    run("default settings", null, cluster -> {
      bytecode(cluster);
      scripts(cluster);
    });
    run("GraphSON 3", new GraphSONMessageSerializerV3(), cluster -> {
      bytecode(cluster);
      scripts(cluster);
    });
    for (var serializer : List.of(new GraphSONMessageSerializerV2(), new GraphSONMessageSerializerV1(),
        new GraphSONUntypedMessageSerializerV1(), new GraphSONUntypedMessageSerializerV2()))
      run(serializer.getClass().getSimpleName(), serializer, Driver::scripts);
    System.exit(hasFailed ? 1 : 0);
  }

  static void run(String title, MessageSerializer<?> serializer, Scenario scenario) {
    var builder = Cluster.build("127.0.0.1").port(Integer.parseInt(arguments[0])).credentials(arguments[1], arguments[2]);
    var cluster = (serializer == null ? builder : builder.serializer(serializer)).create();
    try {
      scenario.run(cluster);
      System.out.println("passed " + title);
    } catch (Exception | AssertionError error) {
      hasFailed = true;
      System.out.println("FAILED " + title);
      error.printStackTrace(System.out);
    }
    cluster.close();
  }

  static void equal(Object actual, Object expected) {
    if (!Objects.equals(actual, expected))
      throw new AssertionError("expected " + expected + ", but got " + actual + (actual == null ? "" : " of " + actual.getClass()));
  }

  static void bytecode(Cluster cluster) {
    GraphTraversalSource g = traversal().with(DriverRemoteConnection.using(cluster));
    g.V().drop().iterate();
    Vertex a = g.addV("person").property(T.id, "a").property("pk", "p").property("n", 1).next();
    Vertex b = g.addV("person").property(T.id, "b").property("pk", "q").property("n", 3).next();
    Edge edge = g.mergeE(Map.of(T.label, "knows", Direction.from, "a", Direction.to, "b")).next();

    for (Object value : VALUES) {
      equal(g.inject(0).constant(value).next(), value);
      g.V(a).property("v", value, "meta", value).iterate();
      g.E(edge).property("v", value).iterate();
      equal(g.V().has("v", value).values("v").next(), value);
      equal(g.V(a).properties("v").values("meta").next(), value);
      equal(g.E(edge).valueMap().next(), Map.of("v", value));
    }
    equal(g.inject('é').next(), "é");
    equal(g.V().values("n").mean().next(), 2.0);
    equal(g.V().group().by(T.label).by(__.count()).next(), Map.of("person", 2L));
    equal(g.V().has("n", P.gt(1L)).limit(5).project("in").by(__.in().count()).next(), Map.of("in", 1L));

    g.mergeV(Map.of(T.id, "a")).option(Merge.onMatch, Map.of("n", Cardinality.list(5))).iterate();
    equal(g.V(a).values("n").toList(), List.of(1, 5));
    g.mergeV(Map.of(T.id, "a")).option(Merge.onMatch, new HashMap<>(Map.of("n", 6)), Cardinality.single).iterate();
    equal(g.V(a).values("n").toList(), List.of(6));

    Tree<?> tree = g.V(a).out().tree().next();
    equal(tree.getObjectsAtDepth(2), List.of(b));
    equal(g.V(b).next().keys(), Set.of("pk", "n"));
    equal(g.with("materializeProperties", "tokens").V(b).next().keys(), Set.of());
    equal(g.V(a).outE().inV().path().by(T.label).next().objects(), List.of("person", "knows", "person"));
  }

  static void scripts(Cluster cluster) throws Exception {
    Client client = cluster.connect();
    equal(client.submit("g.inject(n).union(identity(), constant(name))", Map.of("n", 5, "name", "x")).all().get().size(), 2);
    equal(client.submit("g.inject(list).unfold().sum()", Map.of("list", new ArrayList<>(List.of(1, 1L << 40)))).one().getLong(), 1 + (1L << 40));
    equal(client.submit("g.V('b').valueMap('n')").one().getObject(), Map.of("n", List.of(3)));
    equal(client.submit("g.V('nobody')").all().get(), List.of());
    equal(client.submit("g.inject(1).repeat(union(identity(), identity())).times(8)").all().get().size(), 256);

    List<CompletableFuture<ResultSet>> running = new ArrayList<>();
    for (int n = 0; n < 32; n++) running.add(client.submitAsync("g.inject(n)", Map.of("n", n)));
    for (int n = 0; n < 32; n++) equal(running.get(n).get().one().getInt(), n);

    Throwable refusal = client.submit("g.noSuchStep()").all().handle((results, error) -> error).get();
    while (refusal != null && !(refusal instanceof ResponseException)) refusal = refusal.getCause();
    equal(refusal == null ? null : ((ResponseException) refusal).getResponseStatusCode().getValue(), 597);
  }
}
