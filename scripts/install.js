// `node scripts/install.js FOLDER...` runs `npm ci` in each package whose manifest or lock file has changed
// since its last installation.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';

for (const folder of process.argv.slice(2)) {
  const hash = createHash('sha256').update(`${process.platform} ${process.arch}`);
  for (const name of ['package.json', 'package-lock.json']) hash.update(readFileSync(`${folder}/${name}`));
  const wanted = hash.digest('hex');
  const stamp = `${folder}/node_modules/.installed`;
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) continue;
  const argv = [
    process.env.npm_execpath,
    'ci',
    '--prefix',
    folder,
    '--prefer-offline',
    '--no-audit',
    '--no-fund',
  ];
  if (spawnSync(process.execPath, argv, { stdio: 'inherit' }).status !== 0) process.exit(1);
  writeFileSync(stamp, wanted);
}
