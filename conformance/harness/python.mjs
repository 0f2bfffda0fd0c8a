// Runs Python tests. PYTHON names an interpreter other than Debian's or that on PATH.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { notRun } from './requirements.mjs';

/** The first interpreter that has the module. Without one, the process ends with the way to install it. */
export function pythonWith(module, debianPackages) {
  const candidates =
    process.env.PYTHON === undefined ? ['/usr/bin/python3', 'python3'] : [process.env.PYTHON];
  const python = candidates.find((name) => spawnSync(name, ['-c', `import ${module}`]).status === 0);
  return python ?? notRun(`Python cannot import ${module}: apt-get install ${debianPackages}`);
}

/** Resolves with the exit code. */
export async function runPython(python, url, variables) {
  const options = { env: { ...process.env, ...variables }, stdio: 'inherit' };
  const [code] = await once(spawn(python, ['-B', fileURLToPath(url), '-v'], options), 'exit');
  return code ?? 1;
}
