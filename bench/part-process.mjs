// Runs one part for main.mjs. The end of this process also ends the part's servers and drivers.
import { installedPostgres } from './lib/postgres.mjs';
import { PARTS, RATIOS } from './parts.mjs';

const [name, flags] = [process.argv[2], JSON.parse(process.argv[3])];
const { quick, scale = 1, rows = '' } = flags;

/** @type {import('./parts.mjs').Settings} */
const settings = {
  seconds: quick || name in RATIOS ? 2 : 5,
  longSeconds: flags['long-seconds'] ?? (quick ? 2 : 60),
  postgres: installedPostgres(),
  ...flags,
  sized: (size, unit = 1_000) => Math.max(1, Math.round((scale * size) / unit)) * unit,
  wants: (row) => rows.split('|').some((text) => row.includes(text)),
  save: (figures) => new Promise((resolve) => process.send(figures, resolve)),
};
const figures = await PARTS[name].measure(settings);
if (figures !== undefined) await settings.save(figures);
process.stdout.write('', () => process.exit(0));
