using System.Net;
using Microsoft.Azure.Cosmos;
using Newtonsoft.Json.Linq;
using Xunit;
using static Conformance.NoSql;

namespace Conformance;

public class ItemTests
{
    [Theory, Modes]
    public async Task CreateReadReplaceUpsertDelete(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode);
        var container = await client.NewContainer();
        var item = new Item("ü 1", "a", 1);
        var created = await container.CreateItemAsync(item);
        Assert.Equal(HttpStatusCode.Created, created.StatusCode);
        Assert.True(created.RequestCharge > 0);
        await Refused(HttpStatusCode.Conflict, () => container.CreateItemAsync(item));
        var read = await container.ReadItemAsync<Item>(item.id, A);
        Assert.Equal((item, created.ETag), (read.Resource, read.ETag));
        Assert.Equal(mode == ConnectionMode.Direct, read.Diagnostics.ToString().Contains("rntbd://"));
        using var same =
            await container.ReadItemStreamAsync(item.id, A, new() { IfNoneMatchEtag = read.ETag });
        Assert.Equal(HttpStatusCode.NotModified, same.StatusCode);

        var ifUnchanged = new ItemRequestOptions { IfMatchEtag = read.ETag };
        Task Replace() => container.ReplaceItemAsync(item with { n = 2 }, item.id, A, ifUnchanged);
        await Replace();
        await Refused(HttpStatusCode.PreconditionFailed, Replace);
        var upserted =
            await container.UpsertItemAsync(item, A, new() { EnableContentResponseOnWrite = false });
        Assert.Equal((HttpStatusCode.OK, null), (upserted.StatusCode, upserted.Resource));
        await container.DeleteItemAsync<Item>(item.id, A);
        await Refused(HttpStatusCode.NotFound, () => container.ReadItemAsync<Item>(item.id, A));
    }

    [Theory, Modes]
    public async Task AnItemMayHaveUpToTwoMegabytes(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode);
        var container = await client.NewContainer();
        Task Create(string id, int size) =>
            container.CreateItemAsync(new { id, pk = "a", s = new string('x', size) });
        await Create("1", 1_900_000);
        Assert.Equal(
            1_900_000, ((string)(await container.ReadItemAsync<JObject>("1", A)).Resource["s"]!).Length);
        await Refused(HttpStatusCode.RequestEntityTooLarge, () => Create("2", 2_200_000));
    }

    [Theory, Modes]
    public async Task PatchAppliesItsOperationsIfItsFilterMatches(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode);
        var container = await client.NewContainer();
        await container.CreateItemAsync(new { id = "1", pk = "a", n = 1, tags = new[] { "x" }, old = 5 });
        PatchOperation[] operations =
        [
            PatchOperation.Increment("/n", 2),
            PatchOperation.Add("/tags/-", "y"),
            PatchOperation.Move("/old", "/new"),
        ];
        var ifOne = new PatchItemRequestOptions { FilterPredicate = "FROM c WHERE c.n = 1" };
        JObject item = await container.PatchItemAsync<JObject>("1", A, operations, ifOne);
        Assert.Equal(
            (3, "y", 5, null), ((int)item["n"]!, (string)item["tags"]![1]!, (int)item["new"]!, item["old"]));
        await Refused(HttpStatusCode.PreconditionFailed, () =>
            container.PatchItemAsync<Item>("1", A, operations, ifOne));
    }

    [Theory, Modes]
    public async Task LongIntegersStayExact(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode);
        var container = await client.NewContainer();
        var item = new Item("1", "a", 1234567890123456789);
        await container.CreateItemAsync(item);
        await container.CreateItemAsync(new Item("2", "a", item.n + 1));
        var query =
            new QueryDefinition("SELECT c.id, c.pk, c.n FROM c WHERE c.n = @n").WithParameter("@n", item.n);
        Assert.Equal([item], await container.GetItemQueryIterator<Item>(query).ToList());
        Assert.Equal([$"{item.n}"], await container.Query<string>(
            "SELECT VALUE ToString(c.n) FROM c WHERE c.id = '1'"));
        await container.PatchItemAsync<Item>("1", A, [PatchOperation.Set("/n", long.MaxValue)]);
        await container.PatchItemAsync<Item>("1", A, [PatchOperation.Set("/other", 1)]);
        Assert.Equal(long.MaxValue, (await container.ReadItemAsync<Item>("1", A)).Resource.n);
        Assert.Equal(
            [item.n + 1, long.MaxValue], await container.Query<long>("SELECT VALUE c.n FROM c ORDER BY c.n"));
    }

    [Theory, Modes]
    public async Task ABatchIsAtomic(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode);
        var container = await client.NewContainer();
        using var done = await container.CreateTransactionalBatch(A)
            .CreateItem(new Item("1", "a")).PatchItem("1", [PatchOperation.Increment("/n", 4)]).ReadItem("1")
            .ExecuteAsync();
        Assert.Equal(new Item("1", "a", 4), done.GetOperationResultAtIndex<Item>(2).Resource);
        using var failed = await container.CreateTransactionalBatch(A)
            .CreateItem(new Item("2", "a")).CreateItem(new Item("1", "a")).ExecuteAsync();
        Assert.Equal(
            [HttpStatusCode.FailedDependency, HttpStatusCode.Conflict], failed.Select(r => r.StatusCode));
        Assert.Equal(["1"], await container.Query<string>("SELECT VALUE c.id FROM c"));
    }

    [Theory, Modes]
    public async Task BulkWritesReachEveryRangeAndFailOneByOne(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode, new() { AllowBulkExecution = true });
        var container = await client.NewContainer(SeveralRanges);
        var items = await container.Fill(300);
        var duplicate = Refused(HttpStatusCode.Conflict, () => container.CreateItemAsync(items[0]));
        var more = await container.Fill(20, first: 300);
        await duplicate;
        SameItems([.. items, .. more], await container.Query<Item>("SELECT * FROM c"));
        var keys = items[..20].Select(item => (item.id, new PartitionKey(item.pk))).ToList();
        SameItems(items[..20], await container.ReadManyItemsAsync<Item>(keys));
    }

    [Theory, Modes]
    public async Task HierarchicalKeysAreQueriedByPrefix(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode);
        var properties = new ContainerProperties("items", ["/pk", "/id"]);
        Container container =
            await (await client.NewDatabase()).CreateContainerAsync(properties, SeveralRanges);
        var items = await container.Fill(21);
        var key = new PartitionKeyBuilder().Add("p1").Add("i8").Build();
        Assert.Equal(items[8], await container.ReadItemAsync<Item>("i8", key));
        var prefix = new PartitionKeyBuilder().Add("p1").Build();
        SameItems(
            items.Where(item => item.pk == "p1"), await container.Query<Item>("SELECT * FROM c", prefix));
    }

    [Theory, Modes]
    public async Task AContainerWithoutAKeyIsPartitionedByTheSystemProperty(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode);
        var database = await client.NewDatabase();
        await Server.Shared.CreateContainerWithoutKey(database.Id, "old");
        var container = database.GetContainer("old");
        await container.CreateItemAsync(new { id = "1", n = 1 }, PartitionKey.None);
        await container.CreateItemAsync(new { id = "1", n = 2, _partitionKey = "a" }, A);
        Assert.Equal([1], await container.Query<int>("SELECT VALUE c.n FROM c", PartitionKey.None));
        Assert.Equal(2, (await container.ReadItemAsync<Item>("1", A)).Resource.n);
    }

    [Theory, Modes]
    public async Task ExpiryCountsFromTheTimeToLiveProperty(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode);
#pragma warning disable CS0612 // The client marks the property obsolete.
        var container = await client.NewContainer(
            new ContainerProperties("items", "/pk") { DefaultTimeToLive = 60, TimeToLivePropertyPath = "/n" }
        );
        Assert.Equal("/n", (await container.ReadContainerAsync()).Resource.TimeToLivePropertyPath);
#pragma warning restore CS0612
        var now = DateTimeOffset.UtcNow.ToUnixTimeSeconds();
        await container.CreateItemAsync(new Item("old", "a", now - 120));
        await container.CreateItemAsync(new Item("new", "a", now));
        Assert.Equal(["new"], await container.Query<string>("SELECT VALUE c.id FROM c"));
    }
}
