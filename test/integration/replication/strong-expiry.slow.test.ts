import { afterEach, expect, test } from 'vitest';
import { checkLinearizable, type TimedOperation } from '../../checkers/linearizability.ts';
import { runs } from '../../kit/properties.ts';
import { PATH, RegionDeployment, type RegionDeploymentOptions } from '../../kit/region-deployment.ts';

const STRONG = { level: 'Strong', stalenessOperations: 100_000, stalenessSeconds: 300 } as const;
const SCOPE = { path: PATH, partitionKey: ['p'] };

let deployment: RegionDeployment;

async function open(options: RegionDeploymentOptions = {}): Promise<void> {
  deployment = await RegionDeployment.open({ consistency: STRONG, container: { defaultTtl: 2 }, ...options });
}

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

const read = (name: string) => deployment.until(deployment.read(name, 'x'));

async function values(name: string): Promise<unknown[]> {
  const spec = { query: 'SELECT VALUE c["value"] FROM c', parameters: [] };
  const { rows } = await deployment.items(name).query({ ...SCOPE, spec });
  return rows.map((row) => JSON.parse(String(row)));
}

test('an item that one region has reported as expired is shown by no other', async () => {
  await open({ link: { delayMs: 150 } });
  await deployment.until(deployment.write('A', 'x', 1));
  while ((await read('A')) !== undefined) await deployment.run(5);
  expect(await read('B')).toBeUndefined();
  expect(await deployment.until(values('C'))).toEqual([]);
});

test('an item does not expire while its renewal is in flight', async () => {
  await open();
  await deployment.until(deployment.write('A', 'x', 1));
  await deployment.run(1_500);
  deployment.isolate('B');
  const body = Buffer.from('{"id":"x","pk":"p","value":2}');
  const renewing = deployment.items('A').replace({ ...SCOPE, id: 'x' }, body);
  await deployment.run(800);
  expect(await read('B')).toBe(1);
  expect(await deployment.until(values('B'))).toEqual([1]);
  deployment.heal();
  await deployment.until(renewing);
});

test('items expire on time while a region is down, and stay expired if clocks are set back', async () => {
  await open();
  deployment.crash('C');
  await deployment.run(5_000);
  // One item is flushed when it expires, and the other is still dirty.
  for (const ttl of [1, 5]) {
    const body = Buffer.from(JSON.stringify({ id: 'x', pk: 'p', value: 1, ttl }));
    await deployment.until(deployment.items('A').create({ ...SCOPE, body }));
    await deployment.run(ttl * 1_000 - 100);
    expect(await read('B')).toBe(1);
    await deployment.run(400);
    expect(await read('B')).toBeUndefined();
  }
  for (const name of ['A', 'B']) deployment.machine(name).setSkew(-10_000);
  for (const name of ['A', 'B']) expect(await read(name)).toBeUndefined();
});

test('a write region without peers expires items, also after a restart', async () => {
  await open({ regions: ['A', 'B'] });
  deployment.crash('A');
  await deployment.until(deployment.changes.takeOffline('A'));
  await deployment.run(5_000);
  await deployment.until(deployment.write('B', 'x', 1));
  deployment.crash('B');
  await deployment.start('B');
  await deployment.run(2_500);
  expect(await read('B')).toBeUndefined();
});

test('expiry keeps working when the level is raised to Strong and lowered again', async () => {
  const session = { ...STRONG, level: 'Session' } as const;
  const change = (consistency: typeof STRONG | typeof session) =>
    deployment.until(
      deployment.directory.execute({ kind: 'changeConsistency', consistency, isUnsafe: false }),
    );
  await open({ consistency: session });
  deployment.crash('C');
  await deployment.until(deployment.write('A', 'x', 1));
  await deployment.run(5_000);
  await change(STRONG);
  await deployment.run(5_000);
  expect(await read('B')).toBeUndefined();
  await deployment.until(deployment.write('A', 'x', 2));
  await change(session);
  deployment.crash('A');
  await deployment.run(2_100);
  expect(await read('B')).toBeUndefined();
});

/** What a client did with a lock, or saw of it. */
interface Use extends TimedOperation {
  readonly kind: 'take' | 'renew' | 'shown' | 'there' | 'gone' | 'expiry';
  readonly value: string;
}

