import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, posix, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { type Advice, CATALOGUE, type ErrorKind } from '../src/errors/index.ts';

/**
 * Project conventions that no linter checks, as data. Each failure names file, line and what to write
 * instead. A new module dependency or exception needs a line in this file, so that reviewers see it.
 */

/** Top to bottom: imports point downward only. */
const ORDER = [
  ...['cli', 'cluster', 'server', 'backup', 'deployment', 'region', 'config', 'api', 'monitor'],
  ...['engine', 'account', 'replication', 'partition', 'merge', 'sql'],
  ...['regex', 'scan', 'script', 'index'],
  ...['resource', 'log', 'store', 'causality', 'runtime', 'errors', 'base'],
];

const below = (module: string): string[] => ORDER.slice(ORDER.indexOf(module) + 1);

/** Allowed module dependencies. All may use `errors` and `base`; those that wire others, all below them. */
const ARROWS: Readonly<Record<string, readonly string[]>> = {
  cli: ['cluster', 'server', 'backup', 'deployment', 'region', 'config', 'monitor', 'resource', 'runtime'],
  cluster: below('cluster'),
  server: below('server'),
  backup: ['region', 'api', 'account', 'partition', 'resource', 'log', 'causality', 'runtime'],
  deployment: below('deployment'),
  region: below('region'),
  config: ['monitor', 'account'],
  api: [
    'monitor',
    'engine',
    'account',
    'replication',
    'sql',
    'regex',
    'scan',
    'script',
    'index',
    'resource',
    'causality',
    'runtime',
  ],
  monitor: ['engine', 'account', 'runtime'],
  engine: [
    'account',
    'partition',
    'sql',
    'regex',
    'scan',
    'index',
    'script',
    'resource',
    'log',
    'causality',
    'runtime',
  ],
  account: ['merge', 'resource', 'log', 'store', 'causality', 'runtime'],
  replication: ['partition', 'log', 'causality', 'runtime'],
  partition: ['merge', 'sql', 'scan', 'index', 'resource', 'log', 'store', 'causality', 'runtime'],
  merge: ['resource', 'causality'],
  sql: ['regex', 'scan', 'index', 'script', 'resource'],
  regex: [],
  scan: ['index', 'resource'],
  script: ['index', 'resource', 'runtime'],
  index: ['resource'],
  resource: ['causality'],
  log: ['runtime'],
  store: ['runtime'],
  causality: ['runtime'],
  runtime: [],
  errors: [],
  base: [],
};

/** The folders and top-level files of a module, from top to bottom. Type imports point downward too. */
const INNER_ORDERS: Readonly<Record<string, string>> = {
  engine: `index.ts create-engine.ts create-items.ts metering forwarding routing models change-feed feeds
    transactions attempts engine-options.ts conflicts scripts items consistency throughput definition-guard.ts
    engine.ts links operations.ts items-interface.ts writes catalog strict-refusals.ts requests
    transaction-operations.ts model-operations.ts snapshot-protocol.ts messages.ts sorted-request.ts`,
  partition: `index.ts host partition.ts checkpoint flush gc changes receive partition-interfaces.ts write
    read partition-reader.ts replicated-partition.ts state partition-options.ts unique history stored ttl
    dirty indexing cache codec`,
};

interface Ban {
  readonly text: RegExp;
  /** Modules (or paths below src) where the pattern is allowed; tests are exempt. */
  readonly only: readonly string[];
  readonly use: string;
}

/** Client-side code, which the simulator does not run. */
const CLIENTS = [
  'cli/emulator-volume.ts',
  'cli/copy',
  'cli/data',
  'cli/library',
  'cli/report',
  'cli/start-command.ts',
  'cli/stop-signals.ts',
  'cli/emulator-command.ts',
  'cli/seeding-status.ts',
];

/** Source text for the sandbox, whose clock and chance come from `runtime`. */
const GUESTS = ['library', 'source', 'types'].map((name) => `api/mongo/javascript/guest-${name}.ts`);

