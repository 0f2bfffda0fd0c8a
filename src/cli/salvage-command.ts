import { environment, readFlags, SALVAGE_OPTIONS } from '../config/index.ts';
import { type Loss, salvage as salvageDirectory } from '../region/index.ts';
import { createNodeDisk, createNodeRuntime } from '../runtime/index.ts';
import { messageOf, printable, refuse, type Terminal } from './terminal.ts';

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
    terminal.out(json ? JSON.stringify({ event: 'salvaged', data, losses }) : lines.join('\n'));
    return 0;
  } catch (error) {
    refuse(terminal, json, [messageOf(error)]);
    return 1;
  }
}

function describe({ region, container, finding, file, itemCount }: Loss): string {
  const place = [region, container].filter((part) => part !== undefined).join(', ') || 'account';
  const saved = file === undefined ? '' : `; ${itemCount} further item(s) are intact, in ${file}`;
  return printable(`  ${place}: ${finding}${saved}`);
}