/** The state is the lock's value, or empty. Each value may expire once, at any time: see `expiryOf`. */
const LOCK = {
  initial: '',
  isObserving: ({ kind }: Use) => kind === 'shown' || kind === 'there' || kind === 'gone',
  apply(state: string, { kind, value }: Use): string | undefined {
    const isHeld = state !== '';
    if (kind === 'take') return isHeld ? undefined : value;
    if (kind === 'renew') return isHeld ? value : undefined;
    if (kind === 'expiry') return state === value ? '' : undefined;
    return { shown: state === value, there: isHeld, gone: !isHeld }[kind] ? state : undefined;
  },
};

/** Not before a second has passed, less what a clock that is set forward takes from it. */
function expiryOf({ invokedAtMs, value }: Use): Use {
  return { kind: 'expiry', value, invokedAtMs: invokedAtMs + 500, completedAtMs: Number.POSITIVE_INFINITY };
}

async function look(name: string, isQuery: boolean): Promise<Pick<Use, 'kind' | 'value'>> {
  const value = isQuery ? (await values(name))[0] : await deployment.read(name, 'x');
  return value === undefined ? { kind: 'gone', value: '' } : { kind: 'shown', value: String(value) };
}

async function write(kind: 'take' | 'renew', value: string): Promise<Use[]> {
  const items = deployment.items(deployment.names[0] as string);
  const body = Buffer.from(JSON.stringify({ id: 'x', pk: 'p', value }));
  const invokedAtMs = deployment.runtime.elapsedMs;
  const writing =
    kind === 'take' ? items.create({ ...SCOPE, body }) : items.replace({ ...SCOPE, id: 'x' }, body);
  const code = await writing.then(
    () => undefined,
    (error: { readonly code: string }) => error.code,
  );
  const use = { kind, value, invokedAtMs, completedAtMs: deployment.runtime.elapsedMs };
  if (code === 'Conflict') return [{ ...use, kind: 'there' }];
  if (code === 'NotFound') return [{ ...use, kind: 'gone' }];
  return [code === undefined ? use : { ...use, completedAtMs: Number.POSITIVE_INFINITY }, expiryOf(use)];
}

async function trouble(): Promise<void> {
  const { random, runtime, changes } = deployment;
  const [writer, ...others] = deployment.names as [string, ...string[]];
  const other = random.pick(others);
  const kind = random.pick(['skew', 'cut', 'isolate', 'crash', 'failover']);
  if (kind === 'skew') deployment.machine(random.pick(deployment.names)).setSkew(random.between(-250, 250));
  if (kind === 'cut') deployment.cut(writer, other);
  if (kind === 'isolate') deployment.isolate(other);
  if (kind === 'crash') deployment.crash(other);
  // A failover to a lagging region is refused.
  if (kind === 'failover') await changes.failOver(other).catch(() => undefined);
  await runtime.sleep(random.between(200, 3_000), 'trouble');
  deployment.heal();
  await deployment.launch(other);
  await runtime.sleep(3_000, 'calm');
}

test.each(Array.from({ length: runs(12) }, (_, seed) => seed))(
  'a lock is linearizable: seed %i',
  async (seed) => {
    await open({ seed, container: { defaultTtl: 1 }, link: { delayMs: 20 + 10 * seed, jitterMs: 20 } });
    const { random, runtime } = deployment;
    const history: Use[] = [];
    const endMs = runtime.elapsedMs + 30_000;
    const repeat = async (step: () => Promise<unknown>, pauseMsMax: number) => {
      while (runtime.elapsedMs < endMs) {
        await step();
        await runtime.sleep(random.between(1, pauseMsMax), 'pause');
      }
    };
    const watch = async (name: string) => {
      const invokedAtMs = runtime.elapsedMs;
      // A request to a region that loses power is never answered.
      const looking = deployment.isUp(name)
        ? look(name, random.chance(0.3)).catch(() => undefined)
        : undefined;
      const seen = await Promise.race([looking, runtime.sleep(1_000, 'patience')]);
      if (seen) history.push({ ...seen, invokedAtMs, completedAtMs: runtime.elapsedMs });
    };
    let count = 0;
    const use = async () => history.push(...(await write(random.pick(['take', 'renew']), `v${++count}`)));
    const watchers = deployment.names.map((name) => repeat(() => watch(name), 60));
    await deployment.until(Promise.all([...watchers, repeat(use, 1_500), repeat(trouble, 100)]));
    expect(history.filter(({ kind }) => kind === 'take').length, 'it was free again').toBeGreaterThan(1);
    expect(checkLinearizable(history, LOCK)).toBe('linearizable');
  },
);
