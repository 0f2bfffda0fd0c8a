import com.datastax.oss.driver.api.core.CqlIdentifier;
import com.datastax.oss.driver.api.core.CqlSession;
import java.util.*;
import org.springframework.dao.OptimisticLockingFailureException;
import org.springframework.data.annotation.Version;
import org.springframework.data.cassandra.core.CassandraAdminTemplate;
import org.springframework.data.cassandra.core.cql.PrimaryKeyType;
import org.springframework.data.cassandra.core.cql.QueryOptions;
import org.springframework.data.cassandra.core.mapping.PrimaryKeyColumn;
import org.springframework.data.cassandra.core.mapping.Table;
import org.springframework.data.cassandra.core.query.CassandraPageRequest;
import org.springframework.data.cassandra.core.query.Query;
import org.springframework.data.cassandra.repository.MapIdCassandraRepository;
import org.springframework.data.cassandra.repository.support.CassandraRepositoryFactory;
import org.springframework.data.domain.Pageable;
import org.springframework.data.domain.Slice;

/** A repository and a template, with default settings. */
public class SpringData {
  @Table("orders")
  public record Order(
      @PrimaryKeyColumn(type = PrimaryKeyType.PARTITIONED, ordinal = 0) String customer,
      @PrimaryKeyColumn(ordinal = 1) int number,
      Set<String> tags,
      @Version Long version) {}

  public interface Orders extends MapIdCassandraRepository<Order> {
    Slice<Order> findByCustomerAndNumberGreaterThan(String customer, int number, Pageable page);
  }

  public static void main(String[] arguments) {
    java.util.logging.Logger.getLogger("").setLevel(java.util.logging.Level.WARNING);
    try (CqlSession plain = Suite.builder().withLocalDatacenter(Suite.DATA_CENTER).build()) {
      Suite.createKeyspace(plain, "shop");
      try (CqlSession session = Suite.builder().withLocalDatacenter(Suite.DATA_CENTER).withKeyspace("shop").build()) {
        useRepository(new CassandraAdminTemplate(session));
      }
      QueryOptions inShop = QueryOptions.builder().keyspace(CqlIdentifier.fromCql("shop")).build();
      CassandraAdminTemplate template = new CassandraAdminTemplate(plain);
      // Spring prepares only a statement's text, without its keyspace.
      template.setUsePreparedStatements(false);
      Suite.check(template.select(Query.empty().queryOptions(inShop), Order.class).size(), 5);
      template.getCqlOperations().execute("TRUNCATE shop.orders");
      Suite.check(template.select(Query.empty().queryOptions(inShop), Order.class), List.of());
    }
  }

  static void useRepository(CassandraAdminTemplate template) {
    template.createTable(true, Order.class);
    Orders orders = new CassandraRepositoryFactory(template).getRepository(Orders.class);
    List<Order> saved = new ArrayList<>();
    for (int number = 0; number < 5; number++) saved.add(orders.save(new Order("ada", number, Set.of("new"), null)));
    Slice<Order> first = orders.findByCustomerAndNumberGreaterThan("ada", 0, CassandraPageRequest.first(3));
    Suite.check(first.getContent(), saved.subList(1, 4));
    Suite.check(orders.findByCustomerAndNumberGreaterThan("ada", 0, first.nextPageable()).getContent(), saved.subList(4, 5));
    Order paid = new Order("ada", 0, Set.of("paid"), saved.get(0).version());
    orders.save(paid);
    try {
      orders.save(paid);
      throw new AssertionError("a stale version was saved");
    } catch (OptimisticLockingFailureException expected) {
      Suite.check(orders.count(), 5L);
    }
  }
}
