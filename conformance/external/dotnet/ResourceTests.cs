using System.Net;
using Microsoft.Azure.Cosmos;
using Microsoft.Azure.Cosmos.Scripts;
using Xunit;
using static Conformance.NoSql;

namespace Conformance;

public class ResourceTests
{
    [Theory, Modes]
    public async Task ADatabaseIsDroppedAndMadeAgain(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode);
        await DropAndRecreate(client);
    }

    internal static async Task DropAndRecreate(CosmosClient client)
    {
        var name = NewName();
        // Fewer writes each time, so that the old session token is ahead of the new container.
        foreach (var count in new[] { 9, 3, 1 })
        {
            Database database = await client.CreateDatabaseIfNotExistsAsync(name);
            Container container = await database.CreateContainerIfNotExistsAsync("items", "/pk");
            Assert.Empty(await container.Query<Item>("SELECT * FROM c"));
            var items = await container.Fill(count);
            SameItems(items, await container.Query<Item>("SELECT * FROM c"));
            await database.DeleteAsync();
            await Refused(HttpStatusCode.NotFound, () => database.ReadAsync());
        }
    }

    [Theory, Modes]
    public async Task AClientFollowsAContainerThatAnotherMadeAgain(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode);
        using var other = Server.Shared.Connect(mode);
        var container = await client.NewContainer();
        await container.Fill(9);
        await container.Through(other).DeleteContainerAsync();
        await container.Through(other).Database.CreateContainerAsync(container.Id, "/pk");
        await Refused(HttpStatusCode.NotFound, () => container.ReadItemAsync<Item>("i0", new("p0")));
        SameItems(await container.Fill(2), await container.Query<Item>("SELECT * FROM c"));
    }

    [Theory, Modes]
    public async Task ThroughputIsSharedOrAContainersOwn(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode);
        var database = await client.NewDatabase(throughput: 500);
        var shared = await database.CreateContainerAsync("shared", "/pk");
        Assert.Equal("true", shared.Headers["x-ms-share-throughput"]);
        Assert.Equal(500, await database.ReadThroughputAsync());
        Assert.Null(await shared.Container.ReadThroughputAsync());
        Container own = await database.CreateContainerAsync("own", "/pk", 400);
        await own.ReplaceThroughputAsync(700);
        Assert.Equal(700, await own.ReadThroughputAsync());
        var created = await own.CreateItemAsync(new Item("1", "a"));
        Assert.Contains("documentsSize=", created.Headers["x-ms-resource-quota"]);
        Assert.Contains("documentsSize=", created.Headers["x-ms-resource-usage"]);
    }

    [Theory, Modes]
    public async Task ProceduresTriggersAndFunctionsRun(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode);
        var container = await client.NewContainer();
        var scripts = container.Scripts;
        var created = await scripts.CreateStoredProcedureAsync(new("add", """
            function (item, mustFail) {
              console.log('adding ' + item.id);
              __.createDocument(__.getSelfLink(), item, (error, made) => {
                if (error || mustFail) throw new Error('undone');
                getContext().getResponse().setBody(made.n);
              });
            }
            """));
        Assert.Equal("storedProcedures=1;", created.Headers["x-ms-resource-usage"]);
        Task<StoredProcedureExecuteResponse<int>> Add(Item item, bool mustFail) =>
            scripts.ExecuteStoredProcedureAsync<int>(
                "add", A, [item, mustFail], new() { EnableScriptLogging = true });
        var result = await Add(new Item("1", "a", 5), mustFail: false);
        Assert.Equal((5, "adding 1"), (result.Resource, result.ScriptLog));
        var error = await Refused(HttpStatusCode.BadRequest, () => Add(new Item("2", "a"), mustFail: true));
        Assert.Contains("undone", error.Message);

        await scripts.CreateTriggerAsync(new()
        {
            Id = "seven",
            TriggerType = TriggerType.Pre,
            TriggerOperation = TriggerOperation.Upsert,
            Body =
                "function () { const r = getContext().getRequest(); r.setBody({ ...r.getBody(), n: 7 }); }",
        });
        await container.UpsertItemAsync(new Item("3", "a"), A, new() { PreTriggers = ["seven"] });
        await scripts.CreateUserDefinedFunctionAsync(
            new() { Id = "twice", Body = "function (n) { return 2 * n; }" });
        Assert.Equal([10, 14], await container.Query<int>("SELECT VALUE udf.twice(c.n) FROM c ORDER BY c.n"));
    }

    [Theory, Modes]
    public async Task AResourceTokenReachesOnlyItsScope(ConnectionMode mode)
    {
        using var owner = Server.Shared.Connect(mode);
        var container = await owner.NewContainer();
        User user = await container.Database.CreateUserAsync("ada");
        PermissionProperties permission =
            await user.CreatePermissionAsync(new("own", PermissionMode.All, container, A));
        using var client =
            new CosmosClient(Server.Shared.Endpoint, permission.Token, new() { ConnectionMode = mode });
        var scoped = container.Through(client);
        var item = new Item("1", "a");
        await scoped.CreateItemAsync(item);
        Assert.Equal(item, await scoped.ReadItemAsync<Item>("1", A));
        Assert.Equal([item], await scoped.Query<Item>("SELECT * FROM c", A));
        await Refused(HttpStatusCode.Forbidden, () => scoped.CreateItemAsync(new Item("1", "b")));
    }

    [Theory, Modes]
    public async Task AWrongKeyIsUnauthorized(ConnectionMode mode)
    {
        var key = Convert.ToBase64String(new byte[64]);
        using var client = new CosmosClient(Server.Shared.Endpoint, key, new() { ConnectionMode = mode });
        await Refused(HttpStatusCode.Unauthorized, () => client.NewDatabase());
    }

    [Theory, Modes]
    public async Task AnEncryptionKeyHasItsCreationTime(ConnectionMode mode)
    {
        using var client = Server.Shared.Connect(mode);
        var database = await client.NewDatabase();
        var wrapping = new EncryptionKeyWrapMetadata("custom", "name", "value", "RSA-OAEP");
        await database.CreateClientEncryptionKeyAsync(
            new("key", "AEAD_AES_256_CBC_HMAC_SHA256", [1, 2], wrapping));
        ClientEncryptionKeyProperties key = await database.GetClientEncryptionKey("key").ReadAsync();
        Assert.NotNull(key.CreatedTime);
        Assert.Equal(key.LastModified, key.CreatedTime);
    }
}
