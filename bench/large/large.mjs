// One region with gigabytes of items on real engines: load, query, restart, back up, restore, add a region.
// A later run on the same folder goes on after the last whole phase.
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { Engines } from './engines.mjs';
import { ITEM_BYTES } from './items.mjs';
import { Meter } from './meter.mjs';
import { PHASES } from './phases.mjs';

const POSTGRES_SAMPLE_MS = 5_000;

/** @param {import('../parts.mjs').Settings} settings */
export async function measureLarge({ gb: gigabytes = 5, folder: given, until }) {
  const names = Object.keys(PHASES);
  const last = until ?? names.at(-1);
  if (gigabytes < 0.01) throw new Error('--gb must be at least 0.01');
  if (!names.includes(last)) throw new Error(`--until must be one of ${names.join(', ')}`);
  const folder = given === undefined ? mkdtempSync(`${tmpdir()}/orrery-large-`) : resolve(given);
  mkdirSync(folder, { recursive: true });
  // PostgreSQL runs as another user when this runs as root.
  chmodSync(folder, 0o755);
  const statePath = `${folder}/state.json`;
  const orders = Math.round((gigabytes * 1e9) / ITEM_BYTES);
  const state = existsSync(statePath)
    ? JSON.parse(readFileSync(statePath, 'utf8'))
    : { orders, loaded: 0, kept: {}, results: {} };
  if (state.orders !== orders) throw new Error(`${folder} holds a run of another size`);
  const save = () => writeFileSync(statePath, JSON.stringify(state, null, 1), { mode: 0o600 });

  const meter = new Meter();
  meter.watch(process.pid, 'client');
  const engines = new Engines(folder, meter, state.kept);
  for (const signal of ['SIGINT', 'SIGTERM'])
    process.once(signal, () => engines.close().then(() => process.exit(1)));
  try {
    for (const [name, result] of Object.entries(state.results)) print(name, result);
    const due = names.slice(0, names.indexOf(last) + 1).filter((name) => !(name in state.results));
    if (due.length > 0) {
      await engines.startStore().finally(save);
      await engines.startCluster();
    }
    for (const name of due) {
      state.results[name] = await measure(PHASES[name], { engines, meter, folder, state, save });
      save();
      print(name, state.results[name]);
    }
  } finally {
    await engines.close();
    meter.close();
    if (given === undefined) rmSync(folder, { recursive: true, force: true });
  }
}

/** A phase wraps what counts in `timed`, whose work may give further figures. */
async function measure(phase, run) {
  const { engines, meter } = run;
  let result;
  const timed = async (bytes, work) => {
    const sizes = [];
    const noteSize = () => engines.postgresBytes().then((size) => sizes.push(size / 1e6));
    const sampling = setInterval(() => noteSize().catch(() => undefined), POSTGRES_SAMPLE_MS);
    meter.begin();
    const figures = await work().finally(() => clearInterval(sampling));
    const used = meter.read();
    await noteSize();
    result = { bytes, ...used, postgresMb: { peak: Math.max(...sizes), end: sizes.at(-1) }, figures };
  };
  await phase({ ...run, timed });
  return result;
}

function print(name, { bytes, seconds, cpu, peakMib, postgresMb, figures = {} }) {
  const round = (value) => (value >= 100 ? Math.round(value) : Number(value.toPrecision(3)));
  const list = (values) => Object.entries(values).map(([key, value]) => `${key} ${round(value)}`);
  const total = Object.values(cpu).reduce((sum, one) => sum + one, 0);
  const rate = `${round(bytes / 1e6 / seconds)} MB/s, ${round(total / (bytes / 1e9))} CPU seconds a GB`;
  const lines = [
    `${name}: ${round(seconds)} s${bytes > 0 ? `, ${rate}` : ''}`,
    `CPU seconds: ${list(cpu).join(', ')}`,
    `peak resident MiB: ${list(peakMib).join(', ')}`,
    `PostgreSQL's MB: ${list(postgresMb).join(', ')}`,
    ...list(figures),
  ];
  process.stdout.write(`${lines.join('\n  ')}\n`);
}
