/** The resource-provider API: Azure Resource Manager's routes for Cosmos DB. */
export type {
  AccountEndpoints,
  HostedAccount,
  ProviderOptions,
  TenantHost,
  TenantPlan,
} from './hosted-account.ts';
export { Provider } from './provider.ts';
export { ROUTES as PROVIDER_ROUTES } from './routes.ts';
