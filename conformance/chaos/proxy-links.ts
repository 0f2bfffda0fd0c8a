import { createServer, connect as dial, type Server, type Socket } from 'node:net';
import type { Links } from './links.ts';
import { CALM, Joint, type Weather } from './weather.ts';
import { portOf } from './weather-proxy.ts';

const DETOUR = new URL('./link-detour.mjs', import.meta.url);
const LINE_END = 10;

/** What a region's process says first when it wants another one. */
interface Hello {
  readonly process: number;
  /** Where it listens itself. */
  readonly ports: readonly number[];
  readonly to: number;
}

interface Link extends Hello {
  readonly joint: Joint;
}

/** All connections between the processes of regions, real ones, through one proxy: that takes no rights. */
export class ProxyLinks implements Links {
  readonly dependencies: string;
  readonly troubles = {
    'slow link': () => this.#strike({ delayMs: 150, lossProbability: 0.1 }),
    'stalled link': () => this.#strike({ isStalled: true }),
    'link down': () => this.#strike({ isCut: true }),
    'black hole': () => this.#strike({ isBlackHole: true }),
  };
  readonly harm = { what: 'connections broken', count: 0 };
  readonly #server: Server;
  readonly #links = new Set<Link>();
  /** Of a port: the process that listens there. */
  readonly #processes = new Map<number, number>();
  /** By the two processes that it is between. */
  readonly #weather = new Map<string, Weather>();

  private constructor(server: Server, why: string) {
    this.dependencies = `loopback proxies (${why})`;
    this.#server = server;
  }

  static async open(why: string): Promise<ProxyLinks> {
    const server = createServer();
    const links = new ProxyLinks(server, why);
    server.on('connection', (socket) => links.#greet(socket));
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    return links;
  }

  get env(): Readonly<Record<string, string>> {
    return { NODE_OPTIONS: `--import=${DETOUR.href}`, CHAOS_LINKS_PORT: `${portOf(this.#server)}` };
  }

  /** Changes the weather between two regions that are connected, both ways; what it returns clears it up. */
  async #strike(change: Partial<Weather>): Promise<() => Promise<void>> {
    const link = await this.#any();
    const pair = this.#pairOf(link);
    this.#change(pair, { ...CALM, ...change });
    return async () => this.#change(pair, CALM);
  }

  /** There are none for a while when all processes were just killed. */
  async #any(): Promise<Link> {
    for (;;) {
      const known = [...this.#links].filter(({ to }) => this.#processes.has(to));
      const link = known[Math.floor(Math.random() * known.length)];
      if (link !== undefined) return link;
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }

  #change(pair: string, weather: Weather): void {
    if (weather === CALM) this.#weather.delete(pair);
    else this.#weather.set(pair, weather);
    for (const link of this.#links) {
      if (this.#pairOf(link) !== pair) continue;
      if (weather.isCut) link.joint.break();
      else link.joint.changed();
    }
  }

  #pairOf({ process, to }: Hello): string {
    return [process, this.#processes.get(to) ?? 0].sort((a, b) => a - b).join(' and ');
  }

  async close(): Promise<void> {
    for (const { joint } of this.#links) joint.break();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  /** The first line says who it is; what follows is for the other region. */
  #greet(socket: Socket): void {
    const chunks: Buffer[] = [];
    const listen = (chunk: Buffer): void => {
      chunks.push(chunk);
      const bytes = Buffer.concat(chunks);
      const end = bytes.indexOf(LINE_END);
      if (end < 0) return;
      socket.off('data', listen);
      socket.pause();
      if (end + 1 < bytes.length) socket.unshift(bytes.subarray(end + 1));
      this.#join(socket, JSON.parse(bytes.toString('utf8', 0, end)) as Hello);
    };
    socket.on('error', () => undefined);
    socket.on('data', listen);
  }

  #join(socket: Socket, hello: Hello): void {
    for (const port of hello.ports) this.#processes.set(port, hello.process);
    const weather = () => this.#weather.get(this.#pairOf(hello)) ?? CALM;
    if (weather().isCut) {
      socket.destroy();
      return;
    }
    const link = { ...hello, joint: new Joint(socket, dial(hello.to, '127.0.0.1'), weather) };
    this.#links.add(link);
    void link.joint.ended.then((how) => {
      this.#links.delete(link);
      if (how === 'broken by the weather') this.harm.count += 1;
    });
    socket.resume();
  }
}
