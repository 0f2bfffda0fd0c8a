// `node scripts/build-wasm.js`: compiles each kernel into a TypeScript module, which tests and bundles import like any
// other. With `--check`, fails if a committed module differs from its source.
import { readFile, writeFile } from 'node:fs/promises';
import { basename } from 'node:path';
import loadWabt from 'wabt';

const KERNELS = ['src/index/vector/distance', 'src/base/fields/search', 'src/base/checksums/fold'];

const wabt = await loadWabt();
for (const kernel of KERNELS) {
  const name = basename(kernel);
  const source = await readFile(new URL(`../${kernel}.wat`, import.meta.url), 'utf8');
  const target = new URL(`../${kernel}-wasm.ts`, import.meta.url);
  const parsed = wabt.parseWat(`${name}.wat`, source, { simd: true });
  parsed.validate();
  const base64 = Buffer.from(parsed.toBinary({}).buffer).toString('base64');
  const text = `/** ${name}.wat, compiled by \`node scripts/build-wasm.js\`, in base64. Do not edit. */
export const ${name.toUpperCase()}_WASM: string = \`
${base64.match(/.{1,100}/g).join('\n')}
\`;
`;
  if (!process.argv.includes('--check')) await writeFile(target, text);
  else if ((await readFile(target, 'utf8')).replaceAll('\r', '') !== text) {
    process.stderr.write(`${name}-wasm.ts is out of date: run node scripts/build-wasm.js\n`);
    process.exitCode = 1;
  }
}
