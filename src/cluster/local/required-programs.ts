import { folderOfProgram, outputOfProgram } from '../../runtime/index.ts';
import { ClusterError } from '../cluster-error.ts';
import type { Workspace } from './workspace.ts';

/** Debian keeps PostgreSQL's server programs off the search path. */
const DEBIAN_POSTGRES = '/usr/lib/postgresql';
/** Where the manual installs Patroni, so that PostgreSQL's user can run it. */
const PATRONI_HOME = '/opt/patroni';
/** The manual and `.ci` install the same. */
export const PATRONI_PACKAGE = 'patroni[etcd3,psycopg2-binary]==4.1.6';

const INSTALL = {
  etcd: 'apt install etcd-server, or brew install etcd',
  postgres: 'apt install postgresql, or brew install postgresql',
  patroni:
    `sudo python3 -m venv ${PATRONI_HOME} && ` + `sudo ${PATRONI_HOME}/bin/pip install '${PATRONI_PACKAGE}'`,
};

export interface Programs {
  /** The folder of PostgreSQL's programs. */
  readonly postgres: string;
  readonly patroni: string;
}

/** @throws ClusterError that names every missing program, or a Patroni that is too old. */
export async function requirePrograms(
  { disk, options }: Workspace,
  platform: NodeJS.Platform = process.platform,
  patroniHome = PATRONI_HOME,
): Promise<Programs> {
  if (platform === 'win32')
    throw new ClusterError('cluster up needs Linux or macOS; on Windows, run it in WSL, or use orrery start');
  const { PATH = '' } = options.env;
  const versions = (await disk.list(DEBIAN_POSTGRES)).sort((a, b) => Number(b) - Number(a));
  const searchPath = [
    `${patroniHome}/bin`,
    PATH,
    ...versions.map((version) => `${DEBIAN_POSTGRES}/${version}/bin`),
  ].join(':');
  // Some systems link only a few of PostgreSQL's programs into the search path, and Patroni needs them all.
  const folderOf = (name: string) =>
    folderOfProgram(name === 'postgres' ? 'pg_controldata' : name, searchPath);
  const missing = Object.entries(INSTALL)
    .filter(([name]) => folderOf(name) === undefined)
    .map(([name, command]) => `${name} is missing (${command})`);
  if (missing.length > 0) throw new ClusterError(missing.join('; '));
  const patroni = options.patroni ?? demandSafePatroni(`${folderOf('patroni')}/patroni`);
  return { postgres: `${folderOf('postgres')}`, patroni };
}

/** Patroni 3.0.2 lets a primary that hung lead again, and rewinds the members that have the later commits. */
function demandSafePatroni(program: string): string {
  const [version, major, minor] = /(\d+)\.(\d+)\S*/.exec(outputOfProgram(program, ['--version'])) ?? [];
  if (Number(major) > 3 || (Number(major) === 3 && Number(minor) >= 1)) return program;
  const problem =
    version === undefined
      ? 'does not tell its version'
      : `has version ${version}, and before 3.1 a failover can erase acknowledged writes`;
  throw new ClusterError(`${program} ${problem}. Install Patroni 4: ${INSTALL.patroni}`);
}