const BANNED: readonly Ban[] = [
  {
    text: /\b(Date\.now|performance\.now|process\.hrtime)\b|new Date\(\)/,
    only: ['runtime', ...CLIENTS, ...GUESTS],
    use: 'Runtime.nowMs or monotonicMs',
  },
  {
    text: /(?<![.\w#])(setTimeout|setInterval|setImmediate)\(|node:timers/,
    only: ['runtime', ...CLIENTS],
    use: 'Runtime.after or soon',
  },
  {
    text: /\bMath\.random\b|\b(randomUUID|randomBytes|randomInt|randomFill\w*|getRandomValues)\b/,
    only: ['runtime', ...GUESTS],
    use: 'Runtime.random or uuid',
  },
  {
    text: /^import (?!type ).*'node:(fs|net|tls|http|https|http2|dgram|dns|worker_threads)(\/\w+)?'/m,
    only: ['runtime', ...CLIENTS],
    use: 'the Disk, Network and HTTP interfaces of runtime',
  },
  { text: /'node:(child_process|cluster)'/, only: ['runtime', ...CLIENTS], use: 'runtime' },
  {
    text: /from 'classic-level'/,
    only: ['store/leveldb/level-records.ts', 'runtime/disk/file-lock.ts'],
    use: 'Store',
  },
  {
    text: /\.strict\b(?!\.ts)|(?:const|\() ?\{[^{}]*\bstrict\b[^{}]*\}(?: =|:)/,
    only: [
      'config',
      'region/clients/region-apis.ts',
      'engine/strict-refusals.ts',
      'api/management',
      'api/provider',
    ],
    use: 'refusesStrictly, which also tells orrery report, or imitatesAzure',
  },
  {
    text: /(?:await|return|=>?) fetch\(/,
    only: ['region/access/issuer-keys.ts'],
    use: 'sendRequest or HttpClient',
  },
  { text: /\bprocess\.env\b/, only: ['config'], use: 'an option of src/config' },
  {
    text: /\bprocess\.exit\(/,
    only: ['cli', 'server', 'cluster/setup', 'cluster/machine/child-node.ts'],
    use: 'an error that reaches the composition root',
  },
  { text: /\bnew Error\(/, only: ['base', 'errors'], use: 'DatabaseError, assert, or a named class' },
  {
    text: /(?<![.\w])eval\(|\bnew Function\(|'node:vm'/,
    // The guard takes V8's `gc` from a new context, and runs no user's text.
    only: ['runtime/process/memory-guard.ts', ...GUESTS],
    use: 'the sandbox of src/script',
  },
  { text: /\bconsole\.\w+\(/, only: [], use: "the cli's Terminal, or a log function that is passed in" },
];

/** A second entry of its API. Regions load it at their start, and the rest of the API at its first use. */
const MONGO_UPDATES = 'src/api/mongo/update/index.ts';

const FILE_LINES_MAX = 500;
const TEST_FILE_LINES_MAX = 800;
const LINE_CHARACTERS_MAX = 110;

const ROOT = resolve(dirname(fileURLToPath(import.meta.url)), '..');

interface SourceFile {
  /** From the root of the repository, with forward slashes. */
  readonly path: string;
  readonly text: string;
  /** `text` with comments blanked out; line numbers stay. */
  readonly code: string;
  readonly imports: readonly Import[];
}

interface Import {
  /** From the root of the repository; undefined for packages and node: modules. */
  readonly target: string | undefined;
}

function listFiles(folder: string, ending: RegExp): string[] {
  return readdirSync(join(ROOT, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = folder === '.' ? entry.name : `${folder}/${entry.name}`;
    if (entry.isDirectory())
      return /^(node_modules|dist|coverage|\..+)$/.test(entry.name) ? [] : listFiles(path, ending);
    return ending.test(entry.name) ? [path] : [];
  });
}

function readSource(path: string): SourceFile {
  const text = readFileSync(join(ROOT, path), 'utf8');
  const blank = (comment: string): string => comment.replaceAll(/[^\n]/g, ' ');
  // A comment starts a line or follows a space: `//` inside an address or a regular expression does not.
  const code = text.replaceAll(/(?<=^|\s)\/\*[\s\S]*?\*\//g, blank).replaceAll(/(?<=^|\s)\/\/ .*$/gm, blank);
  return { path, text, code, imports: readImports(path, code) };
}

function readImports(path: string, code: string): Import[] {
  const found: Import[] = [];
  const statements =
    /^(?:import|export)\s+(?:type\s)?(?:[^;'"]*?\bfrom\s+)?'([^']+)'|\bimport\(\s*'([^']+)'\s*\)|new URL\(\s*'(\.[^']+)'/gm;
  for (const [, target, dynamic, url] of code.matchAll(statements)) {
    const name = target ?? dynamic ?? url ?? '';
    const resolved = name.startsWith('.') ? posix.join(dirname(path), name) : undefined;
    // A `.js` file is compiled from TypeScript, unless it is one of the build's scripts.
    found.push({ target: resolved?.startsWith('scripts/') ? resolved : resolved?.replace(/\.js$/, '.ts') });
  }
  return found;
}

const sources = listFiles('src', /\.ts$/).map(readSource);
const tests = listFiles('test', /\.ts$/).map(readSource);
const byPath = new Map([...sources, ...tests].map((file) => [file.path, file]));
const product = sources.filter((file) => !/\.(test|bench)\.ts$/.test(file.path));

function moduleOf(path: string): string | undefined {
  return /^src\/([^/]+)\//.exec(path)?.[1];
}

/** The module, or single API of `api`, that owns a path. Outside code may import only its `index.ts`. */
function boundaryOf(path: string): string {
  // The integration tests of a module count as part of it.
  return /^(?:src|test\/integration)\/(api\/[^/]+|[^/]+)\//.exec(path)?.[1] ?? 'test';
}

/** `path:line` of each match. */
function placesOf(file: { path: string }, code: string, pattern: RegExp): string[] {
  const flags = pattern.flags.includes('g') ? pattern.flags : `${pattern.flags}g`;
  return [...code.matchAll(new RegExp(pattern.source, flags))].map(
    (match) => `${file.path}:${code.slice(0, match.index).split('\n').length}`,
  );
}

/** The titles of `test(…)` and `test.each(…)(…)`, or the `title`s that a suite without Vitest prints. */
function titlesIn(path: string): string[] {
  const before = path.endsWith('.test.ts') ? /(?<!\.)\btest(?:\.concurrent)?\(|\)\(/ : /\btitle(?::| =)/;
  const titled = new RegExp(`(?:${before.source})\\s*(['"\`])(.*?)\\1[,;]`, 'g');
  const { code } = readSource(path);
  const titles = [...code.matchAll(titled)].map((match) => match[2]);
  // The title `%s` stands for the keys of a table of cases.
  return titles.flatMap((title) => (title === '%s' ? (code.match(/(?<=^ {2}').*?(?=': )/gm) ?? []) : title));
}

test('no npm script needs a POSIX shell, but that of the cluster suites', () => {
  const { scripts } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const posixOnly = /(^|&& |\|\| )(\w+=|(ba)?sh |rm |cp )|[$;`]/;
  expect(Object.keys(scripts).filter((name) => posixOnly.test(scripts[name]))).toEqual(['test:cluster']);
});

describe('module dependencies', () => {
  test('the list itself points downward only, so modules form no cycle', () => {
    expect(Object.keys(ARROWS)).toEqual(ORDER);
    const upward = Object.entries(ARROWS).flatMap(([from, targets]) =>
      targets.filter((to) => ORDER.indexOf(to) <= ORDER.indexOf(from)).map((to) => `${from} -> ${to}`),
    );
    expect(upward).toEqual([]);
  });

  test('every folder of src is a module of the list', () => {
    const folders = readdirSync(join(ROOT, 'src'));
    expect(folders.filter((folder) => !ORDER.includes(folder))).toEqual([]);
  });

  test('modules import only their allowed dependencies', () => {
    const wrong = product.flatMap((file) => {
      const from = moduleOf(file.path) ?? '';
      const allowed = [from, 'errors', 'base', ...(ARROWS[from] ?? [])];
      return file.imports
        .map((one) => one.target)
        .filter((target) => target !== undefined && !allowed.includes(moduleOf(target) ?? 'outside src'))
        .map((target) => `${file.path} -> ${target}`);
    });
    expect(wrong).toEqual([]);
  });

  test('a module is imported through its index.ts, except by its own files', () => {
    const wrong = [...sources, ...tests].flatMap((file) =>
      file.imports.flatMap(({ target }) => {
        if (target === undefined || !target.startsWith('src/')) return [];
        const isForeign = boundaryOf(file.path) !== boundaryOf(target);
        const isEntry =
          target === `src/${boundaryOf(target)}/index.ts` || (isForeign && target === MONGO_UPDATES);
        const isOwnEntry = !isForeign && isEntry && !file.path.endsWith('.test.ts');
        // The command line has no index.ts: it is the entry point.
        const isMain = target === 'src/cli/main.ts' && file.path.startsWith('test/');
        // Fuzzers feed the parsers inside modules, and run apart for their heap limit.
        const isExempt = isMain || file.path.startsWith('test/fuzz/');
        return (isForeign && !isEntry && !isExempt) || isOwnEntry ? [`${file.path} -> ${target}`] : [];
      }),
    );
    expect(wrong).toEqual([]);
  });

  test.each(Object.keys(INNER_ORDERS))('within %s, imports point down its order', (module) => {
    const order = INNER_ORDERS[module].split(/\s+/);
    const files = product.filter(({ path }) => moduleOf(path) === module);
    const partOf = (path: string) => path.split('/')[2];
    expect(order.toSorted()).toEqual([...new Set(files.map(({ path }) => partOf(path)))].sort());
    const upward = files.flatMap(({ path, imports }) =>
      imports
        .filter(({ target }) => moduleOf(target ?? '') === module)
        .filter(({ target }) => order.indexOf(partOf(target)) < order.indexOf(partOf(path)))
        .map(({ target }) => `${path} -> ${target}`),
    );
    expect(upward).toEqual([]);
  });

  test('APIs do not import each other', () => {
    const wrong = product.flatMap((file) =>
      file.imports.flatMap(({ target }) => {
        const [from, to] = [boundaryOf(file.path), boundaryOf(target ?? '')];
        return from.startsWith('api/') && to.startsWith('api/') && from !== to && to !== 'api/protocol'
          ? [`${file.path} -> ${target}`]
          : [];
      }),
    );
    expect(wrong).toEqual([]);
  });

  test('an index.ts only re-exports, by name', () => {
    const wrong = product
      .filter((file) => file.path === `src/${boundaryOf(file.path)}/index.ts`)
      .filter((file) => file.code.replaceAll(/export (type )?\{[^}]*\} from '\.[^']*';/g, '').trim() !== '')
      .map((file) => file.path);
    expect(wrong).toEqual([]);
  });

  test('files form no cycle', () => {
    const circles: string[] = [];
    const state = new Map<string, 'open' | 'done'>();
    const visit = (path: string, trail: readonly string[]): void => {
      if (state.get(path) === 'open') circles.push([...trail.slice(trail.indexOf(path)), path].join(' -> '));
      if (state.has(path)) return;
      state.set(path, 'open');
      for (const { target } of byPath.get(path)?.imports ?? []) {
        if (target !== undefined) visit(target, [...trail, path]);
      }
      state.set(path, 'done');
    };
    for (const file of product) visit(file.path, []);
    expect(circles).toEqual([]);
  });

  test('every import leads to a file', () => {
    const broken = [...sources, ...tests].flatMap((file) =>
      file.imports
        .filter(({ target }) => target !== undefined && /\.ts$/.test(target) && !byPath.has(target))
        .map(({ target }) => `${file.path} -> ${target}`),
    );
    expect(broken).toEqual([]);
  });
});

describe('banned', () => {
  test.each(BANNED)('$text only in $only; elsewhere use $use', ({ text, only }) => {
    const isAllowed = (file: SourceFile): boolean =>
      only.some((place) => `${file.path}/`.startsWith(`src/${place}/`));
    expect(
      product.filter((file) => !isAllowed(file)).flatMap((file) => placesOf(file, file.code, text)),
    ).toEqual([]);
  });

  test('no test is skipped or focused', () => {
    const pattern = /\b(test|it|describe|suite)\.(only|skip|todo)\b/;
    expect([...sources, ...tests].flatMap((file) => placesOf(file, file.code, pattern))).toEqual([]);
  });

  test('no test limits real elapsed time, which a busy machine exceeds: assert a count or an order', () => {
    const outer = ['conformance', 'console/test'].flatMap((folder) => listFiles(folder, /\.ts$/));
    const wrong = [...sources, ...tests, ...outer.map(readSource)].flatMap((file) => {
      const runtime = file.code.includes('createNodeRuntime()') ? '|runtime.monotonicMs' : '';
      const elapsed = String.raw`\(?(?:Date.now|performance.now|process.hrtime.bigint${runtime})\(\) - `;
      const named = [...file.code.matchAll(new RegExp(String.raw`\b(\w+)(?: =|:) ${elapsed}`, 'g'))];
      const durations = [elapsed, ...named.map(([, name]) => String.raw`${name}\b`)].join('|');
      const limited = String.raw`\bexpect(?:\.soft)?\(\s*(?:${durations})[^;]*\.toBeLessThan`;
      return placesOf(file, file.code, new RegExp(limited));
    });
    expect(wrong).toEqual([]);
  });

  test('what is left to do names an issue, and nothing is left to fix', () => {
    const pattern = /\bTODO\b(?![:(]? ?#\d)|\bFIX(?:ME)\b/;
    const others = [...sources, ...tests].filter((file) => file.path !== 'test/tidy.test.ts');
    expect(others.flatMap((file) => placesOf(file, file.text, pattern))).toEqual([]);
  });

  test('no machine-specific path', () => {
    const files = ['src', 'test', 'conformance', 'bench', 'docs', 'scripts', '.ci']
      .flatMap((folder) => listFiles(folder, /\.(ts|m?js|md|json|sh)$|^run$/))
      .filter((path) => !path.endsWith('package-lock.json'))
      .map((path) => ({ path, text: readFileSync(join(ROOT, path), 'utf8') }));
    const pattern = /(?<![\w.:/)}])\/(home|root|work|tmp(?!\/cosmos)|Users|mnt|farm)\/\w/;
    expect(files.flatMap((file) => placesOf(file, file.text, pattern))).toEqual([]);
  });
});

describe('size', () => {
  test(`files have at most ${FILE_LINES_MAX} lines, tests ${TEST_FILE_LINES_MAX}`, () => {
    const isLong = ({ path, text }: SourceFile): boolean =>
      text.split('\n').length - 1 > (/\.test\.ts$|^test\//.test(path) ? TEST_FILE_LINES_MAX : FILE_LINES_MAX);
    expect([...sources, ...tests].filter(isLong).map((file) => file.path)).toEqual([]);
  });

  test(`lines have at most ${LINE_CHARACTERS_MAX} characters`, () => {
    // Tests may exceed the limit for a long literal, since splitting it would make it unsearchable.
    const hasLongLiteral = (line: string): boolean => /(['"`/]).{50,}\1|`[^`]{50,}$/.test(line);
    const wrong = [...sources, ...tests].flatMap((file) =>
      file.text.split('\n').flatMap((line, index) => {
        if ([...line].length <= LINE_CHARACTERS_MAX) return [];
        return file.path.endsWith('.test.ts') && hasLongLiteral(line) ? [] : [`${file.path}:${index + 1}`];
      }),
    );
    expect(wrong).toEqual([]);
  });
});

test('no dead file: each is reached from the command line, or from tests other than its own', () => {
  const reached = new Set<string>();
  const visit = (path: string, ownTestOf?: string): void => {
    if (reached.has(path) || path === ownTestOf) return;
    reached.add(path);
    for (const { target } of byPath.get(path)?.imports ?? []) if (target !== undefined) visit(target);
  };
  visit('src/cli/main.ts');
  visit('src/cli/library/start.ts');
  for (const file of tests) visit(file.path);
  for (const file of sources) {
    if (!file.path.endsWith('.test.ts')) continue;
    const own = file.path.replace(/(\.slow)?\.test\.ts$/, '.ts');
    for (const { target } of file.imports) if (target !== undefined) visit(target, own);
  }
  expect(product.map((file) => file.path).filter((path) => !reached.has(path))).toEqual([]);
});

test('every module has tests in the quick tier', () => {
  const quick = [...sources, ...tests].filter(({ path }) => /(?<!\.slow)\.test\.ts$/.test(path));
  const tested = new Set(quick.map(({ path }) => boundaryOf(path).split('/')[0]));
  // This file tests the catalogue of errors.
  expect(ORDER.filter((module) => !tested.has(module))).toEqual(['errors']);
});

describe('pages', () => {
  const pages = listFiles('.', /\.md$/).map((path) => ({
    path,
    text: readFileSync(join(ROOT, path), 'utf8'),
  }));

  test('every link leads to a file, and to a heading in it', () => {
    const anchorsOf = (text: string) =>
      [...text.matchAll(/^#+ (.*)/gm)].map(([, title = '']) =>
        title
          .toLowerCase()
          .replace(/[^\w -]/g, '')
          .replaceAll(' ', '-'),
      );
    const leadsSomewhere = (file: string, anchor: string | undefined) =>
      existsSync(file) && (anchor === undefined || anchorsOf(readFileSync(file, 'utf8')).includes(anchor));
    const broken = pages.flatMap(({ path, text }) =>
      [...text.matchAll(/\]\((?!https?:)([^)#\s]*)(?:#([^)]*))?\)/g)]
        .filter(
          ([, target, anchor]) =>
            !leadsSomewhere(join(ROOT, target ? join(dirname(path), target) : path), anchor),
        )
        .map(([link]) => `${path} -> ${link}`),
    );
    expect(broken).toEqual([]);
  });

  test('every cited decision has a page', () => {
    const numbers = new Set(pages.map(({ path }) => /\/decisions\/(\d{3})-/.exec(path)?.[1]));
    const unknown = [...sources, ...tests, ...pages].flatMap(({ path, text }) =>
      [...text.matchAll(/\bdecisions?(?:[\s*/[]+(?:and )?\d{3}\b,?)+/gi)]
        .flatMap(([citation]) => citation.match(/\d{3}/g) ?? [])
        .filter((number) => !numbers.has(number))
        .map((number) => `${path} -> ${number}`),
    );
    expect(unknown).toEqual([]);
  });

  test('each guarantee quotes three words or more from the title of a test', () => {
    const rows = readFileSync(join(ROOT, 'test/guarantees.md'), 'utf8').match(/^\| (?!Event).*/gm) ?? [];
    const untested = rows.filter((row) => {
      const [, title = '', path] = /\| \[([^\]]+)\]\((\S+)\) \|$/.exec(row) ?? [];
      return (
        path === undefined ||
        title.split(' ').length < 3 ||
        !titlesIn(join('test', path)).some((one) => one.includes(title))
      );
    });
    expect(rows.length).toBeGreaterThan(30);
    expect(untested).toEqual([]);
  });

  test("conformance/README.md lists every external suite, from its run.mjs's head comment", async () => {
    const folder = join(ROOT, 'conformance');
    const rows = readdirSync(join(folder, 'external'))
      .sort()
      .map((suite) => {
        const entry = `external/${suite}/run.mjs`;
        const [head] = /^(?:\/\/.*\n)*/.exec(readFileSync(join(folder, entry), 'utf8'));
        const [, runs, needs] = /^ (.*?)\. .*?Needs: (.*)\.$/.exec(head.replace(/^\/\/|\n/gm, '')) ?? [];
        expect(needs, `what ${entry} needs`).toBeDefined();
        return `| [\`${suite}\`](${entry}) | ${runs} | ${needs} |\n`;
      });
    const path = join(folder, 'README.md');
    const oldRows = /(?<=^\| Suite \| Runs \| Needs \|\n.*\n)(?:\|.*\n)+/m;
    await expect(readFileSync(path, 'utf8').replace(oldRows, () => rows.join(''))).toMatchFileSnapshot(path);
  });

  test('docs/internals/decisions/README.md lists every decision under its modules', async () => {
    const entries = new Map<string, string>();
    for (const { path, text } of pages) {
      const [, name, number] = /^docs\/internals\/decisions\/((\d{3})-[a-z0-9-]+\.md)$/.exec(path) ?? [];
      if (name === undefined) continue;
      const title = /^# (\d{3}) (.+)\n/.exec(text);
      expect(title?.[1], `the title of ${path} begins with its number`).toBe(number);
      entries.set(number, `* ${number} [${title?.[2]}](${name})`);
    }
    const architecture = readFileSync(join(ROOT, 'docs/ARCHITECTURE.md'), 'utf8');
    const modules = [...architecture.matchAll(/^\| `(\w+)` \|.*\| (\d{3}(?:, \d{3})*) \|$/gm)].map(
      ([, name, numbers]) => ({ name, numbers: numbers.split(', ') }),
    );
    expect(new Set(modules.flatMap(({ numbers }) => numbers)), "ARCHITECTURE.md's table of modules").toEqual(
      new Set(entries.keys()),
    );
    const page = [
      '# Decisions',
      '',
      'Each page gives a problem, the design that solves it, and the rejected alternatives. A design that lies in one',
      'or two source files has no page: their head comments explain it. Source comments cite a page by its number,',
      'which never changes, so the numbers have gaps. A decision that spans modules stands under each.',
      '`npx vitest run --project tidy -u` regenerates this list from the [table of modules](../../ARCHITECTURE.md#modules).',
      '',
      ...modules.flatMap(({ name, numbers }) => [
        `## ${name}`,
        '',
        ...numbers.map((n) => entries.get(n)),
        '',
      ]),
    ].join('\n');
    await expect(page).toMatchFileSnapshot(
      relative(dirname(fileURLToPath(import.meta.url)), join(ROOT, 'docs/internals/decisions/README.md')),
    );
  });
});

describe('errors', () => {
  const advice: Readonly<Record<Advice, string>> = {
    'fix-request': 'Fix the request; the same one will fail again.',
    'depends-on-data':
      'The resource is absent, or exists already. The same request can succeed once that changes.',
    'read-again': 'The resource has changed. Read it again, and retry with its new ETag.',
    'other-replica': 'Retry in another region, or in the same one after a short delay.',
    'after-refresh': 'Refresh the metadata (container, partition key ranges), then retry.',
    'after-delay': 'Wait for the time in `x-ms-retry-after-ms`, then retry.',
    'other-region': 'Refresh the account document and retry in another region.',
    'unknown-outcome': 'The write may or may not have happened: read before you retry it.',
    report: 'A server error: report it, with the activity id.',
  };

  function renderCatalogue(): string {
    const rows = Object.entries(CATALOGUE).map(([code, kind]: [string, ErrorKind]) => {
      const status = kind.substatus === undefined ? `${kind.status}` : `${kind.status}/${kind.substatus}`;
      return `| \`${code}\` | ${status} | \`${kind.name}\` | ${advice[kind.advice]} |`;
    });
    return [
      '# Errors',
      '',
      'Every failure that a caller may act on. The NoSQL API shows *name* as `code` in the body, *status* as the',
      'HTTP status and what follows the slash as `x-ms-substatus`; other APIs map them to their own protocols.',
      '',
      'This page is generated from `src/errors/catalogue.ts`: `npx vitest run --project tidy -u` regenerates it.',
      '',
      '| error | status | name | what to do |',
      '|---|---|---|---|',
      ...rows,
      '',
    ].join('\n');
  }

  test('docstrings name errors of the catalogue only', () => {
    const wrong = sources.flatMap((file) =>
      [...file.text.matchAll(/@throws DatabaseError(?:[^@*]|\*(?!\/))*/g)].flatMap(({ 0: told, index }) =>
        [...told.matchAll(/`([A-Z]\w+)`/g)]
          .filter(([, code = '']) => !Object.hasOwn(CATALOGUE, code))
          .map(([, code]) => `${file.path}:${file.text.slice(0, index).split('\n').length} ${code}`),
      ),
    );
    expect(wrong).toEqual([]);
  });

  test('the catalogue and docs/reference/errors.md are equal', async () => {
    await expect(renderCatalogue()).toMatchFileSnapshot(
      relative(dirname(fileURLToPath(import.meta.url)), join(ROOT, 'docs/reference/errors.md')),
    );
  });
});
