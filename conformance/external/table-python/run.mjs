// The Python client of the Table API.
// Needs: Python with `azure-data-tables`.
import { start } from '../../../dist/cli/library.js';
import { pythonWith, runPython } from '../../harness/python.mjs';

const python = pythonWith('azure.data.tables', 'python3-azure');
const server = await start({ regions: ['West US', 'East US'], write: 'single', acceptAnyToken: true });
process.exitCode = await runPython(python, new URL('test_client.py', import.meta.url), {
  TABLE_REGIONS: JSON.stringify(server.regions.map(({ apis }) => apis.table)),
  REQUESTS_CA_BUNDLE: server.certificate,
});
await server.stop();
