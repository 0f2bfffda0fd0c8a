import { folderOfProgram } from '../../runtime/index.ts';
import { ClusterError } from '../cluster-error.ts';
import type { Workspace } from './workspace.ts';

/** Debian keeps PostgreSQL's server programs off the search path. */
const DEBIAN_POSTGRES = '/usr/lib/postgresql';

const INSTALL = {
  etcd: 'apt install etcd-server, or brew install etcd',
  postgres: 'apt install postgresql, or brew install postgresql',
  patroni: "apt install patroni python3-etcd, or pipx install 'patroni[etcd3,psycopg3]'",
};

/** The folder of PostgreSQL's programs. @throws ClusterError that names every missing program. */
export async function requirePrograms(
  { disk, options }: Workspace,
  platform: NodeJS.Platform = process.platform,
): Promise<string> {
  if (platform === 'win32')
    throw new ClusterError('cluster up needs Linux or macOS; on Windows, run it in WSL, or use orrery start');
  const { PATH = '' } = options.env;
  const versions = (await disk.list(DEBIAN_POSTGRES)).sort((a, b) => Number(b) - Number(a));
  const searchPath = [PATH, ...versions.map((version) => `${DEBIAN_POSTGRES}/${version}/bin`)].join(':');
  // Some systems link only a few of PostgreSQL's programs into the search path, and Patroni needs them all.
  const folderOf = (name: string) =>
    folderOfProgram(name === 'postgres' ? 'pg_controldata' : name, searchPath);
  const missing = Object.entries(INSTALL)
    .filter(([name]) => folderOf(name) === undefined)
    .map(([name, command]) => `${name} is missing (${command})`);
  if (missing.length > 0) throw new ClusterError(missing.join('; '));
  return `${folderOf('postgres')}`;
}
