using Azure;
using Azure.Data.Tables;
using Xunit;

namespace Conformance;

public class TableTests
{
    readonly TableClient table = new(Server.Shared.ConnectionStringOf("table"), NoSql.NewName());

    public TableTests() => table.Create();

    [Fact]
    public void EveryTypeSurvivesAReadAndAQuery()
    {
        var entity = new TableEntity("a", "1")
        {
            ["Whole"] = 2.0,
            ["Fraction"] = 2.5,
            ["Int"] = 2,
            ["Long"] = long.MaxValue,
            ["Text"] = "ü",
            ["Flag"] = true,
            ["Guid"] = Guid.NewGuid(),
            ["At"] = new DateTimeOffset(2020, 1, 2, 3, 4, 5, TimeSpan.Zero).AddTicks(1234567),
            ["Bytes"] = new byte[] { 0, 255 },
        };
        table.AddEntity(entity);
        TableEntity[] copies = [table.GetEntity<TableEntity>("a", "1"), table.Query<TableEntity>().Single()];
        foreach (var copy in copies)
            Assert.All(entity, property => Assert.Equal(property.Value, copy[property.Key]));
    }

    [Fact]
    public void AMergeNeedsTheCurrentETag()
    {
        var etag = table.AddEntity(new TableEntity("a", "1") { ["X"] = 1 }).Headers.ETag!.Value;
        var change = new TableEntity("a", "1") { ["Y"] = 2 };
        table.UpdateEntity(change, etag);
        Assert.Equal(
            412, Assert.Throws<RequestFailedException>(() => table.UpdateEntity(change, etag)).Status);
        TableEntity merged = table.GetEntity<TableEntity>("a", "1");
        Assert.Equal((1, 2), (merged.GetInt32("X"), merged.GetInt32("Y")));
        table.DeleteEntity("a", "1");
        Assert.False(table.GetEntityIfExists<TableEntity>("a", "1").HasValue);
    }

    [Fact]
    public void ATransactionIsAtomicAndAQueryPages()
    {
        static TableTransactionAction Add(int n) =>
            new(TableTransactionActionType.Add, new TableEntity("a", $"{n:00}") { ["N"] = n });
        table.SubmitTransaction(Enumerable.Range(0, 10).Select(Add));
        var error =
            Assert.Throws<TableTransactionFailedException>(() => table.SubmitTransaction([Add(10), Add(0)]));
        Assert.Equal((409, 1), (error.Status, error.FailedTransactionActionIndex));
        var pages = table.Query<TableEntity>("PartitionKey eq 'a' and N ge 3", maxPerPage: 3).AsPages();
        Assert.Equal(
            ["3,4,5", "6,7,8", "9"], pages.Select(page => string.Join(',', page.Values.Select(e => e["N"]))));
    }
}
