// Runs Python tests. PYTHON names an interpreter other than Debian's or that on PATH.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cacheFolder, runStep } from './client-suite.mjs';
import { hasRelease, notRun } from './requirements.mjs';

const RELEASE = '3.15';

/** The first interpreter that has the module. Without one, the process ends with the way to install it. */
export function pythonWith(module, debianPackages) {
  const candidates =
    process.env.PYTHON === undefined ? ['/usr/bin/python3', 'python3'] : [process.env.PYTHON];
  const python = candidates.find((name) => spawnSync(name, ['-c', `import ${module}`]).status === 0);
  return python ?? notRun(`Python cannot import ${module}: apt-get install ${debianPackages}`);
}

/** A `.python-version` beside the requirements names an older release, where a package has no build for the newest. */
function interpreterFor(url) {
  const file = new URL('.python-version', url);
  const release = existsSync(file) ? readFileSync(file, 'utf8').trim() : RELEASE;
  const python = process.env.PYTHON ?? `python${release}`;
  if (!hasRelease(python, ['--version'], release)) notRun(`Python ${release} is not on PATH as ${python}`);
  return { python, release };
}

/** Installs the packages into the suite's virtual environment unless they are there. Returns its interpreter. */
export function installRequirements(suite, url) {
  const folder = cacheFolder(suite);
  const [python, installed] = [join(folder, 'bin/python'), join(folder, 'installed.txt')];
  const base = interpreterFor(url);
  const wanted = `# Python ${base.release}\n${readFileSync(url, 'utf8')}`;
  if (existsSync(installed) && readFileSync(installed, 'utf8') === wanted) return python;
  runStep(folder, base.python, '-m', 'venv', '--clear', '.');
  runStep(folder, python, '-m', 'pip', 'install', '--quiet', '--requirement', fileURLToPath(url));
  writeFileSync(installed, wanted);
  return python;
}

/** Resolves with the exit code. */
export async function runPython(python, url, variables) {
  const options = { env: { ...process.env, ...variables }, stdio: 'inherit' };
  const [code] = await once(spawn(python, ['-B', fileURLToPath(url), '-v'], options), 'exit');
  return code ?? 1;
}
