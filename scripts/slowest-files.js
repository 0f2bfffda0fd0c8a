import { relative } from 'node:path';

const LISTED = 8;

/** A Vitest reporter that names a run's slowest files, and every test that this platform skips. */
export class SlowestFiles {
  /** @param {readonly import('vitest/node').TestModule[]} modules */
  onTestRunEnd(modules) {
    if (modules.length < 2) return;
    const files = modules.map((module) => ({
      name: `${module.project.name} ${relative('.', module.moduleId)}`,
      ms: module.diagnostic().duration,
    }));
    console.log('Slowest files:');
    for (const { name, ms } of files.sort((a, b) => b.ms - a.ms).slice(0, LISTED))
      console.log(`${(ms / 1000).toFixed(1).padStart(8)} s  ${name}`);
    if (modules[0].project.globalConfig.testNamePattern !== undefined) return;
    for (const module of modules)
      for (const { fullName } of module.children.allTests('skipped')) console.log(`Skipped: ${fullName}`);
  }
}
