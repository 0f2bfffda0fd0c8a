using System.Net;
using Microsoft.Azure.Cosmos;
using Microsoft.Azure.Cosmos.Linq;
using Xunit;
using static Conformance.NoSql;

namespace Conformance;

public class QueryTests
{
    [Theory, Modes(400), Modes(SeveralRanges)]
    public async Task LinqFiltersSortsAndAggregates(ConnectionMode mode, int throughput)
    {
        using var client = Server.Shared.Connect(mode);
        var container = await client.NewContainer(throughput);
        var items = await container.Fill(30);
        var stored = container.GetItemLinqQueryable<Item>();
        IQueryable<long> Page(IQueryable<Item> source) => source
            .Where(item => item.n > 3 && item.id.StartsWith("i1")).OrderByDescending(item => item.n)
            .Select(item => item.n * 2).Skip(2).Take(5);
        Assert.Equal(Page(items.AsQueryable()), await Page(stored).ToFeedIterator().ToList());
        Assert.Equal(30, await stored.CountAsync());
        Assert.Equal<long>(435, await stored.Select(item => item.n).SumAsync());
        Assert.Equal(14.5, await stored.Select(item => item.n).AverageAsync());
        Assert.Equal(7, (await stored.Select(item => item.pk).Distinct().ToFeedIterator().ToList()).Count);
        var groups = stored.GroupBy(item => item.pk, (pk, group) => new { pk, count = group.Count() });
        Assert.Equal(
            items.CountBy(item => item.pk).ToDictionary(),
            (await groups.ToFeedIterator().ToList()).ToDictionary(group => group.pk, group => group.count));
    }

    [Theory, Modes(400), Modes(SeveralRanges)]
    public async Task ASortedQueryResumesFromItsTokenOverTiesAndTypes(ConnectionMode mode, int throughput)
    {
        using var client = Server.Shared.Connect(mode);
        var container = await client.NewContainer(throughput);
        object?[] values = [null, false, true, -1.5, 2, 1234567890123456789, "", "b"];
        var ranks = Enumerable.Range(0, 32).Select(n => n % values.Length).ToArray();
        await Task.WhenAll(ranks.Select((rank, n) =>
            container.CreateItemAsync(new { id = $"{n}", pk = $"{n}", n = rank, v = values[rank] })));
        foreach (var (direction, sign) in new[] { ("ASC", 1), ("DESC", -1) })
        {
            var rows = await container.QueryByTokens<Item>($"SELECT * FROM c ORDER BY c.v {direction}", 3);
            Assert.Equal(ranks.OrderBy(rank => sign * rank), rows.Select(row => (int)row.n));
            Assert.Distinct(rows);
        }
    }

    [Theory, Modes("SELECT * FROM c"), Modes("SELECT * FROM c ORDER BY c.n")]
    public async Task ARangeMaySplitBetweenTwoPages(ConnectionMode mode, string sql)
    {
        using var client = Server.Shared.Connect(mode);
        var container = await client.NewContainer();
        var items = await container.Fill(30);
        SameItems(items, await container.QueryByTokens<Item>(sql, 4, () => Server.Shared.Split(container)));

        using var iterator = container.GetItemQueryIterator<Item>(sql, null, new() { MaxItemCount = 4 });
        var first = await iterator.ReadNextAsync();
        await Server.Shared.Split(container);
        SameItems(items, [.. first, .. await iterator.ToList()]);
        var more = await container.Fill(7, first: 30);
        SameItems([.. items, .. more], await container.Query<Item>(sql));
    }

    [Theory, Modes]
    public async Task AFullLastPageHasNoToken(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode);
        var container = await client.NewContainer();
        await container.Fill(3);
        foreach (var sql in new[] { null, "SELECT * FROM c", "SELECT * FROM c ORDER BY c.n" })
        {
            var page = await container.GetItemQueryIterator<Item>(sql, null, new() { MaxItemCount = 3 })
                .ReadNextAsync();
            Assert.Equal((sql, 3, null), (sql, page.Count, page.ContinuationToken));
        }
        var containers = await container.Database
            .GetContainerQueryIterator<ContainerProperties>((string?)null, null, new() { MaxItemCount = 1 })
            .ReadNextAsync();
        Assert.Equal((1, null), (containers.Count, containers.ContinuationToken));
    }

    [Theory, Modes]
    public async Task FunctionsReadWhatDotNetWrites(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode);
        var container = await client.NewContainer();
        var at = new DateTimeOffset(1998, 5, 4, 15, 30, 10, TimeSpan.FromHours(-8));
        await container.CreateItemAsync(new { id = "1", pk = "a", at });
        var parts = await container.Query<int[]>(
            "SELECT VALUE [DateTimePart('yyyy', c.at), DateTimePart('hh', c.at)] FROM c");
        Assert.Equal([1998, 23], Assert.Single(parts));
        Assert.Equal([true], await container.Query<bool>("SELECT VALUE IS_BOOLEAN(true) FROM c"));
    }

    [Theory, Modes(400), Modes(SeveralRanges)]
    public async Task RankingKeepsItemsWithoutTheText(ConnectionMode mode, int throughput)
    {
        using var client = Server.Shared.Connect(mode);
        var container = await client.NewContainer(throughput);
        var items = await container.Fill(4);
        SameItems(items, await container.Query<Item>(
            "SELECT TOP 5 * FROM c ORDER BY RANK FullTextScore(c.absent, 'x')"));
    }

    [Theory, Modes]
    public async Task ASyntaxErrorIsABadRequest(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode);
        var container = await client.NewContainer();
        var error = await Refused(HttpStatusCode.BadRequest, () => container.Query<Item>("SELECT * FORM c"));
        Assert.Contains("SC1001", error.Message);
    }
}
