// The second step of `npm run build`: bundles what `orrery` runs into a few files, which Node.js loads faster
// than the compiler's many modules: opening those would be most of a start. Benchmarks and tests of a single
// module use those modules. The chunks are CommonJS, which src/cli/code-cache.cts can load with compiled
// code, so no entry point may await at its top level. Each entry point also gets a small ES module, NAME.js.
// Where a module refers to a file beside it, that file is in `dist/cli` too.
//
// The `dependencies` of package.json stay outside the bundle. Any other package that the source imports goes
// into it, since a large package installs many times the code that runs. Nothing is minified, and source maps
// lead back to the sources.
import { createHash } from 'node:crypto';
import { chmod, copyFile, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { relative } from 'node:path';
import { build } from 'rolldown';
import { licencesOf } from './bundled-licences.js';

const { dependencies } = JSON.parse(await readFile('package.json', 'utf8'));
const INSTALLED = Object.keys(dependencies);
/** A process loads these files only if it uses their exports, and not because an index.ts names them. */
const ONLY_IF_USED = /src[\\/](script|cluster)[\\/]/;
const isInstalled = (id) => INSTALLED.some((name) => `${id}/`.startsWith(`${name}/`));
const isInPackage = (file = '.') => relative('.', file).includes('node_modules');

/** One character beyond ASCII makes Node.js decode and parse the whole file with two bytes for each. */
function escapeWideCharacters(code) {
  const escaped = (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return code.replace(/[\u0080-\uffff]/g, escaped);
}

function escapeChunks(_options, files) {
  for (const file of Object.values(files))
    if (file.type === 'chunk') file.code = escapeWideCharacters(file.code);
}

/** OpenTelemetry's ES modules load gRPC by `createRequire`, which would miss the bundled copy. */
function resolveAsCommonJs(id, importer) {
  return id.startsWith('@opentelemetry/') ? this.resolve(id, importer, { kind: 'require-call' }) : undefined;
}

/** The library runs in its user's process, which gets no cache and no handler of its exit. */
function moduleOf({ name, fileName, exports }) {
  const body =
    name === 'library'
      ? `export const { ${exports.join(', ')} } = require('./${fileName}');`
      : `require('./code-cache.cjs').runBundle(require.resolve('./${fileName}'));`;
  const head =
    "import { createRequire } from 'node:module';\nconst require = createRequire(import.meta.url);";
  return `${head}\n${body}\n`;
}

const { output } = await build({
  input: {
    main: 'src/cli/main.ts',
    library: 'src/cli/library/start.ts',
    'child-node': 'src/cluster/machine/child-node.ts',
    'job-thread': 'src/region/job-thread.ts',
    'script-thread': 'src/script/script-thread.ts',
  },
  platform: 'node',
  external: (id, importer) => isInstalled(id) && !isInPackage(importer),
  treeshake: { moduleSideEffects: (id) => !ONLY_IF_USED.test(id) },
  plugins: [
    { name: 'escape-chunks', generateBundle: escapeChunks },
    { name: 'common-js', resolveId: resolveAsCommonJs },
  ],
  output: {
    dir: 'dist/cli',
    format: 'cjs',
    strict: true,
    dynamicImportInCjs: false,
    entryFileNames: '[name].cjs',
    chunkFileNames: '[name].cjs',
    sourcemap: true,
    comments: { legal: true, annotation: false, jsdoc: false },
  },
});
// The package ships `dist/cli`, so the compiler's modules and earlier bundles must not stay there.
const sources = await readdir('src/cli');
for (const name of await readdir('dist/cli')) {
  const isUsed =
    sources.includes(name.replace(/\.cjs$/, '.cts')) || output.some(({ fileName }) => fileName === name);
  if (!isUsed) await rm(`dist/cli/${name}`, { recursive: true });
}
const chunks = output.filter(({ type }) => type === 'chunk');
const hash = chunks.reduce((sum, { code }) => sum.update(code), createHash('sha256'));
await writeFile('dist/cli/bundle.hash', hash.digest('hex').slice(0, 16));
for (const chunk of chunks) if (chunk.isEntry) await writeFile(`dist/cli/${chunk.name}.js`, moduleOf(chunk));
for (const ending of ['ts', 'cts'])
  await copyFile('src/cli/library/types.d.ts', `dist/cli/library.d.${ending}`);
await writeFile('dist/cli/LICENSES.txt', licencesOf(output).join('\n\n'));
await chmod('dist/cli/launch.cjs', 0o755);
