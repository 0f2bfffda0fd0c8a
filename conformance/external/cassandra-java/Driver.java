import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.DefaultProtocolVersion;
import com.datastax.oss.driver.api.core.DriverException;
import com.datastax.oss.driver.api.core.config.DriverConfigLoader;
import com.datastax.oss.driver.api.core.cql.*;
import com.datastax.oss.driver.api.core.data.CqlDuration;
import com.datastax.oss.driver.api.core.metadata.TokenMap;
import com.datastax.oss.driver.api.core.type.codec.TypeCodecs;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;
import java.util.logging.*;

/** The scenario that the argument names. */
public class Driver {
  static final List<String> warnings = new CopyOnWriteArrayList<>();

  public static void main(String[] arguments) throws Exception {
    Logger root = Logger.getLogger("");
    root.removeHandler(root.getHandlers()[0]);
    root.addHandler(new StreamHandler() {
      @Override
      public void publish(LogRecord record) {
        boolean isOfDriver = record.getLoggerName().startsWith("com.datastax");
        if (isOfDriver && record.getLevel().intValue() >= Level.WARNING.intValue()) warnings.add(record.getMessage());
      }
    });
    switch (arguments[0]) {
      case "protocol" -> protocol();
      case "tokens" -> tokens();
      case "region" -> leaveRegion(connect(Suite.LAST_REGION, """
          advanced.load-balancing-policy.dc-failover { max-nodes-per-remote-dc = 1, allow-for-local-consistency-levels = true }"""));
      case "preferred" -> leaveRegion(connect(null, """
          advanced.ssl-engine-factory = null
          basic.load-balancing-policy { multi-region-writes = true, preferred-regions = ["%s"] }""".formatted(Suite.LAST_REGION)));
      case "failover" -> failover();
      default -> throw new IllegalArgumentException(arguments[0]);
    }
  }

  static CqlSession connect(String dataCenter, String settings) {
    var builder = Suite.builder().withConfigLoader(DriverConfigLoader.fromString("datastax-java-driver {\n" + settings + "\n}"));
    return (dataCenter == null ? builder : builder.withLocalDatacenter(dataCenter)).build();
  }

  static void protocol() {
    for (String compression : List.of("none", "lz4")) {
      try (CqlSession session = connect(Suite.DATA_CENTER, "advanced.protocol.compression = " + compression)) {
        Suite.check(session.getContext().getProtocolVersion(), DefaultProtocolVersion.V5);
        Suite.createKeyspace(session, compression);
        useVersion5(session, compression);
      }
    }
    Suite.check(warnings, List.of());
  }

  static void useVersion5(CqlSession session, String keyspace) {
    var in = (java.util.function.Function<String, SimpleStatement>) text -> SimpleStatement.newInstance(text).setKeyspace(keyspace);
    session.execute(in.apply("CREATE TABLE t (k int, a int, b int, data blob, d duration, PRIMARY KEY (k, a, b))"));
    byte[] data = new byte[400_000];
    Random random = new Random(1);
    for (int at = 0; at < data.length / 2; at++) data[at] = (byte) random.nextInt();
    PreparedStatement insert = session.prepare(in.apply("INSERT INTO t (k, a, b, data, d) VALUES (1, 1, ?, ?, ?) USING TTL 500"));
    int now = (int) (System.currentTimeMillis() / 1000);
    session.execute(insert.bind(1, ByteBuffer.wrap(data), CqlDuration.from("1mo2d")).setNowInSeconds(now));
    Suite.check(session.execute(in.apply("SELECT ttl(d) FROM t").setNowInSeconds(now + 100)).one().getInt(0), 400);

    PreparedStatement select = session.prepare(in.apply("SELECT * FROM t WHERE k = ? AND (a, b) > (?, ?)"));
    BoundStatement byName = select.bind().setInt("k", 1).setInt("a", 1).setInt("b", 0);
    Row row = session.execute(byName).one();
    Suite.check(List.of(row.getByteBuffer("data"), row.getCqlDuration("d")), List.of(ByteBuffer.wrap(data), CqlDuration.from("1mo2d")));
    session.execute(in.apply("ALTER TABLE t ADD added int"));
    session.execute(BatchStatement.newInstance(BatchType.LOGGED, SimpleStatement.newInstance("UPDATE t SET added = 7 WHERE k = 1 AND a = 1 AND b = 1")).setKeyspace(keyspace));
    for (int run = 0; run < 2; run++) Suite.check(session.execute(byName).one().getInt("added"), 7);

    PreparedStatement claim = session.prepare(in.apply("INSERT INTO t (k, a, b) VALUES (2, 2, 2) IF NOT EXISTS"));
    Suite.check(session.execute(claim.bind()).wasApplied(), true);
    Suite.check(session.execute(claim.bind()).one().getInt("a"), 2);
  }

