// Builds the Dockerfile's two images with buildah, on a base from debootstrap: no image has to be pulled.
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const BASE = 'localhost/orrery-base';
const CERTIFICATES = '/etc/registry-certificates.pem';

const run = (program, ...argv) =>
  execFileSync(program, argv, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });

/** A `buildah` command line whose images and containers lie in `folder`. */
export const buildahIn = (folder) => [
  ...[
    'buildah',
    '--storage-driver=vfs',
    `--root=${join(folder, 'storage')}`,
    `--runroot=${join(folder, 'run')}`,
  ],
];

/** Debian with this machine's Node.js and npm, and the user of the official image. An existing base is kept. */
export function buildBase(folder) {
  const buildah = (...argv) => run(...buildahIn(folder), ...argv).trim();
  if (buildah('images', '--format={{.Name}}').includes(BASE)) return;
  const root = join(folder, 'debian');
  // Node.js links to libatomic, which the official image has too.
  run('debootstrap', '--variant=minbase', '--include=libatomic1', 'bookworm', root);
  rmSync(join(root, 'var/cache/apt'), { recursive: true });
  rmSync(join(root, 'var/lib/apt/lists'), { recursive: true });
  cpSync(process.execPath, join(root, 'usr/local/bin/node'));
  const npm = 'lib/node_modules/npm';
  cpSync(join(dirname(process.execPath), '..', npm), join(root, 'usr/local', npm), { recursive: true });
  symlinkSync(`../${npm}/bin/npm-cli.js`, join(root, 'usr/local/bin/npm'));
  run('chroot', root, 'useradd', '--uid=1000', '--create-home', 'node');
  const variables = ['PATH=/usr/local/bin:/usr/bin:/bin'];
  // npm in the build has to trust the same registry as npm here.
  const trusted = process.env.NODE_EXTRA_CA_CERTS;
  if (trusted !== undefined && existsSync(trusted)) {
    cpSync(trusted, join(root, CERTIFICATES), { dereference: true });
    variables.push(`NODE_EXTRA_CA_CERTS=${CERTIFICATES}`);
  }
  const container = buildah('from', 'scratch');
  buildah('add', '--quiet', container, root, '/');
  buildah('config', ...variables.map((one) => `--env=${one}`), container);
  buildah('commit', '--quiet', '--rm', container, BASE);
  rmSync(root, { recursive: true });
}

/** Builds `orrery-server` as a plain `docker build` would, and `orrery-emulator`. They share their first stages. */
export function buildImages(folder) {
  const flags = [
    '--isolation=chroot',
    '--pull-never',
    '--format=docker',
    '--layers',
    `--build-arg=BASE=${BASE}`,
  ];
  const [buildah, ...storage] = buildahIn(folder);
  for (const own of [['--tag=orrery-server'], ['--tag=orrery-emulator', '--target=emulator']])
    execFileSync(buildah, [...storage, 'bud', ...flags, ...own, ROOT], { stdio: 'inherit' });
}
