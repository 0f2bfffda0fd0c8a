// Two Hangfire servers share queued, continued, delayed, recurring and failing jobs. Each must run once.
using System.Collections.Concurrent;
using Hangfire;
using Hangfire.Logging;
using Hangfire.Mongo;
using Hangfire.Mongo.Migration.Strategies;
using Hangfire.Mongo.Migration.Strategies.Backup;
using Hangfire.Storage;

const int Queued = 40;
// Hangfire.Mongo refuses to set up any empty database until a migration strategy is chosen.
var options = new MongoStorageOptions
{
    MigrationOptions = new()
    {
        MigrationStrategy = new MigrateMongoMigrationStrategy(),
        BackupStrategy = new CollectionMongoBackupStrategy(),
    },
};
GlobalConfiguration.Configuration.UseLogProvider(new Problems()).UseMongoStorage(args[0], "hangfire", options);
var monitor = JobStorage.Current.GetMonitoringApi();
var expected = Enumerable.Range(0, Queued).Select(n => $"job {n}").ToList();
var ids = expected.Take(Queued / 2).Select(name => BackgroundJob.Enqueue(() => Work.Run(name))).ToList();
BackgroundJob.ContinueJobWith(ids[0], () => Work.Run("continued"));
BackgroundJob.Schedule(() => Work.Run("delayed"), TimeSpan.FromMilliseconds(1));
BackgroundJob.Delete(BackgroundJob.Schedule(() => Work.Run("deleted"), TimeSpan.FromMilliseconds(1)));
var failing = BackgroundJob.Enqueue(() => Work.FailOnce());
RecurringJob.AddOrUpdate("yearly", () => Work.Run("recurring"), Cron.Yearly());

using (new BackgroundJobServer())
using (new BackgroundJobServer())
{
    Await("two servers", () => monitor.Servers().Count == 2);
    foreach (var name in expected.Skip(Queued / 2)) BackgroundJob.Enqueue(() => Work.Run(name));
    RecurringJob.TriggerJob("yearly");
    Await("the failure", () => monitor.FailedCount() == 1);
    BackgroundJob.Requeue(failing);
    expected.AddRange(["continued", "delayed", "recurring", "requeued"]);
    Await("all jobs", () => monitor.SucceededListCount() >= expected.Count);
}

var runs = Work.Runs.ToList();
Check(runs.Order().SequenceEqual(expected.Order()), $"these jobs ran: {string.Join(", ", runs.Order())}");
Check(runs.IndexOf("job 0") < runs.IndexOf("continued"), "the continuation ran before its parent");
var totals = monitor.GetStatistics();
var counts = (totals.Succeeded, totals.Deleted, totals.Failed, totals.Enqueued, totals.Recurring, totals.Servers);
Check(counts == (expected.Count, 1, 0, 0, 1, 0), $"the statistics are {counts}");
using var connection = JobStorage.Current.GetConnection();
Check(connection.GetRecurringJobs().Single().LastJobState == "Succeeded", "the recurring job has no result");
Check(Problems.Logged.IsEmpty, $"Hangfire logged: {string.Join("\n", Problems.Logged)}");

static void Check(bool condition, string message)
{
    if (condition) return;
    Console.Error.WriteLine(message);
    Environment.Exit(1);
}

static void Await(string what, Func<bool> isDone)
{
    for (var end = DateTime.UtcNow.AddMinutes(2); !isDone(); Thread.Sleep(200))
        Check(DateTime.UtcNow < end, $"waited in vain for {what}: {string.Join("\n", Problems.Logged)}");
}

public static class Work
{
    public static readonly ConcurrentQueue<string> Runs = new();
    static int attempts;

    public static void Run(string name) => Runs.Enqueue(name);

    [AutomaticRetry(Attempts = 0, LogEvents = false)]
    public static void FailOnce()
    {
        if (Interlocked.Increment(ref attempts) == 1) throw new InvalidOperationException("first attempt");
        Run("requeued");
    }
}

/// Hangfire logs a storage error and tries again, which would hide it.
sealed class Problems : ILogProvider, ILog
{
    public static readonly ConcurrentQueue<string> Logged = new();

    public ILog GetLogger(string name) => this;

    public bool Log(LogLevel level, Func<string>? message, Exception? exception = null)
    {
        var isProblem = level >= LogLevel.Error || exception is MongoDB.Driver.MongoException;
        if (message is not null && isProblem) Logged.Enqueue($"{message()} {exception}");
        return true;
    }
}
