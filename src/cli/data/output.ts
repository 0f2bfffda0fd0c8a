/** Terminal output of the data commands. */
import { printable, type Terminal } from '../terminal.ts';

export interface Progress {
  update(done: number, items: number): void;
  /** Prints a line to standard error, above the bar. */
  say(line: string): void;
  stop(): void;
}

/** A progress bar on standard error, if it is wanted and that is a terminal. */
export async function startProgress(
  terminal: Terminal,
  isWanted: boolean,
  total: () => Promise<number>,
): Promise<Progress> {
  if (!isWanted || !process.stderr.isTTY)
    return { update: () => undefined, say: terminal.err, stop: () => undefined };
  const { SingleBar, Presets } = (await import('cli-progress')).default;
  const format = '{bar} {percentage}%  {items} items  {duration_formatted}';
  const bar = new SingleBar({ format, clearOnComplete: true, linewrap: true }, Presets.shades_classic);
  bar.start(await total(), 0, { items: 0 });
  return {
    update: (done, items) => bar.update(done, { items }),
    say: (line) => {
      process.stderr.clearLine(0);
      terminal.err(`\r${line}`);
    },
    stop: () => bar.stop(),
  };
}

/** A guess or a warning, for standard error. */
export function noteLine(asJson: boolean, message: string): string {
  return asJson ? JSON.stringify({ event: 'note', message }) : printable(`orrery: ${message}`);
}

/** Writes to standard output with backpressure. */
export function writeOut(text: string): Promise<void> {
  return new Promise((resolve, reject) => {
    process.stdout.write(text, (error) => (error ? reject(error) : resolve()));
  });
}

/** `1 item`, `2 items`. */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}
