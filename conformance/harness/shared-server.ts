/** Vitest's global set-up: one default server for the suites that need neither flags nor faults. */
import type { TestProject } from 'vitest/node';
import { ServerProcess } from './server-process.ts';

export async function setup(project: TestProject) {
  const server = await ServerProcess.start();
  project.provide('sharedServer', { endpoint: server.endpoint });
  return () => server.dispose();
}
