/** Creates a cluster in a data folder, or finds the one that an earlier start left there. */
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rename, writeFile } from 'node:fs/promises';
import { loggedAccount } from '../../../dist/account/index.js';
import { DataDirectory, slug } from '../../../dist/region/index.js';
import { createClusterCertificate, createNodeDisk, createNodeRuntime } from '../../../dist/runtime/index.js';
import { runCommand } from '../program.mjs';
import { freeNetwork, PORTS } from './addresses.ts';
import type { clusterFlags } from './cluster-flags.ts';

const SHARDS = 2;
/** The machine may be too busy for the default of 2 s. */
const LEASE_MS = 6_000;

export interface Site {
  readonly name: string;
  readonly credentials: string;
  /** The addresses of the region's balancer and of its nodes. */
  readonly host: string;
  readonly nodes: readonly string[];
}

export interface Layout {
  readonly key: string;
  readonly sites: readonly Site[];
  /** The global endpoint's ports on 127.0.0.1, by API, once it has listened. */
  readonly ports: Record<string, number>;
}

export const saveLayout = (data: string, layout: Layout) =>
  writeFile(`${data}/layout.json`, JSON.stringify(layout));

/** The data directory of a single server is imported. */
export async function openLayout(
  data: string,
  flags: ReturnType<typeof clusterFlags>,
  spareRegions: readonly string[],
): Promise<Layout> {
  if (existsSync(`${data}/layout.json`)) return JSON.parse(await readFile(`${data}/layout.json`, 'utf8'));
  const source = existsSync(`${data}/account`) ? await moveAside(data) : undefined;
  const regions = source === undefined ? flags.regions : await regionsOf(source);
  const [network, folder] = [await freeNetwork(), `${data}/credentials`];
  // The first region has a node for each shard. In the others one node leads all, which costs less.
  const sites = [...regions, ...spareRegions].map((name, at) => ({
    name,
    credentials: `${folder}/${slug(name)}.json`,
    host: `${network}.${10 * (at + 1)}`,
    nodes: Array.from({ length: at === 0 ? SHARDS : 1 }, (_, n) => `${network}.${10 * (at + 1) + n + 1}`),
  }));
  const endpoints = sites.map(({ name, host }) => `--region=${name}=http://${host}:${PORTS.sql}`);
  await orrery([
    ...[
      'cluster',
      'init',
      folder,
      ...flags.init,
      ...(source === undefined ? endpoints.slice(0, regions.length) : endpoints),
    ],
    ...[`--shards=${SHARDS}`, `--lease=${LEASE_MS}`, '--log-durability=managed'],
    `--directory=${process.env.TEST_CLUSTER_DIRECTORY}`,
    ...(source === undefined ? [] : [`--from=${source}`, `--log=${process.env.TEST_CLUSTER_LOG}`]),
  ]);
  if (source === undefined && spareRegions.length > 0)
    await orrery(['cluster', 'credentials', folder, ...endpoints.slice(regions.length)]);
  await writeCertificate(folder, ['localhost', '127.0.0.1', ...sites.map(({ host }) => host)]);
  return { key: flags.key, sites, ports: {} };
}

async function orrery(argv: string[]): Promise<void> {
  const { code, stderr } = await runCommand(argv);
  if (code !== 0) throw new Error(`orrery ${argv[0]} ${argv[1]} failed:\n${stderr}`);
}

async function moveAside(data: string): Promise<string> {
  const names = await readdir(data);
  await mkdir(`${data}/imported`);
  for (const name of names) await rename(`${data}/${name}`, `${data}/imported/${name}`);
  return `${data}/imported`;
}

async function regionsOf(source: string): Promise<string[]> {
  const log = await (await DataDirectory.open(createNodeDisk(), source)).openAccount(createNodeRuntime());
  const { regions } = await loggedAccount(log).finally(() => log.close());
  return regions.map(({ name }) => name);
}

/** The nodes' own certificates lack the global name. */
async function writeCertificate(folder: string, hosts: string[]): Promise<void> {
  const [cert, key] = await Promise.all(['pem', 'key'].map((end) => readFile(`${folder}/ca.${end}`, 'utf8')));
  const made = await createClusterCertificate({ hosts, nowMs: Date.now(), authority: { cert, key } });
  await writeFile(`${folder}/clients.pem`, made.cert + cert);
  await writeFile(`${folder}/clients.key`, made.key);
}
