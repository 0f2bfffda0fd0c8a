// The last Rust client before its rewrite, which requires more response headers than any other.
// Needs: Rust 1.100, a C compiler, and crates.io.
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cacheFolder, runScenarios, runStep, suiteArguments } from '../../harness/client-suite.mjs';
import { requireToolchain } from '../../harness/requirements.mjs';

const options = suiteArguments({ default: { options: {}, scenarios: ['calls'] } });
const sources = fileURLToPath(new URL('.', import.meta.url));
const target = process.env.CARGO_TARGET_DIR ?? join(cacheFolder('rust'), 'target');

requireToolchain('cargo');
runStep(sources, 'cargo', 'fetch', '--locked');
if (options.install) process.exit();
runStep(sources, 'cargo', 'build', '--frozen', '--target-dir', target);
await runScenarios(options, { commands: { 'rust 0.21': [join(target, 'debug/early-client')] } });
