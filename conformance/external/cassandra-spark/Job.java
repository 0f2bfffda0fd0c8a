import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.spark.connector.cql.CassandraConnector;
import java.util.List;
import org.apache.spark.sql.Dataset;
import org.apache.spark.sql.Row;
import org.apache.spark.sql.SparkSession;

/** The connector has its default settings, but for the address and the credentials. */
public class Job {
  static final String FORMAT = "org.apache.spark.sql.cassandra";

  public static void main(String[] arguments) {
    SparkSession spark = SparkSession.builder()
        .master("local[2]")
        .config("spark.ui.enabled", false)
        .config("spark.log.level", "WARN")
        .config("spark.cassandra.connection.host", System.getenv("CASSANDRA_HOST"))
        .config("spark.cassandra.connection.port", System.getenv("CASSANDRA_PORT"))
        .config("spark.cassandra.auth.username", System.getenv("CASSANDRA_USER"))
        .config("spark.cassandra.auth.password", System.getenv("COSMOS_KEY"))
        .getOrCreate();
    try (CqlSession session = CassandraConnector.apply(spark.sparkContext()).openSession()) {
      session.execute("CREATE KEYSPACE people WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
      session.execute("CREATE KEYSPACE sales WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 1}");
      session.execute("CREATE TABLE people.customers (customer bigint PRIMARY KEY, city bigint)");
      session.execute("CREATE TABLE sales.orders (customer bigint, n bigint, PRIMARY KEY (customer, n))");
    }
    write(spark.range(100).selectExpr("id AS customer", "id % 4 AS city"), "people", "customers");
    write(spark.range(2000).selectExpr("id % 100 AS customer", "id AS n"), "sales", "orders");
    Dataset<Row> orders = read(spark, "sales", "orders");
    Dataset<Row> joined = orders.join(read(spark, "people", "customers"), "customer").where("city = 0");
    List<Long> results = List.of(orders.count(), joined.count(), joined.selectExpr("sum(n)").first().getLong(0));
    spark.stop();
    if (!results.equals(List.of(2000L, 500L, 499_000L))) throw new AssertionError(results);
  }

  static void write(Dataset<Row> rows, String keyspace, String table) {
    rows.write().format(FORMAT).option("keyspace", keyspace).option("table", table).mode("append").save();
  }

  static Dataset<Row> read(SparkSession spark, String keyspace, String table) {
    return spark.read().format(FORMAT).option("keyspace", keyspace).option("table", table).load();
  }
}
