/** How old an account's backup is, how old it may be, and which containers were dropped. */

import { type AccountChange, type AccountState, type ContainerDrop, dropsBy } from '../account/index.ts';
import type { Runtime } from '../runtime/index.ts';
import { parseAlertRule } from './alert-rule.ts';
import type { Alerts } from './alerts.ts';
import type { AccountEvent } from './events.ts';
import type { Documents } from './files.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS } from './history.ts';
import { summaryOf } from './summary.ts';
import type { Samples } from './tier.ts';

/** What the account's `backupPolicy` asks for. */
export interface BackupPolicy {
  /** The time between two backups; 0 for a continuous one. */
  readonly intervalMs: number;
  /** How far back restores must reach; 0 for a policy that asks for nothing. */
  readonly retentionMs: number;
}

export interface BackupStatus {
  /** The newest backup reaches this Unix millisecond. Undefined if there is only a policy. */
  readonly coveredMs: number | undefined;
  readonly ageMs: number;
  readonly ageLimitMs: number;
}

/** `atMs` is the time of the change, so a restore to the millisecond before has the container. */
export type RecordedDrop = Omit<ContainerDrop, 'rid'> & { readonly atMs: number };

interface Stored {
  readonly newest?: { readonly coveredMs: number; readonly isContinuous: boolean };
  readonly policy?: (BackupPolicy & { readonly sinceMs: number }) | undefined;
  /** The default rule is made once, so that an operator can change or delete it. */
  readonly hasRule?: true;
  /** Newest first. */
  readonly drops: readonly RecordedDrop[];
}

const FILE = 'backups';
const DROPS_MAX = 500;
/** Applications drop temporary containers all the time, and must not push failovers out of the events. */
const DROP_EVENTS_MAX = 100;
/** Without a policy, single runs are taken to be daily. */
const DAILY_LIMIT_MS = DAY_MS + HOUR_MS;
/** A periodic backup may take this share of its interval. */
const RUN_SHARE = 0.25;
const DEFAULT_RULE = parseAlertRule('backup-overdue', {
  severity: 1,
  windowSeconds: 10,
  conditions: [{ metric: 'BackupDelay', aggregation: 'Minimum', operator: 'GreaterThan', threshold: 0 }],
});
const VERBS = { drop: 'was dropped', truncate: 'was truncated', database: 'was dropped with its database' };

export class Backups {
  readonly #runtime: Pick<Runtime, 'nowMs'>;
  readonly #files: Documents;
  readonly #alerts: Alerts;
  #stored: Stored = { drops: [] };
  #saved = this.#stored;

  constructor(runtime: Pick<Runtime, 'nowMs'>, files: Documents, alerts: Alerts) {
    this.#runtime = runtime;
    this.#files = files;
    this.#alerts = alerts;
  }

  /** Undefined until the account has had a backup, or has a policy. */
  get status(): BackupStatus | undefined {
    const { newest, policy } = this.#stored;
    const sinceMs = newest?.coveredMs ?? policy?.sinceMs;
    if (sinceMs === undefined) return undefined;
    const usualMs = newest?.isContinuous ? MINUTE_MS : DAILY_LIMIT_MS;
    return {
      coveredMs: newest?.coveredMs,
      ageMs: Math.max(0, Math.floor(this.#runtime.nowMs() - sinceMs)),
      ageLimitMs: policy === undefined ? usualMs : Math.max(MINUTE_MS, policy.intervalMs * (1 + RUN_SHARE)),
    };
  }

  get policy(): BackupPolicy | undefined {
    return this.#stored.policy;
  }

  /** Newest first. */
  get drops(): readonly RecordedDrop[] {
    return this.#stored.drops;
  }

  get events(): AccountEvent[] {
    return this.drops.slice(0, DROP_EVENTS_MAX).map(({ atMs, database, container, cause }) => {
      const moment = new Date(atMs - 1).toISOString();
      const message = `${database}/${container} ${VERBS[cause]}. Its last moment was ${moment}.`;
      return { time: atMs, kind: 'drop', message };
    });
  }

  get samples(): Samples {
    const { status } = this;
    if (status === undefined) return new Map();
    const delayMs = Math.max(0, status.ageMs - status.ageLimitMs);
    return new Map([
      ['BackupAge', [[[], summaryOf(status.ageMs)]]],
      ['BackupDelay', [[[], summaryOf(delayMs)]]],
    ]);
  }

  /** A backup has committed all writes up to `coveredMs`. */
  noteBackup(coveredMs: number, isContinuous: boolean): void {
    if (coveredMs <= (this.#stored.newest?.coveredMs ?? 0)) return;
    const newest = { coveredMs: Math.min(coveredMs, Math.floor(this.#runtime.nowMs())), isContinuous };
    this.#stored = { ...this.#stored, newest };
  }

  noteChange(before: AccountState, change: AccountChange): void {
    const atMs = Math.floor(change.atMs ?? this.#runtime.nowMs());
    const added = dropsBy(before, change).map(({ rid: _, ...drop }) => ({ ...drop, atMs }));
    if (added.length > 0)
      this.#stored = { ...this.#stored, drops: [...added, ...this.drops].slice(0, DROPS_MAX) };
  }

  async setPolicy(policy: BackupPolicy): Promise<void> {
    const sinceMs = this.#stored.policy?.sinceMs ?? Math.floor(this.#runtime.nowMs());
    this.#stored = { ...this.#stored, policy: policy.retentionMs > 0 ? { ...policy, sinceMs } : undefined };
    await this.save(true);
  }

  async load(): Promise<void> {
    if ((await this.#files.list()).includes(FILE))
      this.#stored = (await this.#files.read(FILE)) ?? this.#stored;
    this.#saved = this.#stored;
  }

  /** Creates the default alert rule once there is an age. */
  async addDefaultRule(): Promise<void> {
    if (this.#stored.hasRule || this.status === undefined) return;
    this.#stored = { ...this.#stored, hasRule: true };
    if (this.#alerts.rules.some(({ name }) => name === DEFAULT_RULE.name)) return;
    await this.#alerts.put(DEFAULT_RULE);
  }

  /** Unless `isDue`, it does not write for the progress of a continuous backup alone. */
  async save(isDue: boolean): Promise<void> {
    const [stored, saved] = [this.#stored, this.#saved];
    const isProgress =
      saved.newest?.isContinuous && stored.drops === saved.drops && stored.hasRule === saved.hasRule;
    if (stored === saved || (isProgress && !isDue)) return;
    await this.#files.write(FILE, stored);
    this.#saved = stored;
  }
}
