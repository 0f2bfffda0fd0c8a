import static org.springframework.data.mongodb.core.aggregation.Aggregation.group;
import static org.springframework.data.mongodb.core.aggregation.Aggregation.newAggregation;
import static org.springframework.data.mongodb.core.query.Criteria.where;
import static org.springframework.data.mongodb.core.query.Query.query;

import com.mongodb.client.MongoClient;
import com.mongodb.client.MongoClients;
import java.math.BigDecimal;
import java.util.Date;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.dao.DuplicateKeyException;
import org.springframework.dao.OptimisticLockingFailureException;
import org.springframework.data.annotation.Id;
import org.springframework.data.annotation.Version;
import org.springframework.data.domain.Page;
import org.springframework.data.domain.PageRequest;
import org.springframework.data.domain.Pageable;
import org.springframework.data.domain.Sort;
import org.springframework.data.geo.Box;
import org.springframework.data.geo.Distance;
import org.springframework.data.geo.GeoResults;
import org.springframework.data.geo.Metrics;
import org.springframework.data.geo.Point;
import org.springframework.data.mongodb.MongoDatabaseFactory;
import org.springframework.data.mongodb.MongoTransactionManager;
import org.springframework.data.mongodb.config.AbstractMongoClientConfiguration;
import org.springframework.data.mongodb.core.MongoTemplate;
import org.springframework.data.mongodb.core.geo.GeoJsonPoint;
import org.springframework.data.mongodb.core.index.CompoundIndex;
import org.springframework.data.mongodb.core.index.GeoSpatialIndexType;
import org.springframework.data.mongodb.core.index.GeoSpatialIndexed;
import org.springframework.data.mongodb.core.index.IndexInfo;
import org.springframework.data.mongodb.core.index.Indexed;
import org.springframework.data.mongodb.core.index.TextIndexed;
import org.springframework.data.mongodb.core.mapping.Document;
import org.springframework.data.mongodb.core.mapping.Field;
import org.springframework.data.mongodb.core.mapping.FieldType;
import org.springframework.data.mongodb.core.query.TextCriteria;
import org.springframework.data.mongodb.core.query.Update;
import org.springframework.data.mongodb.repository.MongoRepository;
import org.springframework.data.mongodb.repository.support.MongoRepositoryFactory;
import org.springframework.transaction.support.TransactionTemplate;

/** A Spring Data application whose indexes come from annotations. Its argument is the connection string. */
public final class Shop {
  static String uri;

  @Document("stores")
  @CompoundIndex(name = "city_takings", def = "{city: 1, takings: -1}")
  public record Store(
      @Id String id,
      @Version Long version,
      @Indexed(unique = true, partialFilter = "{number: {$type: 'long'}}") Long number,
      String city,
      @TextIndexed String about,
      @Field(targetType = FieldType.DECIMAL128) BigDecimal takings,
      @GeoSpatialIndexed Point onPlan) {}

  @Document("vans")
  public record Van(
      @Id String id,
      @GeoSpatialIndexed(type = GeoSpatialIndexType.GEO_2DSPHERE) GeoJsonPoint at,
      @Indexed(expireAfter = "1d") Date seen) {}

  public interface Stores extends MongoRepository<Store, String> {
    Optional<Store> findByNumber(long number);

    Page<Store> findByCity(String city, Pageable page);

    List<Store> findByOnPlanNear(Point point);

    List<Store> findByOnPlanWithinOrderByNumber(Box box);

    List<Store> findAllBy(TextCriteria words);
  }

  public interface Vans extends MongoRepository<Van, String> {
    GeoResults<Van> findByAtNear(Point point, Distance distance);
  }

  @Configuration
  public static class Settings extends AbstractMongoClientConfiguration {
    @Override
    protected String getDatabaseName() {
      return "spring";
    }

    @Override
    protected boolean autoIndexCreation() {
      return true;
    }

    @Override
    protected Set<Class<?>> getInitialEntitySet() {
      return Set.of(Store.class, Van.class);
    }

    @Bean
    @Override
    public MongoClient mongoClient() {
      return MongoClients.create(uri);
    }

    @Bean
    TransactionTemplate transactions(MongoDatabaseFactory factory) {
      return new TransactionTemplate(new MongoTransactionManager(factory));
    }
  }

