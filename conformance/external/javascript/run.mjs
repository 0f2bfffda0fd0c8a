// The JavaScript client in the scenario that all NoSQL clients share. conformance/suites has its other tests.
// Needs: Nothing.
import { fileURLToPath } from 'node:url';
import { LIFECYCLE_DEPLOYMENTS, runScenarios, suiteArguments } from '../../harness/client-suite.mjs';

const program = fileURLToPath(new URL('lifecycle.mjs', import.meta.url));
await runScenarios(suiteArguments(LIFECYCLE_DEPLOYMENTS), {
  commands: { javascript: [process.execPath, program] },
});
