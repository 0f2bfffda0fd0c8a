import com.datastax.oss.driver.api.core.CqlSession;
import java.net.InetSocketAddress;

/** See run.mjs. */
void main() throws Exception {
  var builder = CqlSession.builder()
      .addContactPoint(new InetSocketAddress("127.0.0.1", Integer.parseInt(System.getenv("CASSANDRA_PORT"))))
      .withAuthCredentials(System.getenv("CASSANDRA_USER"), System.getenv("COSMOS_KEY"))
      .withLocalDatacenter(System.getenv("CASSANDRA_DATA_CENTER"))
      .withKeyspace("ks");
  try (var session = builder.build()) {
    var add = session.prepare("UPDATE counts SET n = n + 1 WHERE driver = ?");
    var input = Thread.startVirtualThread(IO::readln);
    long count = 0;
    for (; input.isAlive(); Thread.sleep(5)) {
      session.execute(add.bind("java"));
      if (++count == 1) IO.println("writing");
    }
    long stored = session.execute("SELECT n FROM counts WHERE driver = 'java'").one().getLong(0);
    IO.println(count + " writes, " + stored + " stored");
    System.exit(stored == count ? 0 : 1);
  }
}
