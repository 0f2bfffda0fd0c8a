/** Vitest's global set-up: one default server for the suites that need neither flags nor faults. */
import { readFileSync } from 'node:fs';
import type { TestProject } from 'vitest/node';
import { ServerProcess } from './server-process.ts';

export async function setup(project: TestProject) {
  const files = project.vitest.state.getPaths();
  if (files.length > 0 && !files.some((path) => readFileSync(path, 'utf8').includes('sharedServer'))) return;
  const server = await ServerProcess.start();
  project.provide('sharedServer', { endpoint: server.endpoint });
  return () => server.dispose();
}
