/**
 * The resource-provider API: Azure Resource Manager's routes for Cosmos DB.
 *
 * It is a table of routes over `HostedAccount`s. Key salts, roles, IP rules and geo-fences are account state:
 * regions enforce them without the provider, and backups carry them. The provider's own state lists only
 * groups, accounts, policies, locks, deployments and operations. `deployments` evaluates a template twice,
 * first as a dry run, and sends each resource through the same table of routes.
 */
export { untilJoined, updateAccount } from './accounts/account-update.ts';
export type {
  AccountEndpoints,
  HostedAccount,
  ProviderOptions,
  TenantHost,
  TenantPlan,
} from './hosted-account.ts';
export { Provider } from './provider.ts';
export { ROUTES as PROVIDER_ROUTES } from './routes.ts';
