import com.mongodb.ConnectionString;
import com.mongodb.MongoClientSettings;
import com.mongodb.client.MongoClients;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.bson.UuidRepresentation;
import org.jobrunr.jobs.lambdas.JobRequest;
import org.jobrunr.jobs.lambdas.JobRequestHandler;
import org.jobrunr.jobs.mappers.JobMapper;
import org.jobrunr.jobs.states.StateName;
import org.jobrunr.scheduling.JobRequestScheduler;
import org.jobrunr.server.BackgroundJobServer;
import org.jobrunr.server.BackgroundJobServerConfiguration;
import org.jobrunr.storage.StorageProvider;
import org.jobrunr.storage.nosql.mongo.MongoDBStorageProvider;
import org.jobrunr.utils.mapper.gson.GsonJsonMapper;

/** `Pair URI URI`: two JobRunr servers, each with its own connection string, run 100 jobs once each. */
public class Pair {
    static final int JOBS = 100;
    static final Queue<Integer> runs = new ConcurrentLinkedQueue<>();

    public static class Note implements JobRequest {
        int n;

        public Class<Handler> getJobRequestHandler() { return Handler.class; }
    }

    public static class Handler implements JobRequestHandler<Note> {
        public void run(Note note) { runs.add(note.n); }
    }

    public static void main(String[] uris) throws Exception {
        var mapper = new GsonJsonMapper();
        var storages = new ArrayList<StorageProvider>();
        for (var uri : uris) {
            var settings = MongoClientSettings.builder().applyConnectionString(new ConnectionString(uri))
                .uuidRepresentation(UuidRepresentation.STANDARD).build();
            var storage = new MongoDBStorageProvider(MongoClients.create(settings));
            storage.setJobMapper(new JobMapper(mapper));
            storages.add(storage);
        }
        for (int n = 0; n < JOBS; n++) {
            var note = new Note();
            note.n = n;
            new JobRequestScheduler(storages.get(n % 2)).enqueue(note);
        }
        awaitAll(storages, StateName.ENQUEUED);
        for (var storage : storages) {
            var options = BackgroundJobServerConfiguration.usingStandardBackgroundJobServerConfiguration();
            new BackgroundJobServer(storage, mapper, null, options.andPollIntervalInSeconds(5)).start();
        }
        awaitAll(storages, StateName.SUCCEEDED);
        System.out.printf("%d jobs ran %d times%n", Set.copyOf(runs).size(), runs.size());
        System.exit(runs.size() == JOBS && Set.copyOf(runs).size() == JOBS ? 0 : 1);
    }

    static void awaitAll(Iterable<StorageProvider> storages, StateName state) throws InterruptedException {
        var end = Instant.now().plusSeconds(120);
        for (var storage : storages) {
            while (storage.countJobs(state) < JOBS) {
                if (Instant.now().isAfter(end)) {
                    System.out.printf("%d jobs are %s%n", storage.countJobs(state), state);
                    System.exit(1);
                }
                Thread.sleep(200);
            }
        }
    }
}
