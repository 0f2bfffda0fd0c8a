using System.Collections.Concurrent;
using System.Net;
using Microsoft.Azure.Cosmos;
using Xunit;
using static Conformance.NoSql;

namespace Conformance;

public class ChangeFeedTests
{
    [Theory, Modes]
    public async Task TheIteratorEndsAt304AndResumesAfterASplit(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode);
        var container = await client.NewContainer();
        var start = ChangeFeedStartFrom.Beginning();
        async Task<List<Item>> ReadNew()
        {
            var options = new ChangeFeedRequestOptions { PageSizeHint = 4 };
            using var iterator =
                container.GetChangeFeedIterator<Item>(start, ChangeFeedMode.LatestVersion, options);
            var changes = new List<Item>();
            while (true)
            {
                var page = await iterator.ReadNextAsync();
                start = ChangeFeedStartFrom.ContinuationToken(page.ContinuationToken);
                if (page.StatusCode == HttpStatusCode.NotModified) return changes;
                changes.AddRange(page);
            }
        }
        SameItems(await container.Fill(10), await ReadNew());
        Assert.Empty(await ReadNew());
        await Server.Shared.Split(container);
        SameItems(await container.Fill(10, first: 10), await ReadNew());
    }

    [Theory, Modes]
    public async Task TheProcessorDeliversEveryItemAcrossASplit(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode);
        var container = await client.NewContainer();
        Container leases = await container.Database.CreateContainerAsync("leases", "/id");
        var seen = new ConcurrentDictionary<string, Item>();
        Task Handle(IReadOnlyCollection<Item> changes, CancellationToken _)
        {
            foreach (var item in changes) seen[item.id] = item;
            return Task.CompletedTask;
        }
        var processor = container.GetChangeFeedProcessorBuilder<Item>("copy", Handle)
            .WithInstanceName("one")
            .WithLeaseContainer(leases).WithPollInterval(TimeSpan.FromMilliseconds(100))
            .WithStartTime(DateTime.MinValue.ToUniversalTime()).Build();
        var before = await container.Fill(10);
        await processor.StartAsync();
        await Eventually(() => Task.FromResult(seen.Count == 10));
        await Server.Shared.Split(container);
        var after = await container.Fill(10, first: 10);
        await Eventually(() => Task.FromResult(seen.Count == 20));
        SameItems([.. before, .. after], seen.Values);

        var estimator = container.GetChangeFeedEstimator("copy", leases);
        async Task<long> Lag() =>
            (await estimator.GetCurrentStateIterator().ToList()).Sum(s => s.EstimatedLag);
        await Eventually(async () => await Lag() == 0);
        await processor.StopAsync();
        await container.Fill(3, first: 20);
        Assert.Equal(3, await Lag());
    }
}
