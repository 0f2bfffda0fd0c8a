using System.Net;
using Microsoft.Azure.Cosmos;
using Xunit;
using static Conformance.NoSql;

namespace Conformance;

/// <summary>Each of these tests starts a server with flags of its own.</summary>
[Trait("Form", "Long")]
public class DeploymentTests
{
    static CosmosClientOptions In(string region) => new() { ApplicationPreferredRegions = [region] };

    [Theory, Modes("Strong"), Modes("BoundedStaleness"), Modes("Session")]
    [Modes("ConsistentPrefix"), Modes("Eventual")]
    public async Task AnotherRegionReadsWhatTheLevelPromises(ConnectionMode mode, string level)
    {
        await using var server =
            await OwnServer.Start("--write=single", $"--consistency={level}", "--latency=20");
        using var writer = server.Connect(mode);
        using var reader = server.Connect(mode, In(server.Region(1)));
        Assert.Equal(level, (await reader.ReadAccountAsync()).Consistency.DefaultConsistencyLevel.ToString());
        var container = await writer.NewContainer();
        var remote = container.Through(reader);
        await container.CreateItemAsync(new Item("1", "a"));
        await server.Manage("faults/quiesce", new { });
        for (var n = 1; n <= 10; n++)
        {
            var written = await container.UpsertItemAsync(new Item("1", "a", n));
            var token = level == "Session" ? written.Headers.Session : null;
            async Task<bool> IsRead() =>
                (await remote.ReadItemAsync<Item>("1", A, new() { SessionToken = token })).Resource.n == n;
            if (level is "Strong" or "Session") Assert.True(await IsRead());
            else await Eventually(IsRead);
        }
        Assert.Equal([10], await remote.Query<int>("SELECT VALUE c.n FROM c"));
        var read = await remote.ReadItemAsync<Item>("1", A);
        Assert.Contains($"//{server.AddressOfRegion(1)}/", read.Diagnostics.ToString());
    }

    [Fact]
    public async Task TwoSettingsNeedNoTrustInTheCertificate()
    {
        await using var server = await OwnServer.StartUntrusted();
        using var direct =
            new CosmosClient($"{server.ConnectionString}DisableServerCertificateValidation=True;");
        using var gateway = server.Connect(ConnectionMode.Gateway);
        foreach (var client in new[] { direct, gateway })
        {
            var container = await client.NewContainer();
            SameItems(await container.Fill(3), await container.Query<Item>("SELECT * FROM c"));
        }
    }

    [Theory, Modes]
    public async Task AThrottledWriteIsRefusedOrRetried(ConnectionMode mode)
    {
        await using var server = await OwnServer.Start("--rate-limit");
        using var patient = server.Connect(mode);
        using var hasty = server.Connect(mode, new() { MaxRetryAttemptsOnRateLimitedRequests = 0 });
        var container = await patient.NewContainer(400);
        var large = new { id = "large", pk = "a", text = new string('x', 1_000_000) };
        var error = await Refused(HttpStatusCode.TooManyRequests, async () =>
        {
            for (var tries = 0; tries < 20; tries++) await container.Through(hasty).UpsertItemAsync(large);
        });
        Assert.Equal(3200, error.SubStatusCode);
        Assert.True(error.RetryAfter > TimeSpan.Zero);
        SameItems(await container.Fill(20), await container.Query<Item>("SELECT * FROM c WHERE c.n >= 0"));
    }

    [Theory, Modes("failover", 1), Modes("offline", 0)]
    public async Task AClientFollowsTheWriteRegion(ConnectionMode mode, string action, int region)
    {
        await using var server = await OwnServer.Start("--write=single");
        using var client = server.Connect(
            mode, new() { ApplicationPreferredRegions = [server.Region(0), server.Region(1)] });
        var container = await client.NewContainer();
        var before = await container.Fill(7);
        await server.Manage("faults/quiesce", new { });
        await server.Manage($"regions/{action}", new { region = server.Region(region) });
        var after = await container.Fill(7, first: 7);
        SameItems([.. before, .. after], await container.Query<Item>("SELECT * FROM c"));
        var written = await container.CreateItemAsync(new Item("1", "a"));
        Assert.Contains($"//{server.AddressOfRegion(1)}/", written.Diagnostics.ToString());
    }

    [Theory, Modes]
    public async Task AClientOutlivesARestart(ConnectionMode mode)
    {
        await using var server = await OwnServer.Start();
        using var client = server.Connect(mode);
        var container = await client.NewContainer();
        var before = await container.Fill(14);
        SameItems(before, await container.QueryByTokens<Item>(
            "SELECT * FROM c ORDER BY c.n", 4, server.KillAndRestart));
        var after = await container.Fill(7, first: 14);
        SameItems([.. before, .. after], await container.Query<Item>("SELECT * FROM c"));
    }

    [Theory, Modes]
    public async Task WorkersServeRangesThatMoveAndSplit(ConnectionMode mode)
    {
        await using var server = await OwnServer.Start("--regions=West US", "--workers=2");
        using var client = server.Connect(mode);
        var container = await client.NewContainer(SeveralRanges);
        var items = await container.Fill(30);
        Assert.Equal(items, await container.QueryByTokens<Item>("SELECT * FROM c ORDER BY c.n", 4));
        await server.MoveToOtherShard(container, range: "0");
        items = [.. items, .. await container.Fill(14, first: 30)];
        SameItems(
            items, await container.QueryByTokens<Item>("SELECT * FROM c", 4, () => server.Split(container)));
        await ResourceTests.DropAndRecreate(client);
    }

    [Theory, Modes]
    public async Task ADatabaseIsMadeAgainUnderOneWriteRegionAndStrictRules(ConnectionMode mode)
    {
        await using var server = await OwnServer.Start("--write=single", "--strict");
        using var client = server.Connect(mode);
        await ResourceTests.DropAndRecreate(client);
    }
}
