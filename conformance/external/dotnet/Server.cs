using System.Diagnostics;
using System.Net.Http.Json;
using System.Security.Cryptography;
using System.Text;
using Microsoft.Azure.Cosmos;
using Newtonsoft.Json.Linq;
using Xunit;

namespace Conformance;

/// <summary>A running server, as its ready line describes it.</summary>
public class Server(JObject ready)
{
    /// <summary>The server of run.mjs: three regions, no flags.</summary>
    public static readonly Server Shared = new(JObject.Parse(Variable("CONFORMANCE_SERVER")));

    static readonly HttpClient Http = new();

    static string Key => (string)Shared.Ready["key"]!;

    protected JObject Ready { get; set; } = ready;

    public string Endpoint => (string)Ready["endpoint"]!;
    public string Certificate => (string)Ready["certificate"]!;
    public string ConnectionString => $"AccountEndpoint={Endpoint};AccountKey={Key};";

    public string ConnectionStringOf(string api) => (string)Ready["apis"]![api]!;

    public string Region(int index) => (string)Ready["regions"]![index]!["name"]!;

    public string AddressOfRegion(int index) =>
        new Uri((string)Ready["regions"]![index]!["endpoint"]!).Authority;

    public CosmosClient Connect(ConnectionMode mode, CosmosClientOptions? options = null)
    {
        options ??= new();
        options.ConnectionMode = mode;
        return new CosmosClient(ConnectionString, options);
    }

    public async Task<JObject> Manage(string path, object body)
    {
        using var response = await Http.PostAsJsonAsync($"{Ready["management"]}{path}", body);
        var text = await response.Content.ReadAsStringAsync();
        Assert.True(response.IsSuccessStatusCode, text);
        return JObject.Parse(text);
    }

    public async Task Split(Container container)
    {
        var result = await Manage("split", new { container = $"{container.Database.Id}/{container.Id}" });
        Assert.True((bool)result["isDone"]!);
    }

    public async Task MoveToOtherShard(Container container, string range)
    {
        var name = $"{container.Database.Id}/{container.Id}";
        var shards = JArray.Parse(await Http.GetStringAsync($"{Ready["management"]}shards")).ToList();
        var shard = shards.FindIndex(each => each["ranges"]![name]?.Values<string>().Contains(range) != true);
        Assert.True((bool)(await Manage("move", new { container = name, range, shard }))["isDone"]!);
    }

    /// <summary>The client cannot create such a container, but applications still have them.</summary>
    public async Task CreateContainerWithoutKey(string database, string id)
    {
        var date = DateTime.UtcNow.ToString("r");
        var signed = Encoding.UTF8.GetBytes($"post\ncolls\ndbs/{database}\n{date.ToLowerInvariant()}\n\n");
        var signature = Convert.ToBase64String(HMACSHA256.HashData(Convert.FromBase64String(Key), signed));
        using var request = new HttpRequestMessage(HttpMethod.Post, $"{Endpoint}dbs/{database}/colls");
        request.Content = JsonContent.Create(new { id });
        request.Headers.Add("x-ms-date", date);
        request.Headers.Add("x-ms-version", "2018-09-17");
        var token = Uri.EscapeDataString($"type=master&ver=1.0&sig={signature}");
        request.Headers.TryAddWithoutValidation("authorization", token);
        (await Http.SendAsync(request)).EnsureSuccessStatusCode();
    }

    protected static string Variable(string name) =>
        Environment.GetEnvironmentVariable(name)
        ?? throw new InvalidOperationException("Run these tests with `npm run test:external dotnet`.");
}

/// <summary>A server for one test, on ports that a restart can take again.</summary>
public sealed class OwnServer : Server, IAsyncDisposable
{
    static int lastPort = Random.Shared.Next(20_000, 30_000);

    readonly string data = Directory.CreateTempSubdirectory("orrery-dotnet-").FullName;
    readonly int port = Interlocked.Add(ref lastPort, 20);
    readonly string[] flags;
    Process? process;

    OwnServer(string[] flags) : base([]) => this.flags = flags;

    public static async Task<OwnServer> Start(params string[] flags)
    {
        var server = new OwnServer(flags);
        // This process trusts only the shared server's authority.
        var tls = Directory.CreateDirectory(Path.Join(server.data, "tls")).FullName;
        foreach (var file in Directory.GetFiles(Path.GetDirectoryName(Shared.Certificate)!))
            File.Copy(file, Path.Join(tls, Path.GetFileName(file)));
        await server.Launch();
        return server;
    }

    public static async Task<OwnServer> StartUntrusted()
    {
        var server = new OwnServer([]);
        await server.Launch();
        return server;
    }

    public async Task KillAndRestart()
    {
        await Kill();
        await Launch();
    }

    public async ValueTask DisposeAsync()
    {
        await Kill();
        Directory.Delete(data, recursive: true);
    }

    async Task Launch()
    {
        string[] command = ["start", "--json", "--apis=sql", $"--port={port}", $"--data={data}", .. flags];
        var info =
            new ProcessStartInfo(Variable("CONFORMANCE_NODE"), [Variable("CONFORMANCE_MAIN"), .. command]);
        info.RedirectStandardOutput = true;
        process = Process.Start(info)!;
        var line = await process.StandardOutput.ReadLineAsync();
        Ready = JObject.Parse(line ?? throw new IOException("The server ended before it was ready."));
    }

    async Task Kill()
    {
        process!.Kill(entireProcessTree: true);
        await process.WaitForExitAsync();
    }
}
