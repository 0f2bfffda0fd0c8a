import com.azure.cosmos.CosmosClientBuilder;
import com.azure.cosmos.models.CosmosPatchOperations;
import com.azure.cosmos.models.PartitionKey;
import com.azure.spring.data.cosmos.config.AbstractCosmosConfiguration;
import com.azure.spring.data.cosmos.config.CosmosConfig;
import com.azure.spring.data.cosmos.core.query.CosmosPageRequest;
import com.azure.spring.data.cosmos.exception.CosmosAccessException;
import com.azure.spring.data.cosmos.repository.config.EnableCosmosRepositories;
import java.util.*;
import java.util.stream.IntStream;
import org.springframework.context.annotation.*;
import org.springframework.data.domain.Sort;
import shop.Orders;
import shop.Orders.Order;

/** `SpringData direct|gateway`: a repository of Spring Data Cosmos. */
@Configuration
@EnableCosmosRepositories(basePackages = "shop")
public class SpringData extends AbstractCosmosConfiguration {
    static final String DATABASE = UUID.randomUUID().toString();
    static boolean isGateway;

    @Bean
    public CosmosClientBuilder builder() {
        var builder = new CosmosClientBuilder().endpoint(Suite.ENDPOINT).key(Suite.KEY);
        return isGateway ? builder.gatewayMode() : builder;
    }

    @Bean
    public CosmosConfig cosmosConfig() { return CosmosConfig.builder().build(); }

    @Override
    protected String getDatabaseName() { return DATABASE; }

    static Order order(int n) {
        var order = new Order();
        order.id = "" + n;
        order.customer = "c" + n % 8;
        order.total = n;
        return order;
    }

    static List<Integer> totals(List<Order> orders) { return orders.stream().map(order -> order.total).toList(); }

    public static void main(String[] args) {
        isGateway = args[0].equals("gateway");
        Suite.exitAfter(() -> {
            var orders = new AnnotationConfigApplicationContext(SpringData.class).getBean(Orders.class);
            Suite.concurrently(n -> {
                var saved = orders.save(order(n));
                Suite.check(orders.findById(saved.id, new PartitionKey(saved.customer)).get()._etag, saved._etag);
            });
            orders.saveAll(IntStream.range(32, 40).mapToObj(SpringData::order).toList());
            Suite.check(totals(orders.findByTotalGreaterThanOrderByTotalDesc(36)), List.of(39, 38, 37));
            Suite.check(List.of(orders.count(), orders.countByCustomer("c1"), orders.sumOf("c0")), List.of(40L, 5L, 80L));

            var page = orders.findAll(new CosmosPageRequest(0, 7, null, Sort.by("total")));
            var found = new ArrayList<>(page.getContent());
            for (var changes = List.of("split", "split").iterator(); page.hasNext(); found.addAll(page.getContent())) {
                if (changes.hasNext()) Suite.ask(changes.next() + " " + DATABASE + "/orders");
                page = orders.findAll(page.nextPageable());
            }
            Suite.check(totals(found), IntStream.range(0, 40).boxed().toList());

            var stale = orders.findById("1").get();
            var increment = CosmosPatchOperations.create().increment("/total", 10);
            Suite.check(orders.save("1", new PartitionKey("c1"), Order.class, increment).total, 11);
            try {
                orders.save(stale);
                throw new AssertionError("a stale version was saved");
            } catch (CosmosAccessException error) {
                Suite.check(error.getCosmosException().getStatusCode(), 412);
            }
            orders.deleteAll();
            Suite.check(orders.count(), 0L);
        });
    }
}
