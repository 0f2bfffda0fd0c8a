import { readFileSync } from 'node:fs';
import type { Readable } from 'node:stream';
import { type EmulatorOptions, environment, readEmulatorOptions } from '../config/index.ts';
import { classicVolume } from './emulator-volume.ts';
import { textOf } from './files/text-file.ts';
import { type ServerExtras, serve } from './start-command.ts';
import { refuse, type Terminal } from './terminal.ts';

/** Runs `orrery emulator`. The exit codes and `supervisor` are those of `start`. */
export async function emulator(
  argv: readonly string[],
  terminal: Terminal,
  supervisor?: Readable,
): Promise<number> {
  const { data, note } = classicVolume(environment());
  const env = { ...environment(), ...(data && { ORRERY_DATA: data }) };
  const options = readEmulatorOptions(argv, env, (path) => textOf(path, readFileSync(path)));
  if (!Array.isArray(options))
    return serve(options.start, terminal, supervisor, extrasOf(options, terminal, note));
  refuse(terminal, argv.includes('--json'), options);
  return 2;
}

function extrasOf(options: EmulatorOptions, terminal: Terminal, warning: string | undefined): ServerExtras {
  const { start, protocol, initPath, notes } = options;
  return {
    ...(initPath !== undefined && {
      async seed(endpoint, key, logger) {
        const { applyInitScripts } = await import('./data/init-scripts.ts');
        await applyInitScripts({ endpoint, key }, { folder: initPath, data: start.data }, logger.warn);
      },
    }),
    async open(server, logger) {
      for (const note of notes) logger.info(note);
      if (warning !== undefined) logger.warn(warning);
      const { openEmulatorServices } = await import('./server-modules.ts');
      const health = await openEmulatorServices(options, server.trusted(), logger);
      return {
        ...server,
        endpoint: server.endpoint.replace(/^https?/, protocol),
        async close() {
          await health?.close();
          await server.close();
        },
      };
    },
    announce({ endpoint }) {
      if (!start.json) terminal.out(readyLines(new URL(endpoint).origin).join('\n'));
    },
  };
}

/** The lines for which test libraries and scripts wait; docs/reference/test-tools.md names them. */
function readyLines(origin: string): string[] {
  return [
    `Now listening on: ${origin}`,
    'PostgreSQL=OK, Gateway=OK, Explorer=OK',
    'System is now fully ready to accept requests',
    // Testcontainers for Java matches the carriage return.
    'Started\r',
  ];
}
