import { readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { basename, join, resolve as resolvePath } from 'node:path';
import { fileURLToPath } from 'node:url';
import { memory } from '../../conformance/harness/process-figures.mjs';
import { makeDataFolder, startProcess, startServer } from '../../conformance/harness/program.mjs';
import { freePort } from '../../test/kit/ports.mjs';
import { call } from './wire.mjs';

export const CHECKOUT = fileURLToPath(new URL('../../', import.meta.url));
const TARGETS = fileURLToPath(new URL('../targets/', import.meta.url));
const START_MS_MAX = 120_000;
const ALL_REGIONS = ['West US', 'North Europe', 'Southeast Asia'];

/** The flags of Node.js that a checkout's `npm start` gives its server. */
export function nodeFlags(checkout = CHECKOUT) {
  const { scripts } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'));
  return scripts.start.split(' ').filter((word) => word.startsWith('--'));
}

/** A server under test. `firstAnswerSeconds`: from the start of the process to its first answer. */
export class Server {
  constructor(child, port, firstAnswerSeconds, data) {
    this.child = child;
    this.pid = child.pid;
    this.port = port;
    this.firstAnswerSeconds = firstAnswerSeconds;
    this.data = data;
  }

  /** Port of the region at `index`. */
  regionPort(index) {
    return this.port + 1 + index;
  }

  get managementPort() {
    return this.port + 9;
  }

  /** Answers of the probe that it was started with; see `turn-probe.mjs`. */
  ask(message) {
    return new Promise((resolve) => {
      this.child.once('message', resolve);
      this.child.send(message);
    });
  }

  memory() {
    return memory(this.pid);
  }

  async stop(signal = 'SIGTERM') {
    const exited = new Promise((resolve) => {
      this.child.once('exit', resolve);
    });
    this.child.kill(signal);
    await exited;
  }

  /** Stops and removes the data. */
  async dispose() {
    await this.stop();
    if (this.data !== undefined) await rm(this.data, { recursive: true, force: true });
  }
}

export function startBare() {
  return startTarget((port) => [join(TARGETS, 'bare.mjs'), String(port)]);
}

/** Holds as many vectors as `createEach` makes, and compares each request's with all of them. */
export function startBareVectors(vectors) {
  return startTarget((port) => [join(TARGETS, 'bare-vectors.mjs'), String(port), String(vectors)]);
}

/** Like the log, it writes to the disk of the temporary files. */
export async function startBareDurable() {
  const folder = await makeDataFolder();
  return startTarget(
    (port) => [join(TARGETS, 'bare-durable.mjs'), String(port), join(folder, 'file')],
    folder,
  );
}

/** `heapMb`: what it keeps is in there; the platform's own bound unless given. */
export function startPeer({ heapMb } = {}) {
  const flags = heapMb === undefined ? [] : [`--max-old-space-size=${heapMb}`];
  return startTarget((port) => [...flags, join(TARGETS, 'peer.mjs'), String(port)]);
}

/**
 * Durable, in a fresh folder unless `data` names an old one. The server first imports the URL `probe`.
 * The server's `apis` has the connection strings of the ready line.
 */
export async function startOrrery({
  regions = 1,
  data,
  flags = [],
  probe,
  launcher,
  checkout = CHECKOUT,
} = {}) {
  const folder = data ?? (await makeDataFolder());
  const request = {
    data: folder,
    flags: ['--regions', ALL_REGIONS.slice(0, regions).join(','), ...flags],
    entry: [
      ...nodeFlags(checkout),
      ...(probe ? ['--import', probe] : []),
      join(checkout, 'dist/cli/launch.cjs'),
    ],
    launcher,
    hasIpc: probe !== undefined,
    msMax: START_MS_MAX,
  };
  return timeStart((port) => startServer({ ...request, port }), folder);
}

/** This checkout, and the built one in BENCH_BASELINE if that is set, each as `{ name, checkout, isBaseline }`. */
export function builds() {
  const own = { name: 'Orrery', checkout: CHECKOUT, isBaseline: false };
  const folder = process.env.BENCH_BASELINE;
  if (!folder) return [own];
  const checkout = resolvePath(folder);
  return [own, { name: basename(checkout), checkout, isBaseline: true }];
}

/** A server of each of the `builds`, with that build's fields. */
export async function startBuilds(options) {
  const servers = [];
  for (const build of builds())
    servers.push(Object.assign(await startOrrery({ ...options, checkout: build.checkout }), build));
  return servers;
}

export function disposeAll(servers) {
  return Promise.all(servers.map((server) => server.dispose()));
}

function startTarget(argvOf, data) {
  return timeStart((port) => startProcess([process.execPath, ...argvOf(port)]), data);
}

async function timeStart(startOn, data) {
  const port = await freePort(10);
  const startedAt = performance.now();
  const { child, exited, ready } = startOn(port);
  child.stderr.pipe(process.stderr);
  const failed = exited.then(({ code, signal }) => {
    throw new Error(`${child.spawnargs.join(' ')} ended with ${code ?? signal}`);
  });
  const timed = firstAnswer(port).then(() => (performance.now() - startedAt) / 1000);
  const [seconds, event] = await Promise.race([Promise.all([timed, ready]), failed]);
  return Object.assign(new Server(child, port, seconds, data), {
    apis: event?.apis,
    management: event?.management,
    regions: event?.regions,
  });
}

async function firstAnswer(port) {
  const deadline = performance.now() + START_MS_MAX;
  for (;;) {
    try {
      await knock(port);
      await call(port, { method: 'GET', target: '/', type: '', link: '' });
      return;
    } catch (error) {
      if (performance.now() > deadline) throw error;
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  }
}

/** A bare connection is cheaper to try than a request: the poller must not slow what it waits for. */
function knock(port) {
  return new Promise((resolve, reject) => {
    const socket = connect(port, '127.0.0.1', () => {
      socket.destroy();
      resolve();
    });
    socket.on('error', reject);
  });
}
