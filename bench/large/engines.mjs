// The processes of bench/large.mjs: SeaweedFS, `orrery cluster up`, and the nodes of a second region.
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { AwsClient } from 'aws4fetch';
import pg from 'pg';
import { freePort } from '../../test/kit/ports.mjs';

const ENTRY = fileURLToPath(new URL('../../dist/cli/launch.cjs', import.meta.url));
const LOOPBACK = '127.0.0.1';
export const SHARDS = 4;
/** The default of 600 s is longer than the load, which would leave all of it in PostgreSQL. */
const PACK_SECONDS = 10;
/** Busy cores must not end a term. */
const LEASE_MS = 15_000;

export async function until(isDone, pauseMs = 500) {
  while (!(await isDone().catch(() => false))) await sleep(pauseMs);
}

export const portOf = (url) => Number(new URL(url).port);

const freePorts = (count) => Promise.all(Array.from({ length: count }, () => freePort()));

export class Engines {
  /** The NoSQL ports of the first region's nodes. */
  ports = [];
  management = '';
  #folder;
  #meter;
  #kept;
  #running = [];
  #cluster;
  #s3;

  /** `kept` holds what must be the same in the next run on this folder. */
  constructor(folder, meter, kept) {
    this.#folder = folder;
    this.#meter = meter;
    this.#kept = kept;
  }

