import org.apache.tinkerpop.gremlin.driver.Client;
import org.apache.tinkerpop.gremlin.driver.Cluster;

/** See run.mjs. */
void main() throws Exception {
  var cluster = Cluster.build("127.0.0.1")
      .port(Integer.parseInt(System.getenv("GREMLIN_PORT")))
      .credentials(System.getenv("GREMLIN_USER"), System.getenv("COSMOS_KEY"))
      .create();
  try {
    Client client = cluster.connect();
    var input = Thread.startVirtualThread(IO::readln);
    long count = 0;
    for (; input.isAlive(); Thread.sleep(5)) {
      client.submit("g.addV().property('pk', 'java')").all().get();
      if (++count == 1) IO.println("writing");
    }
    long stored = client.submit("g.V().has('pk', 'java').count()").one().getLong();
    IO.println(count + " writes, " + stored + " stored");
    System.exit(stored == count ? 0 : 1);
  } finally {
    cluster.close();
  }
}