  public static void main(String[] args) {
    uri = args[0];
    // The second start finds the indexes of the first.
    new AnnotationConfigApplicationContext(Settings.class).close();
    try (var context = new AnnotationConfigApplicationContext(Settings.class)) {
      var template = context.getBean(MongoTemplate.class);
      var repositories = new MongoRepositoryFactory(template);
      var stores = repositories.getRepository(Stores.class);
      check(indexesOf(template, Store.class), List.of("Store_TextIndex", "_id_", "city_takings", "number", "onPlan"));
      check(indexesOf(template, Van.class), List.of("_id_", "at", "seen"));
      useStores(stores, template);
      useTransactions(stores, template, context.getBean(TransactionTemplate.class));
      useVans(repositories.getRepository(Vans.class));
    }
  }

  static void useStores(Stores stores, MongoTemplate template) {
    stores.saveAll(List.of(store(1L, "Oslo", "fresh apples", 0), store(2L, "Oslo", "old books", 10), store(3L, "Rome", "an apple a day", 20)));
    // The partial index leaves out the stores without a number.
    stores.saveAll(List.of(store(null, "Pisa", "maps", 100), store(null, "Pisa", "maps", 110)));
    expectFailure(DuplicateKeyException.class, () -> stores.save(store(1L, "Bern", "clocks", 5)));
    Page<Store> page = stores.findByCity("Oslo", PageRequest.of(0, 1, Sort.by("takings").descending()));
    check(List.of(numbersOf(page.getContent()), page.getTotalElements()), List.of(List.of(2L), 2L));
    check(numbersOf(stores.findByOnPlanNear(new Point(12, 12))).subList(0, 3), List.of(2L, 3L, 1L));
    check(numbersOf(stores.findByOnPlanWithinOrderByNumber(new Box(new Point(5, 5), new Point(25, 25)))), List.of(2L, 3L));
    check(numbersOf(stores.findAllBy(TextCriteria.forDefaultLanguage().matching("apple"))).stream().sorted().toList(), List.of(1L, 3L));
    var sums = template.aggregate(newAggregation(Store.class, group().sum("takings").as("sum")), org.bson.Document.class);
    check(sums.getUniqueMappedResult().get("sum").toString(), "242.50");
    Store stale = stores.findByNumber(1).orElseThrow();
    stores.save(stale);
    expectFailure(OptimisticLockingFailureException.class, () -> stores.save(stale));
  }

  static void useTransactions(Stores stores, MongoTemplate template, TransactionTemplate transactions) {
    Runnable transfer = () -> {
      template.updateFirst(query(where("number").is(2L)), new Update().inc("takings", BigDecimal.ONE.negate()), Store.class);
      template.updateFirst(query(where("number").is(3L)), new Update().inc("takings", BigDecimal.ONE), Store.class);
    };
    transactions.executeWithoutResult(status -> transfer.run());
    transactions.executeWithoutResult(status -> {
      transfer.run();
      status.setRollbackOnly();
    });
    check(stores.findByNumber(2).orElseThrow().takings(), new BigDecimal("9.50"));
    check(stores.findByNumber(3).orElseThrow().takings(), new BigDecimal("21.50"));
  }

  static void useVans(Vans vans) {
    vans.insert(new Van("Oslo", new GeoJsonPoint(10.75, 59.91), new Date()));
    vans.insert(new Van("Drammen", new GeoJsonPoint(10.20, 59.74), new Date()));
    vans.insert(new Van("Rome", new GeoJsonPoint(12.50, 41.90), new Date()));
    var near = vans.findByAtNear(new GeoJsonPoint(10.75, 59.91), Distance.of(100, Metrics.KILOMETERS)).getContent();
    check(near.stream().map(one -> one.getContent().id() + " " + Math.round(one.getDistance().getValue())).toList(), List.of("Oslo 0", "Drammen 36"));
  }

  static Store store(Long number, String city, String about, int place) {
    return new Store(null, null, number, city, about, new BigDecimal(place + ".50"), new Point(place, place));
  }

  static List<Long> numbersOf(List<Store> stores) {
    return stores.stream().map(Store::number).toList();
  }

  static List<String> indexesOf(MongoTemplate template, Class<?> entity) {
    return template.indexOps(entity).getIndexInfo().stream().map(IndexInfo::getName).sorted().toList();
  }

  static void expectFailure(Class<? extends RuntimeException> expected, Runnable work) {
    try {
      work.run();
    } catch (RuntimeException error) {
      if (expected.isInstance(error)) return;
      throw error;
    }
    throw new AssertionError("expected " + expected.getSimpleName());
  }

  static void check(Object actual, Object expected) {
    if (!Objects.equals(actual, expected)) throw new AssertionError("expected " + expected + ", but got " + actual);
  }
}
