import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.time.Instant;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.function.IntConsumer;
import java.util.function.Supplier;
import java.util.stream.IntStream;

/** What the programs of this folder share; see harness/client-suite.mjs. */
final class Suite {
    static final String ENDPOINT = System.getenv("COSMOS_ENDPOINT");
    static final String KEY = System.getenv("COSMOS_KEY");
    static final int CALLERS = 32;
    private static final BufferedReader REPLIES = new BufferedReader(new InputStreamReader(System.in));

    interface Scenario { void run() throws Exception; }

    /** Ends the process, which the client's threads would keep alive after a failure. */
    static void exitAfter(Scenario scenario) {
        var main = Thread.currentThread();
        var onTimeout = new Thread(() -> {
            var late = new Throwable("The scenario was stopped here");
            late.setStackTrace(main.getStackTrace());
            late.printStackTrace();
        });
        Runtime.getRuntime().addShutdownHook(onTimeout);
        int code = 0;
        try {
            scenario.run();
        } catch (Throwable failure) {
            failure.printStackTrace();
            code = 1;
        }
        Runtime.getRuntime().removeShutdownHook(onTimeout);
        System.exit(code);
    }

    /** Has the harness change the server. */
    static void ask(String request) {
        System.out.println("! " + request);
        try {
            REPLIES.readLine();
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    static void check(Object actual, Object expected) {
        if (!Objects.equals(actual, expected)) throw new AssertionError(actual + " instead of " + expected);
    }

    static void eventually(Supplier<Object> actual, Object expected) throws InterruptedException {
        var deadline = Instant.now().plusSeconds(60);
        while (!expected.equals(actual.get()) && Instant.now().isBefore(deadline)) Thread.sleep(200);
        check(actual.get(), expected);
    }

    static void concurrently(IntConsumer caller) throws Exception {
        var pool = Executors.newFixedThreadPool(CALLERS);
        var calls = IntStream.range(0, CALLERS).<Callable<Object>>mapToObj(n -> Executors.callable(() -> caller.accept(n)));
        for (var outcome : pool.invokeAll(calls.toList())) outcome.get();
        pool.shutdown();
    }
}
