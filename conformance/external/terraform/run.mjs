// Applies an account of each API, demands a plan without changes, and destroys it all. main.tf has the
// accounts.
// Needs: `terraform`, and azurerm 4.74.0 in the plugin folder `terraform`, such as conda-forge's
// `terraform-provider-azurerm`.
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { copyFile, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { start } from '../../../dist/cli/library.js';
import { requireData, requireProgram } from '../../harness/requirements.mjs';

requireProgram('terraform', 'install Terraform 1.11');
// A plugin folder has a subfolder for each registry, publisher and provider.
const provider = requireData(process.argv[2], 'terraform', 'registry.terraform.io/hashicorp/azurerm');
const plugins = resolve(provider, '../../..');

const home = await mkdtemp(join(tmpdir(), 'orrery-terraform-'));
await copyFile(new URL('main.tf', import.meta.url), join(home, 'main.tf'));
const server = await start({ regions: ['West US'], key: randomBytes(48).toString('base64') });
const env = {
  PATH: process.env.PATH,
  HOME: home,
  // These keep Terraform from looking for updates and for other credentials.
  CHECKPOINT_DISABLE: '1',
  ARM_USE_CLI: 'false',
  ARM_USE_MSI: 'false',
  ARM_USE_OIDC: 'false',
  SSL_CERT_FILE: server.certificate,
  ARM_METADATA_HOSTNAME: `localhost:${new URL(server.management).port}`,
  ARM_SUBSCRIPTION_ID: '00000000-0000-0000-0000-000000000000',
  ARM_TENANT_ID: 'adfs',
  ARM_CLIENT_ID: 'terraform',
  ARM_CLIENT_SECRET: server.key,
};

async function terraform(command, ...flags) {
  const child = spawn('terraform', [command, '-no-color', ...flags], { cwd: home, env, stdio: 'inherit' });
  const [code] = await once(child, 'exit');
  if (code !== 0) throw new Error(`terraform ${command} exited with ${code}`);
}

try {
  await terraform('init', `-plugin-dir=${plugins}`);
  await terraform('apply', '-auto-approve');
  await terraform('plan', '-detailed-exitcode');
  await terraform('destroy', '-auto-approve');
} finally {
  await server.stop();
  await rm(home, { recursive: true });
}
