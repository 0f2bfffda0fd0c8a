// `npm run examples [-- NAME...]` runs the programs of examples/ in a project that has Orrery and the clients.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const known = readdirSync(join(ROOT, 'examples')).flatMap((file) => /^(.*)\.mjs$/.exec(file)?.[1] ?? []);
const names = process.argv.length > 2 ? process.argv.slice(2) : known;
if (names.some((name) => !known.includes(name))) {
  console.error(`The examples are: ${known.join(', ')}`);
  process.exit(2);
}

const cwd = mkdtempSync(join(tmpdir(), 'orrery-examples-'));
try {
  cpSync(join(ROOT, 'examples'), cwd, { recursive: true });
  mkdirSync(join(cwd, 'node_modules'), { recursive: true });
  symlinkSync(ROOT, join(cwd, 'node_modules/orrery'), 'junction');
  for (const client of ['@azure', 'mongodb'])
    symlinkSync(
      join(ROOT, 'conformance/node_modules', client),
      join(cwd, 'node_modules', client),
      'junction',
    );
  for (const name of names) {
    console.log(`\n== examples/${name}.mjs`);
    if (spawnSync(process.execPath, [`${name}.mjs`], { cwd, stdio: 'inherit' }).status !== 0)
      process.exitCode = 1;
  }
} finally {
  rmSync(cwd, { recursive: true });
}