  /** Pages by the tokens that the driver computes itself. */
  static void tokens() {
    try (CqlSession session = Suite.builder().withLocalDatacenter(Suite.DATA_CENTER).build()) {
      Suite.createKeyspace(session, "tokens");
      session.execute("CREATE TABLE tokens.t (k text PRIMARY KEY) WITH cosmosdb_provisioned_throughput = 30000");
      for (int n = 0; n < 100; n++) session.execute("INSERT INTO tokens.t (k) VALUES (?)", "é".repeat(n % 20) + n);
      TokenMap ring = session.getMetadata().getTokenMap().orElseThrow();
      PreparedStatement next = session.prepare("SELECT k FROM tokens.t WHERE token(k) > ? LIMIT 10");
      var token = ring.parse(String.valueOf(Long.MIN_VALUE));
      Set<String> keys = new HashSet<>();
      for (int round = 0; round < 10; round++) {
        for (Row row : session.execute(next.bind().setToken(0, token))) {
          keys.add(row.getString(0));
          token = ring.newToken(TypeCodecs.TEXT.encode(row.getString(0), DefaultProtocolVersion.V5));
        }
      }
      Suite.check(keys.size(), 100);
      Suite.check(ring.getReplicas("tokens", token).size(), 3);
    }
    Suite.check(warnings, List.of());
  }

  /** The session prefers the last region, and goes on in another while that is down. */
  static void leaveRegion(CqlSession connected) throws Exception {
    try (CqlSession session = connected) {
      BooleanSupplier isInLast = () -> Suite.LAST_REGION.equals(session.execute("SELECT data_center FROM system.local").one().getString(0));
      eventually(isInLast);
      for (int run = 0; run < 10; run++) Suite.check(isInLast.getAsBoolean(), true);
      Suite.change("kill " + Suite.LAST_REGION);
      eventually(() -> !isInLast.getAsBoolean());
      Suite.change("start " + Suite.LAST_REGION);
      eventually(isInLast);
    }
  }

  /** A session with the printed settings follows the global port to the new write region. */
  static void failover() throws Exception {
    try (CqlSession session = Suite.builder().withLocalDatacenter(Suite.DATA_CENTER).build()) {
      Suite.createKeyspace(session, "log");
      session.execute("CREATE TABLE log.t (n int PRIMARY KEY)");
      for (int n = 0; n < 10; n++) session.execute("INSERT INTO log.t (n) VALUES (?)", n);
      Suite.change("failover " + Suite.LAST_REGION);
      eventually(() -> session.execute("INSERT INTO log.t (n) VALUES (10)").wasApplied());
      Suite.check(session.execute("SELECT count(*) FROM log.t").one().getLong(0), 11L);
    }
  }

  /** While a node changes, requests fail, and the application has to retry them. */
  static void eventually(BooleanSupplier condition) throws InterruptedException {
    DriverException failure = null;
    for (int attempt = 0; attempt < 600; attempt++, Thread.sleep(100)) {
      try {
        if (condition.getAsBoolean()) return;
      } catch (DriverException error) {
        failure = error;
      }
    }
    throw new AssertionError("the condition never held; the driver warned of " + warnings, failure);
  }
}
