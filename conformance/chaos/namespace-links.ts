import { execFile } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { Links } from './links.ts';

const ENTRY = new URL('./namespace-entry.mjs', import.meta.url);
/** As namespaces.sh numbers them and their ports: 1 is our own. */
const FIRST_NUMBER = 2;
const PORTS_PER_NAMESPACE = 10_000;
/** Of a line of /proc/net/tcp: the other side's port, if the connection is established. */
const ESTABLISHED = /^ *\d+: \S+ \w+:(\w+) 01 /gm;

/** One way between two namespaces, by their numbers. */
interface Way {
  readonly from: number;
  readonly to: number;
}

/** Commands of `tc` for a device. */
type Queueing = (device: string) => readonly string[];

interface Slowness {
  readonly name: string;
  readonly queueing: Queueing;
}

/** Unlike a full queue or a missing route it does not tell the sender. */
const BLACK_HOLE: Queueing = (device) => [`qdisc add dev ${device} root blackhole`];

/** What delays, loses and reorders packets: the first that the kernel has. */
const SLOWNESSES: readonly Slowness[] = [
  {
    name: 'tc netem',
    queueing: (device) => [`qdisc add dev ${device} root netem delay 150ms 50ms loss 10% reorder 25%`],
  },
  {
    // Packets wait only behind others, and the last bits of their TCP timestamp (a millisecond) stand in for
    // chance: of eight, two take a narrower lane and are overtaken, and one is lost.
    name: 'tc htb, as the kernel has no netem',
    queueing: (device) => [
      `qdisc add dev ${device} root handle 1: htb default 1`,
      ...['256kbit', '32kbit', '256kbit'].map(
        (rate, lane) =>
          `class add dev ${device} parent 1: classid 1:${lane + 1} htb rate ${rate} burst 1 cburst 1`,
      ),
      `qdisc add dev ${device} parent 1:3 blackhole`,
      `filter add dev ${device} parent 1: protocol ip u32 match u8 2 3 at 47 flowid 1:2`,
      `filter add dev ${device} parent 1: protocol ip u32 match u8 5 7 at 47 flowid 1:3`,
    ],
  },
];

/** Each region in a network namespace of its own: what becomes of packets is the kernel's work. */
export class NamespaceLinks implements Links {
  readonly dependencies: string;
  readonly env: Links['env'];
  readonly troubles: Links['troubles'];
  readonly harm = { what: 'packets lost', count: 0 };

  private constructor(regions: readonly string[], slowness: Slowness) {
    this.dependencies = `network namespaces and veth; delay, loss and reordering by ${slowness.name}`;
    const byRegion = Object.fromEntries(regions.map((name, place) => [name, pathOf(FIRST_NUMBER + place)]));
    this.env = {
      NODE_OPTIONS: `--import=${ENTRY.href}`,
      CHAOS_NAMESPACES_BY_REGION: JSON.stringify(byRegion),
    };
    const any = () => connectedWay(regions.length);
    this.troubles = {
      'slow link': async () => this.#queue(andBack(await any()), slowness.queueing),
      'black hole one way': async () => this.#queue([await any()], BLACK_HOLE),
      'link down': async () => cut(andBack(await any())),
      'black hole': async () => this.#queue(andBack(await any()), BLACK_HOLE),
    };
  }

  /** Why not, where this process does not run within namespaces.sh or nothing can slow its links. */
  static async open(regions: readonly string[]): Promise<NamespaceLinks | string> {
    if (process.env.CHAOS_WHY_PROXIES !== undefined) return process.env.CHAOS_WHY_PROXIES;
    const way = { from: FIRST_NUMBER, to: FIRST_NUMBER + 1 };
    for (const slowness of SLOWNESSES) {
      const [tried] = await Promise.allSettled([queue(way, slowness.queueing)]);
      // Some of its commands may have been taken, or none.
      await unqueue(way).catch(() => undefined);
      if (tried.status === 'fulfilled') return new NamespaceLinks(regions, slowness);
    }
    return 'tc can use neither netem nor htb';
  }

  /** The namespaces end with this process. */
  async close(): Promise<void> {}

  async #queue(ways: readonly Way[], queueing: Queueing): Promise<() => Promise<void>> {
    for (const way of ways) await queue(way, queueing);
    return async () => {
      for (const way of ways) {
        const lost = await unqueue(way);
        this.harm.count += lost;
      }
    };
  }
}

async function queue({ from, to }: Way, queueing: Queueing): Promise<void> {
  for (const command of queueing(`to${to}`)) await inside(from, `tc ${command}`);
}

/** How many packets were lost meanwhile. */
async function unqueue({ from, to }: Way): Promise<number> {
  const statistics = await inside(from, `tc -statistics qdisc show dev to${to}`);
  await inside(from, `tc qdisc del dev to${to} root`);
  return Number(/dropped (\d+)/.exec(statistics)?.[1]);
}

/** Without a route packets stay at home, where nobody has their port: connections are reset and refused. */
async function cut(ways: readonly Way[]): Promise<() => Promise<void>> {
  const route = async (verb: string) => {
    for (const { from, to } of ways)
      await inside(from, `ip route ${verb} 127.0.0.1 dev to${to} src 127.0.0.1 table ${to}`);
  };
  await route('del');
  return () => route('add');
}

/** There is none for a while when all processes were just killed. */
async function connectedWay(regions: number): Promise<Way> {
  const any = () => FIRST_NUMBER + Math.floor(Math.random() * regions);
  for (;;) {
    const [from, to] = [any(), any()];
    if (from === to) continue;
    const connections = [...(await inside(from, 'cat /proc/net/tcp')).matchAll(ESTABLISHED)];
    const others = connections.map(([, port]) => Math.floor(Number(`0x${port}`) / PORTS_PER_NAMESPACE));
    if (others.includes(to)) return { from, to };
    await sleep(50);
  }
}

function andBack({ from, to }: Way): Way[] {
  return [
    { from, to },
    { from: to, to: from },
  ];
}

/** The only way in which a command is run here: so none can reach the machine's own network. */
async function inside(number: number, command: string): Promise<string> {
  const { stdout } = await promisify(execFile)('nsenter', [`--net=${pathOf(number)}`, ...command.split(' ')]);
  return stdout;
}

function pathOf(number: number): string {
  const path = process.env.CHAOS_NAMESPACES?.split(' ')[number - FIRST_NUMBER];
  if (path === undefined) throw new RangeError(`there is no namespace ${number}`);
  return path;
}
