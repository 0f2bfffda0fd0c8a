using MongoDB.Driver;
using MongoDB.Driver.Linq;
using Xunit;

namespace Conformance;

public sealed class MongoTests : IDisposable
{
    public record Order(int Id, string Customer, decimal Total, long Ticks = 0, DateTime At = default);

    readonly MongoClient client = new(Server.Shared.ConnectionStringOf("mongo"));
    readonly IMongoCollection<Order> orders;

    public MongoTests() => orders = client.GetDatabase(NoSql.NewName()).GetCollection<Order>("orders");

    public void Dispose() => client.Dispose();

    [Fact]
    public async Task DocumentsKeepTheirTypesThroughUpdates()
    {
        var order = new Order(
            1, "ada", 12.50m, long.MaxValue - 1, new DateTime(2020, 1, 2, 3, 4, 5, DateTimeKind.Utc));
        await orders.InsertOneAsync(order);
        await orders.UpdateOneAsync(
            o => o.Id == 1, Builders<Order>.Update.Inc(o => o.Ticks, 1).Inc(o => o.Total, 0.1m));
        var updated = await orders.Find(o => o.Id == 1).SingleAsync();
        Assert.Equal(order with { Ticks = long.MaxValue, Total = 12.6m }, updated);
        Assert.Equal(1, (await orders.DeleteManyAsync(o => o.Customer == "ada")).DeletedCount);
    }

    [Fact]
    public async Task LinqGroupsAndCursorsPage()
    {
        var all = Enumerable.Range(0, 30).Select(n => new Order(n, $"c{n % 3}", n)).ToList();
        await orders.InsertManyAsync(all);
        IQueryable<decimal> Totals(IQueryable<Order> source) => source
            .Where(o => o.Total > 4)
            .GroupBy(o => o.Customer).Select(g => g.Sum(o => o.Total)).OrderBy(sum => sum);
        Assert.Equal(Totals(all.AsQueryable()), await Totals(orders.AsQueryable()).ToListAsync());
        var found =
            await orders.Find(o => true, new FindOptions { BatchSize = 4 }).SortBy(o => o.Id).ToListAsync();
        Assert.Equal(all.Select(o => o.Id), found.Select(o => o.Id));
    }

    [Fact]
    public async Task AUniqueIndexRefusesADuplicate()
    {
        var keys = Builders<Order>.IndexKeys.Ascending(o => o.Customer);
        await orders.Indexes.CreateOneAsync(new CreateIndexModel<Order>(keys, new() { Unique = true }));
        await orders.InsertOneAsync(new Order(1, "ada", 1));
        var error = await Assert.ThrowsAsync<MongoWriteException>(
            () => orders.InsertOneAsync(new Order(2, "ada", 1)));
        Assert.Equal(ServerErrorCategory.DuplicateKey, error.WriteError.Category);
    }

    [Fact]
    public async Task AChangeStreamShowsOnlyCommittedTransactions()
    {
        await orders.InsertOneAsync(new Order(0, "ada", 0));
        using var stream = await orders.WatchAsync();
        using var session = await client.StartSessionAsync();
        session.StartTransaction();
        await orders.InsertOneAsync(session, new Order(1, "ada", 1));
        await session.AbortTransactionAsync();
        session.StartTransaction();
        await orders.InsertManyAsync(session, [new Order(2, "ada", 2), new Order(3, "ada", 3)]);
        await session.CommitTransactionAsync();
        var ids = new List<int>();
        await NoSql.Eventually(async () =>
        {
            await stream.MoveNextAsync();
            ids.AddRange(stream.Current.Select(change => change.FullDocument.Id));
            return ids.Count >= 2;
        });
        Assert.Equal([2, 3], ids.Order());
    }

    [Fact]
    public async Task AWrongPasswordIsRefused()
    {
        var url = new MongoUrlBuilder(Server.Shared.ConnectionStringOf("mongo")) { Password = "wrong" };
        using var stranger = new MongoClient(url.ToMongoUrl());
        await Assert.ThrowsAsync<MongoAuthenticationException>(() => stranger.ListDatabaseNamesAsync());
    }
}
