package shop;

import com.azure.spring.data.cosmos.core.mapping.Container;
import com.azure.spring.data.cosmos.core.mapping.PartitionKey;
import com.azure.spring.data.cosmos.repository.CosmosRepository;
import com.azure.spring.data.cosmos.repository.Query;
import java.util.List;
import org.springframework.data.annotation.Id;
import org.springframework.data.annotation.Version;
import org.springframework.data.repository.query.Param;

/** In a package, because Spring scans one for repositories. */
public interface Orders extends CosmosRepository<Orders.Order, String> {
    @Container(containerName = "orders", ru = "12000")
    class Order {
        @Id public String id;
        @PartitionKey public String customer;
        public int total;
        @Version public String _etag;
    }

    List<Order> findByTotalGreaterThanOrderByTotalDesc(int total);

    long countByCustomer(String customer);

    @Query("SELECT VALUE SUM(c.total) FROM c WHERE c.customer = @customer")
    long sumOf(@Param("customer") String customer);
}
