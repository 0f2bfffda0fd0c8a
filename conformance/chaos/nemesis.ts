import type { FaultClient } from '../harness/fault-client.ts';
import type { Links } from './links.ts';
import { CALM, type Weather } from './weather.ts';
import type { WeatherProxy } from './weather-proxy.ts';

export interface NemesisOptions {
  readonly faults: FaultClient;
  readonly regions: readonly string[];
  /** Between clients and regions. */
  readonly proxies: readonly WeatherProxy[];
  /** Between regions. */
  readonly links: Links;
  /** SIGKILL for all processes at once, and a start from what they left on disk. */
  readonly killAll: () => Promise<void>;
  /** A round has as many strikes as there are troubles. The first round has each trouble once. */
  readonly rounds: number;
  /** Whether the checkers have enough to judge. Until then, further troubles strike. */
  readonly hasEnough: () => boolean;
}

/** Ends a run in which the clients make no progress. */
const EXTRA_ROUNDS_MAX = 5;
const PEACE_MS_MAX = 1_000;
const TROUBLE_MS_MAX = 3_000;
/** Regions take two seconds to notice that another one has fallen silent. */
const LINK_TROUBLE_MS_MAX = 6_000;
const SKEW_MS_MAX = 3_600_000;

type Trouble = (options: NemesisOptions) => Promise<() => Promise<void>>;

/** How often each trouble struck until it was over: each of them once at least. */
export async function haunt(options: NemesisOptions): Promise<Map<string, number>> {
  const { rounds, hasEnough, links } = options;
  let isOver = false;
  const isDone = (played: number) => played >= rounds + (hasEnough() ? 0 : EXTRA_ROUNDS_MAX);
  const strikes = await Promise.all([
    hauntWith(TROUBLES, TROUBLE_MS_MAX, options, isDone).finally(() => {
      isOver = true;
    }),
    // What nobody tells the server of: at the same time as all the others.
    hauntWith(links.troubles, LINK_TROUBLE_MS_MAX, options, (played) => played >= 1 && isOver),
  ]);
  return new Map(strikes.flatMap((counts) => [...counts]));
}

/** One trouble after the other. */
async function hauntWith(
  troubles: Readonly<Record<string, Trouble>>,
  troubleMsMax: number,
  options: NemesisOptions,
  isDone: (playedRounds: number) => boolean,
): Promise<Map<string, number>> {
  const strikes = new Map<string, number>();
  const names = Object.keys(troubles);
  for (let number = 0; !isDone(number / names.length); number++) {
    await sleep(Math.random() * PEACE_MS_MAX);
    const name = names[number] ?? pick(names);
    const undo = await troubles[name]?.(options);
    strikes.set(name, (strikes.get(name) ?? 0) + 1);
    await sleep(200 + Math.random() * troubleMsMax);
    await undo?.();
  }
  return strikes;
}

const link = ({ regions }: NemesisOptions) => {
  const from = pick(regions);
  return { from, to: pick(regions.filter((name) => name !== from)) };
};

const fault =
  (body: (options: NemesisOptions) => Record<string, unknown>): Trouble =>
  (options) =>
    options.faults.add(body(options));

const weather =
  (change: Partial<Weather>): Trouble =>
  async ({ proxies }) => {
    const proxy = pick(proxies);
    proxy.weather = { ...CALM, ...change };
    return async () => {
      proxy.weather = CALM;
    };
  };

/** What the server does to itself, and what becomes of its clients. */
const TROUBLES = {
  'kill -9 of a region': async ({ faults, regions }) => {
    const region = pick(regions);
    await faults.kill(region);
    return () => faults.start(region);
  },
  'SIGSTOP of a region': fault(({ regions }) => ({ kind: 'pause', region: pick(regions) })),
  'kill -9 of everything': async ({ killAll }) => {
    await killAll();
    return async () => undefined;
  },
  cut: fault((options) => ({ kind: 'cut', ...link(options), direction: 'both' })),
  'cut one way': fault((options) => ({ kind: 'cut', ...link(options), direction: 'one' })),
  isolate: fault(({ regions }) => ({ kind: 'isolate', region: pick(regions) })),
  delay: fault((options) => ({ kind: 'delay', ...link(options), ms: 400, jitterMs: 600 })),
  duplicate: fault((options) => ({ kind: 'duplicate', ...link(options), probability: 0.3 })),
  reorder: fault((options) => ({ kind: 'reorder', ...link(options), probability: 0.3 })),
  skew: fault(({ regions }) => ({
    kind: 'skew',
    region: pick(regions),
    ms: Math.round((Math.random() - 0.5) * 2 * SKEW_MS_MAX),
  })),
  drift: fault(({ regions }) => ({ kind: 'drift', region: pick(regions), ppm: pick([-500, 500]) })),
  'slow clients': weather({ delayMs: 150 }),
  'broken connections': weather({ breakProbability: 0.02 }),
  'stalled connections': weather({ isStalled: true }),
} as const satisfies Record<string, Trouble>;

export function troubleNames(links: Links): string[] {
  return Object.keys({ ...TROUBLES, ...links.troubles });
}

function pick<T>(list: readonly T[]): T {
  const found = list[Math.floor(Math.random() * list.length)];
  if (found === undefined) throw new RangeError('nothing to pick from');
  return found;
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
