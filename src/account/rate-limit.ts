import type { Settings } from '../base/index.ts';
import type { AccountState } from './state.ts';

/** Whether provisioned throughput is enforced. The account's stored setting overrides the start flag. */
export function isRateLimited(state: AccountState, settings: Settings | undefined): boolean {
  return state.rateLimit ?? settings?.rateLimit ?? false;
}
