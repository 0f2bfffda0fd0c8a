// Latencies of several servers at half of Orrery's highest rate.

/** As shares of the measured time. Orrery's warm-up reaches a checkpoint, whose code V8 must compile too. */
const WARM_UP = { upsert: 1 / 4, read: 1 / 15, control: 1 / 20 };
const PEAK = 1 / 10;

/**
 * Returns `{ title, peer, latencies }`, with a row for upserts and one for reads. Each server runs without a pause
 * for `longSeconds`, and a percentile covers all requests of that time.
 * @param {object} setup `servers` are Orrery and perhaps a baseline. `peakOf(server, name, seconds)` gives the
 *   operations a second at full load, and `runAt(server, name, rate, seconds)` gives `{ p50Ms, p99Ms }`.
 * @param {import('../parts.mjs').Settings} settings
 */
export async function compareLatencies({ title, peer, servers, control, peakOf, runAt }, settings) {
  const { longSeconds: seconds, wants, save } = settings;
  const figures = { title, peer, latencies: [] };
  for (const name of ['upsert', 'read'].filter(wants)) {
    let rate;
    const measure = async (server) => {
      await peakOf(server, name, seconds * WARM_UP[server === control ? 'control' : name]);
      // The baseline makes this run too, so that both builds are equally warm.
      const peak = server === control ? undefined : await peakOf(server, name, seconds * PEAK);
      rate ??= peak / 2;
      const { p50Ms, p99Ms } = await runAt(server, name, rate, seconds);
      return { name: server.name, p50Ms, p99Ms };
    };
    const [ours, theirs] = [await measure(servers[0]), await measure(control)];
    const baseline = servers[1] && (await measure(servers[1]));
    figures.latencies.push({ name, rate, seconds, ours, control: theirs, baseline });
    await save(figures);
  }
  return figures;
}
