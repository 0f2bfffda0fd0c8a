import { ACCOUNT_ROUTES } from './accounts/account-routes.ts';
import { KEY_ROUTES } from './accounts/key-routes.ts';
import { MONGO_USER_ROUTES } from './accounts/mongo-user-routes.ts';
import { NETWORK_ROUTES } from './accounts/network-rules.ts';
import { OPERATION_ROUTES } from './accounts/operation-routes.ts';
import { RESTORABLE_ROUTES } from './accounts/restorable-routes.ts';
import { ROLE_ROUTES } from './accounts/role-routes.ts';
import { DATABASE_ROUTES } from './databases/database-routes.ts';
import { SCRIPT_ROUTES } from './databases/script-routes.ts';
import { DEPLOYMENT_ROUTES } from './deployments/deployment-routes.ts';
import type { Route } from './http/route.ts';
import { INSIGHTS_ALERT_ROUTES } from './monitoring/insights-alerts.ts';
import { INSIGHTS_METRIC_ROUTES } from './monitoring/insights-metrics.ts';
import { PROVIDER_METRIC_ROUTES } from './monitoring/provider-metrics.ts';
import { ACTIVITY_LOG_ROUTES } from './resources/activity-log.ts';
import { LOCK_ROUTES } from './resources/lock-routes.ts';
import { RESOURCE_ROUTES } from './resources/resource-routes.ts';
import { POLICY_ROUTES } from './subscription/policy-routes.ts';
import { SUBSCRIPTION_ROUTES } from './subscription/subscription-routes.ts';

/** Every route of the provider. */
export const ROUTES: readonly Route[] = [
  ...SUBSCRIPTION_ROUTES,
  ...POLICY_ROUTES,
  ...ACCOUNT_ROUTES,
  ...OPERATION_ROUTES,
  ...KEY_ROUTES,
  ...ROLE_ROUTES,
  ...MONGO_USER_ROUTES,
  ...NETWORK_ROUTES,
  ...RESTORABLE_ROUTES,
  ...DATABASE_ROUTES,
  ...SCRIPT_ROUTES,
  ...PROVIDER_METRIC_ROUTES,
  ...INSIGHTS_METRIC_ROUTES,
  ...INSIGHTS_ALERT_ROUTES,
  ...DEPLOYMENT_ROUTES,
  ...RESOURCE_ROUTES,
  ...ACTIVITY_LOG_ROUTES,
  ...LOCK_ROUTES,
];
