// `npm run build:wasm`: compiles the vector kernel into a TypeScript module, which tests and bundles import like
// any other. With `--check`, fails if the committed module differs from its source.
import { readFile, writeFile } from 'node:fs/promises';
import loadWabt from 'wabt';

const SOURCE = new URL('../src/index/vector/distance.wat', import.meta.url);
const TARGET = new URL('../src/index/vector/distance-wasm.ts', import.meta.url);

const parsed = (await loadWabt()).parseWat('distance.wat', await readFile(SOURCE, 'utf8'), { simd: true });
parsed.validate();
const base64 = Buffer.from(parsed.toBinary({}).buffer).toString('base64');
const text = `/** distance.wat, compiled by \`npm run build:wasm\`, in base64. Do not edit. */
export const DISTANCE_WASM: string = \`
${base64.match(/.{1,100}/g).join('\n')}
\`;
`;

if (!process.argv.includes('--check')) await writeFile(TARGET, text);
else if ((await readFile(TARGET, 'utf8')).replaceAll('\r', '') !== text) {
  process.stderr.write('distance-wasm.ts is out of date: run npm run build:wasm\n');
  process.exitCode = 1;
}
