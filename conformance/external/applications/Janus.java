import org.apache.tinkerpop.gremlin.structure.Vertex;
import org.janusgraph.core.JanusGraphFactory;
import org.janusgraph.example.GraphOfTheGodsFactory;

static final int PEOPLE = 3_000;
static final int PER_COMMIT = 250;

void report(String step, Object answer) {
  IO.println("= " + step + " " + answer);
}

/** JanusGraph keeps a graph in CQL tables: it loads, traverses, scans and drops. See run.mjs. */
void main(String[] args) throws Exception {
  var address = args[1].split(":");
  var graph = JanusGraphFactory.build()
      .set("storage.backend", "cql")
      .set("storage.cql.keyspace", args[0])
      .set("storage.hostname", address[0])
      .set("storage.port", address[1])
      .set("storage.cql.local-datacenter", args[2])
      .open();
  GraphOfTheGodsFactory.loadWithoutMixedIndex(graph, true);
  var g = graph.traversal();
  report("gods", g.V().has("name", "hercules").outE("battled").order().by("time").inV().values("name").toList());
  g.tx().rollback();

  var schema = graph.openManagement();
  var number = schema.makePropertyKey("number").dataType(Integer.class).make();
  schema.buildIndex("byNumber", Vertex.class).addKey(number).buildCompositeIndex();
  schema.makeEdgeLabel("knows").make();
  schema.commit();
  var ids = new Object[PEOPLE];
  for (int n = 0; n < PEOPLE; n++) {
    ids[n] = graph.addVertex("number", n, "age", n % 90).id();
    if ((n + 1) % PER_COMMIT == 0) graph.tx().commit();
  }
  for (int n = 0; n < PEOPLE; n++) {
    for (int k = 1; k < 5; k++) {
      var friend = graph.vertices(ids[(n * 31 + k * k * 97) % PEOPLE]).next();
      graph.vertices(ids[n]).next().addEdge("knows", friend, "time", k);
    }
    if ((n + 1) % PER_COMMIT == 0) graph.tx().commit();
  }
  report("load", "");

  long ages = 0;
  for (int n = 0; n < 200; n++) {
    ages += g.V().has("number", n * 13).out("knows").out("knows").values("age").sum().next().longValue();
    g.tx().rollback();
  }
  report("hops", ages);
  report("scan", g.V().count().next() + " " + g.E().count().next());

  for (int n = 0; n < 30; n++) {
    g.V().has("number", n).drop().iterate();
    g.tx().commit();
  }
  report("drop", g.V().has("number", 97).both().count().next());
  g.tx().rollback();
  JanusGraphFactory.drop(graph);
  System.exit(0);
}
