using System.Net;
using System.Reflection;
using Microsoft.Azure.Cosmos;
using Xunit;
using Xunit.Sdk;

[assembly: CollectionBehavior(MaxParallelThreads = 2)]

namespace Conformance;

public record Item(string id, string pk, long n = 0);

/// <summary>Runs a theory once in each connection mode, which precedes the given arguments.</summary>
public sealed class ModesAttribute(params object[] arguments) : DataAttribute
{
    static readonly ConnectionMode[] All = [ConnectionMode.Direct, ConnectionMode.Gateway];

    public override IEnumerable<object[]> GetData(MethodInfo method) =>
        All.Select(mode => (object[])[mode, .. arguments]);
}

/// <summary>What the tests of the NoSQL API share.</summary>
public static class NoSql
{
    /// <summary>A container with this throughput starts with several ranges.</summary>
    public const int SeveralRanges = 20_000;

    public static readonly PartitionKey A = new("a");

    public static string NewName() => $"t{Guid.NewGuid():N}";

    public static async Task<Database> NewDatabase(this CosmosClient client, int? throughput = null) =>
        await client.CreateDatabaseAsync(NewName(), throughput);

    public static async Task<Container> NewContainer(this CosmosClient client, int? throughput = null) =>
        await (await client.NewDatabase()).CreateContainerAsync("items", "/pk", throughput);

    public static async Task<Container> NewContainer(
        this CosmosClient client, ContainerProperties properties) =>
        await (await client.NewDatabase()).CreateContainerAsync(properties);

    /// <summary>The same container, through another client.</summary>
    public static Container Through(this Container container, CosmosClient client) =>
        client.GetContainer(container.Database.Id, container.Id);

    /// <summary>Creates items with `n` from `first` on, over seven partition keys.</summary>
    public static async Task<Item[]> Fill(this Container container, int count, int first = 0)
    {
        var items = Enumerable.Range(first, count).Select(n => new Item($"i{n}", $"p{n % 7}", n)).ToArray();
        await Task.WhenAll(items.Select(item => container.CreateItemAsync(item)));
        return items;
    }

    public static async Task<List<T>> ToList<T>(this FeedIterator<T> iterator)
    {
        var rows = new List<T>();
        while (iterator.HasMoreResults) rows.AddRange(await iterator.ReadNextAsync());
        return rows;
    }

    public static Task<List<T>> Query<T>(this Container container, string sql, PartitionKey? key = null) =>
        container.GetItemQueryIterator<T>(sql, null, new() { PartitionKey = key }).ToList();

    /// <summary>Reads each page with a new iterator and the last token, as a web API does.</summary>
    public static async Task<List<T>> QueryByTokens<T>(
        this Container container, string sql, int pageSize, Func<Task>? afterFirstPage = null)
    {
        var rows = new List<T>();
        string? token = null;
        for (var pages = 1; pages < 200; pages++)
        {
            using var iterator =
                container.GetItemQueryIterator<T>(sql, token, new() { MaxItemCount = pageSize });
            var page = await iterator.ReadNextAsync();
            rows.AddRange(page);
            token = page.ContinuationToken;
            if (token == null) return rows;
            if (pages == 1 && afterFirstPage != null) await afterFirstPage();
        }
        throw new XunitException($"The pages of `{sql}` do not end.");
    }

    public static async Task<CosmosException> Refused(HttpStatusCode status, Func<Task> request)
    {
        var error = await Assert.ThrowsAnyAsync<CosmosException>(request);
        Assert.True(error.StatusCode == status, error.Message);
        return error;
    }

    public static async Task Eventually(Func<Task<bool>> condition)
    {
        using var deadline = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        while (!await condition()) await Task.Delay(50, deadline.Token);
    }

    public static void SameItems(IEnumerable<Item> expected, IEnumerable<Item> actual) =>
        Assert.Equal(expected.OrderBy(item => item.n), actual.OrderBy(item => item.n));
}
