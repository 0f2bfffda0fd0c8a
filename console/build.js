// Builds the console into `dist/console`: each file as it is and gzipped, assets under hashed names.

import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { build } from 'rolldown';
import { licencesOf } from '../scripts/bundled-licences.js';

const FOLDER = 'dist/console';
const read = (path) => readFileSync(path, 'utf8');

function write(name, text) {
  writeFileSync(`${FOLDER}/${name}`, text);
  writeFileSync(`${FOLDER}/${name}.gz`, gzipSync(text));
  return name;
}

function writeAsset(extension, text) {
  return write(`${createHash('sha256').update(text).digest('hex').slice(0, 12)}.${extension}`, text);
}

const { output } = await build({
  input: 'console/main.tsx',
  tsconfig: 'console/tsconfig.json',
  write: false,
  // The upload shares the file readers of `orrery import`. They use only the parts of `src/base` that need no Node.js.
  // The XML parser does without `stream` where that is missing.
  external: /^(node:|stream$)/,
  treeshake: { moduleSideEffects: (id) => !/^node:|src[\\/]base[\\/]/.test(id) },
  resolve: {
    alias: {
      'csv-parse/sync': 'csv-parse/browser/esm/sync',
      'csv-stringify/sync': 'csv-stringify/browser/esm/sync',
    },
  },
  output: { minify: true, entryFileNames: 'main-[hash].js', chunkFileNames: 'part-[hash].js' },
});
rmSync(FOLDER, { recursive: true, force: true });
mkdirSync(FOLDER, { recursive: true });
for (const { fileName, code } of output) write(fileName, code);
const styles = [
  'node_modules/uplot/dist/uPlot.min.css',
  ...readdirSync('console/styles')
    .sort()
    .map((name) => `console/styles/${name}`),
];
const page = read('console/index.html')
  .replace('main.js', output.find(({ isEntry }) => isEntry).fileName)
  .replace('main.css', writeAsset('css', styles.map(read).join('\n')))
  .replace('icon.svg', writeAsset('svg', read('console/icon.svg')));
write('index.html', page);
writeFileSync(`${FOLDER}/LICENSES.txt`, licencesOf(output).join('\n\n'));
