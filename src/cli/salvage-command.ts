import { environment, readFlags, SALVAGE_OPTIONS } from '../config/index.ts';
import { type Loss, salvage as salvageDirectory } from '../region/index.ts';
import { createNodeDisk, createNodeRuntime } from '../runtime/index.ts';
import { messageOf, printable, refuse, type Terminal } from './terminal.ts';

const IMPORT_STEP =
  'After the start, other regions add the writes that they have. Load what is still missing: ' +
  'orrery import DATABASE/CONTAINER FILE';

/** Runs `orrery salvage` and returns the exit code. */
export async function salvage(argv: readonly string[], terminal: Terminal): Promise<number> {
  const { values, positionals, problems } = readFlags(SALVAGE_OPTIONS, argv, environment());
  const { data, json } = values;
  const found = [...problems, ...positionals.map((word) => `unexpected argument '${word}'`)];
  if (found.length > 0) {
    refuse(terminal, json, found);
    return 2;
  }
  const warned = new Set<string>();
  const warn = (message: string) => {
    if (warned.has(message)) return;
    warned.add(message);
    terminal.err(json ? JSON.stringify({ event: 'warning', message }) : `orrery: ${printable(message)}`);
  };
  try {
    const losses = await salvageDirectory({
      runtime: createNodeRuntime(),
      disk: createNodeDisk(),
      data,
      warn,
    });
    const summary = losses.length === 0 ? 'no write is lost' : 'salvaged with these losses';
    const lines = [`${summary}; next: orrery start --data ${data}`, ...losses.map(describe)];
    if (losses.some(({ file }) => file !== undefined)) lines.push(IMPORT_STEP);
    terminal.out(json ? JSON.stringify({ event: 'salvaged', data, losses }) : lines.join('\n'));
    return 0;
  } catch (error) {
    refuse(terminal, json, [messageOf(error)]);
    return 1;
  }
}

function describe(loss: Loss): string {
  const { region, container, finding, file, itemCount, isOutdated, deletedFile, deletedCount } = loss;
  const place = [region, container].filter((part) => part !== undefined).join(', ') || 'account';
  const parts = [
    finding,
    file && `${itemCount} further item(s) are intact${isOutdated ? ' but may be outdated' : ''}, in ${file}`,
    deletedFile && `${deletedCount} item(s) were deleted later, and may be back: ${deletedFile}`,
    loss.definitionFile && `the container's definition is in ${loss.definitionFile}`,
  ];
  return printable(`  ${place}: ${parts.filter(Boolean).join('; ')}`);
}
