import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.CqlSessionBuilder;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.Objects;

/** What the programs of this suite share. harness/client-suite.mjs starts them. */
final class Suite {
  static final String DATA_CENTER = System.getenv("CASSANDRA_DATA_CENTER");
  static final String LAST_REGION = System.getenv("LAST_REGION");

  /** The global port and the credentials, and otherwise the driver's defaults. */
  static CqlSessionBuilder builder() {
    int port = Integer.parseInt(System.getenv("CASSANDRA_PORT"));
    return CqlSession.builder()
        .addContactPoint(new InetSocketAddress(System.getenv("CASSANDRA_HOST"), port))
        .withAuthCredentials(System.getenv("CASSANDRA_USER"), System.getenv("COSMOS_KEY"));
  }

  static void createKeyspace(CqlSession session, String name) {
    session.execute("CREATE KEYSPACE " + name + " WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 1}");
  }

  static void check(Object actual, Object expected) {
    if (!Objects.equals(actual, expected)) throw new AssertionError("expected " + expected + ", but got " + actual);
  }

  /** Asks the harness for a change of the server, and waits until it is done. */
  static void change(String request) throws IOException {
    System.out.println("! " + request);
    System.in.read();
  }
}