  get #env() {
    return {
      PATH: process.env.PATH,
      HOME: this.#folder,
      AWS_ENDPOINT_URL: `http://${LOOPBACK}:${this.#kept.seaweedPorts[0]}`,
      AWS_REGION: 'us-east-1',
      AWS_ACCESS_KEY_ID: this.#kept.keys.accessKeyId,
      AWS_SECRET_ACCESS_KEY: this.#kept.keys.secretAccessKey,
    };
  }

  #spawn(name, group, program, args, env = {}) {
    const log = openSync(`${this.#folder}/${name}.log`, 'a');
    const child = spawn(program, args, { env: { ...this.#env, ...env }, stdio: ['ignore', 'pipe', log] });
    const exited = once(child, 'exit');
    this.#meter.watch(child.pid, group, ['nodes', 'commands'].includes(group) ? name : undefined);
    const lines = createInterface(child.stdout);
    const failure = () => new Error(`${name} has ended; see ${this.#folder}/${name}.log`);
    const ready = Promise.race([once(lines, 'line'), exited.then(() => Promise.reject(failure()))]);
    ready.catch(() => undefined);
    const stop = async () => {
      this.#meter.sample();
      if (!child.killed) child.kill();
      await exited;
    };
    this.#running.push(stop);
    return {
      ready: async () => JSON.parse((await ready)[0]),
      succeeded: () => exited.then(([code]) => code === 0 || Promise.reject(failure())),
      stop,
    };
  }

  /** Starts an `orrery` command. Its standard error goes to NAME.log in the folder. */
  orrery(name, group, args, env) {
    return this.#spawn(name, group, process.execPath, [ENTRY, ...args], env);
  }

  async startStore() {
    const kept = this.#kept;
    kept.keys ??= { accessKeyId: randomUUID(), secretAccessKey: randomUUID() };
    kept.seaweedPorts ??= await freePorts(8);
    const folder = `${this.#folder}/seaweed`;
    mkdirSync(folder, { recursive: true });
    const credentials = [{ accessKey: kept.keys.accessKeyId, secretKey: kept.keys.secretAccessKey }];
    const identities = [{ name: 'bench', credentials, actions: ['Admin', 'Read', 'Write', 'List'] }];
    writeFileSync(`${folder}.json`, JSON.stringify({ identities }));
    const names = ['s3', 'master', 'volume', 'filer'].flatMap((one) => [`${one}.port`, `${one}.port.grpc`]);
    const seaweed = this.#spawn('seaweed', 'store', 'weed', [
      ...['server', '-s3', `-dir=${folder}`, `-s3.config=${folder}.json`, '-master.telemetry=false'],
      ...[`-ip=${LOOPBACK}`, `-ip.bind=${LOOPBACK}`, `-s3.ip.bind=${LOOPBACK}`, '-s3.port.iceberg=0'],
      ...[`-s3.localSocket=${folder}/s3.sock`, `-filer.localSocket=${folder}/filer.sock`],
      ...['-master.volumeSizeLimitMB=4096', '-volume.max=200', '-volume.minFreeSpace=1GiB'],
      ...['-volume.preStopSeconds=0', ...kept.seaweedPorts.map((port, at) => `-${names[at]}=${port}`)],
    ]);
    this.#s3 = new AwsClient({ ...kept.keys, service: 's3', region: 'us-east-1', retries: 0 });
    await Promise.race([this.makeBucket('cluster'), seaweed.succeeded()]);
  }

  /** One request to the store; gives the body. */
  async s3(method, path, body) {
    const response = await this.#s3.fetch(`${this.#env.AWS_ENDPOINT_URL}/${path}`, { method, body });
    const bytes = Buffer.from(await response.arrayBuffer());
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${bytes}`);
    return bytes;
  }

  makeBucket(bucket) {
    return until(async () => {
      await this.s3('PUT', bucket).catch(() => undefined);
      return this.s3('PUT', `${bucket}/ready`, 'x');
    });
  }

  async objectsOf(bucket) {
    const objects = [];
    for (let after = ''; ; after = objects.at(-1).key) {
      const page = `${await this.s3('GET', `${bucket}?list-type=2&start-after=${encodeURIComponent(after)}`)}`;
      for (const [, key, size] of page.matchAll(/<Key>(.*?)<\/Key>.*?<Size>(\d+)</gs))
        objects.push({ key, size: Number(size) });
      if (!page.includes('<IsTruncated>true')) return objects;
    }
  }

  async startCluster() {
    this.#cluster = this.orrery('cluster-up', 'other', [
      ...['cluster', 'up', '--json', '--port=0', '--regions=A', '--nodes=2', `--shards=${SHARDS}`],
      ...[`--lease=${LEASE_MS}`, `--data=${this.#folder}/cluster`],
      ...['--objects=s3://cluster/a', `--pack-seconds=${PACK_SECONDS}`],
    ]);
    const { processes, management } = await this.#cluster.ready();
    this.management = management;
    this.ports = processes.filter(({ kind }) => kind === 'node').map(({ endpoint }) => portOf(endpoint));
    for (const { kind, name, pid, patroniPid } of processes) {
      if (kind === 'node') this.#meter.watch(pid, 'nodes', name);
      else this.#meter.watch(pid, kind === 'postgres' ? kind : 'other');
      if (patroniPid !== undefined) this.#meter.watch(patroniPid, 'other');
    }
    this.primary = processes.find(({ role }) => role === 'primary').name;
  }

  stopCluster() {
    return this.#cluster.stop();
  }

  #postgresUrl(members) {
    const kept = JSON.parse(readFileSync(`${this.#folder}/cluster/cluster.json`, 'utf8'));
    const hosts = members.map((name) => `${LOOPBACK}:${kept[`port of ${name}`]}`);
    return `postgres://postgres:${kept.password}@${hosts}/postgres`;
  }

  /** The size of the primary's tables and indexes, without WAL. */
  async postgresBytes() {
    const client = new pg.Client(this.#postgresUrl([this.primary]));
    await client.on('error', () => undefined).connect();
    const size = client.query('SELECT pg_database_size(current_database()) AS bytes');
    return Number((await size.finally(() => client.end())).rows[0].bytes);
  }

  async manage(method, path, body) {
    const response = await fetch(this.management + path, { method, body: JSON.stringify(body) });
    if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
    return response.json();
  }

  /** Starts two nodes of the region B, and gives their NoSQL ports. They share the first one's PostgreSQL. */
  async startSecondRegion() {
    this.#kept.secondPorts ??= await freePorts(6);
    const ports = this.#kept.secondPorts;
    const credentials = `${this.#folder}/cluster/credentials`;
    const region = `--region=B=http://${LOOPBACK}:${ports[0]}`;
    await this.orrery('credentials', 'other', ['cluster', 'credentials', credentials, region]).succeeded();
    const env = { ORRERY_LOG: this.#postgresUrl([1, 2, 3].map((index) => `postgres-${index}`)) };
    for (const index of [0, 1]) {
      const name = `B-${index + 1}`;
      const flags = [
        ...[`--cluster=${credentials}/B.json`, `--data=${this.#folder}/${name}`, '--apis=sql'],
        ...[`--port=${ports[index]}`, `--management-port=${ports[2 + index]}`],
        ...[`--advertise=${LOOPBACK}:${ports[4 + index]}`],
        ...['--objects=s3://cluster/b', `--pack-seconds=${PACK_SECONDS}`],
      ];
      this.orrery(name, 'nodes', ['node', '--json', ...flags], env);
    }
    return ports.slice(0, 2);
  }

  async close() {
    for (const stop of this.#running.toReversed()) await stop();
  }
}
