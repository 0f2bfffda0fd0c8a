/** Alert rules, their state, and a durable outbox that delivers each notification at least once. */
import { type Logger, SerialQueue } from '../base/index.ts';
import { DatabaseError } from '../errors/index.ts';
import type { Cancel, PostWebhook, Runtime } from '../runtime/index.ts';
import { type AlertRule, type Condition, OPERATORS } from './alert-rule.ts';
import { METRICS } from './catalogue.ts';
import type { Documents } from './files.ts';
import type { History } from './history.ts';
import { type AlertEvent, notificationOf } from './notification.ts';
import { aggregate } from './summary.ts';

export interface AlertsOptions {
  readonly runtime: Runtime;
  readonly logger: Logger;
  readonly account: string;
  readonly files: Documents;
  readonly history: History;
  readonly post: PostWebhook;
}

export interface RuleStatus extends AlertRule {
  state: 'ok' | 'firing';
  /** When the state began, in Unix milliseconds. */
  since: number;
  values: AlertEvent['values'];
}

interface Delivery {
  readonly url: string;
  state: 'pending' | 'delivered' | 'failed';
  attempts: number;
  error?: string | undefined;
}

interface OutboxEntry extends AlertEvent {
  readonly body: string;
  readonly deliveries: readonly Delivery[];
}

const FILE = 'alerts';
const RULES_MAX = 100;
const EVENTS_MAX = 500;
/** With the delay doubling from one second to five minutes, retries last about an hour. */
const ATTEMPTS_MAX = 20;
const RETRY_MS_MAX = 300_000;

export class Alerts {
  readonly #options: AlertsOptions;
  readonly #turns = new SerialQueue();
  readonly #stopping = new AbortController();
  /** Deliveries in flight or waiting for their retry. */
  readonly #busy = new Map<Delivery, Cancel | undefined>();
  #rules: readonly RuleStatus[] = [];
  #outbox: readonly OutboxEntry[] = [];

  constructor(options: AlertsOptions) {
    this.#options = options;
  }

  get rules(): readonly Readonly<RuleStatus>[] {
    return this.#rules;
  }

  /** Newest first. */
  get events(): Omit<OutboxEntry, 'body'>[] {
    return this.#outbox.map(({ body: _, ...event }) => event).reverse();
  }

  async load(): Promise<void> {
    const { files } = this.#options;
    if (!(await files.list()).includes(FILE)) return;
    const stored = await files.read<{ rules: RuleStatus[]; outbox: OutboxEntry[] }>(FILE);
    this.#rules = stored?.rules ?? [];
    this.#outbox = stored?.outbox ?? [];
    this.#dispatch();
  }

  /** Durably creates or replaces a rule, and evaluates it. A replaced rule keeps its state. */
  async put(rule: AlertRule): Promise<void> {
    await this.#turns.take(async () => {
      const old = this.#rules.find(({ name }) => name === rule.name);
      if (old === undefined && this.#rules.length >= RULES_MAX)
        throw new DatabaseError('BadRequest', `An account has at most ${RULES_MAX} alert rules.`);
      const { state = 'ok', since = this.#options.runtime.nowMs() } = old ?? {};
      await this.#save([...this.#rules.filter((one) => one !== old), { ...rule, state, since, values: [] }]);
    });
    await this.evaluate();
  }

  /** Resolves the alert if it is firing. False if there is no such rule. */
  delete(name: string): Promise<boolean> {
    return this.#turns.take(async () => {
      const rule = this.#rules.find((one) => one.name === name);
      if (rule === undefined) return false;
      if (rule.state === 'firing') this.#toggle(rule);
      await this.#save(this.#rules.filter((one) => one !== rule));
      this.#dispatch();
      return true;
    });
  }

  evaluate(): Promise<void> {
    return this.#turns.take(async () => {
      const before = this.#outbox;
      for (const rule of this.#rules) {
        const results = rule.conditions.map((condition) => this.#check(condition, rule.windowSeconds));
        rule.values = results.map(({ value }) => value);
        const fires = rule.enabled && results.every(({ isMet }) => isMet);
        if (fires !== (rule.state === 'firing')) this.#toggle(rule);
      }
      if (this.#outbox !== before) await this.#saveAndDispatch();
    });
  }

  /** Pending deliveries resume after the next `load`. */
  async close(): Promise<void> {
    this.#stopping.abort();
    for (const cancel of this.#busy.values()) cancel?.();
    await this.#turns.take(async () => undefined);
  }

  #check({ metric, aggregation, operator, threshold, dimensions, excluded }: Condition, seconds: number) {
    const { history } = this.#options;
    const splitBy = Object.keys(dimensions).filter((name) => dimensions[name]?.includes('*'));
    const [ended, running] = history.windows(seconds * 1000);
    // The running interval is incomplete, so a count is the higher one of the two windows. Any other value
    // does not grow with its window, which may therefore cover both.
    const isCount = METRICS[metric].kind === 'events' || aggregation === 'Count' || aggregation === 'Total';
    const values = new Map<string, number>();
    for (const span of isCount ? [ended, running] : [{ fromMs: ended.fromMs, toMs: running.toMs }])
      for (const { labels, whole } of history.query(metric, { ...span, dimensions, excluded, splitBy })) {
        const [key, value] = [JSON.stringify(labels), aggregate(metric, whole, aggregation)];
        if (value !== null) values.set(key, Math.max(value, values.get(key) ?? value));
      }
    const judge = (value: number | null) => ({
      value,
      isMet: value !== null && OPERATORS[operator](value, threshold),
    });
    const results = [...values.values()].map(judge);
    return (
      results.find(({ isMet }) => isMet) ?? results[0] ?? judge(aggregate(metric, undefined, aggregation))
    );
  }

  #toggle(rule: RuleStatus): void {
    const { runtime, logger, account } = this.#options;
    const time = runtime.nowMs();
    const state = rule.state === 'ok' ? 'firing' : 'resolved';
    const event: AlertEvent = { id: runtime.uuid(), time, rule: rule.name, state, values: rule.values };
    const body = notificationOf(account, rule, event, state === 'firing' ? time : rule.since);
    const deliveries = rule.webhooks.map((url): Delivery => ({ url, state: 'pending', attempts: 0 }));
    this.#outbox = [...this.#outbox, { ...event, body, deliveries }].slice(-EVENTS_MAX);
    rule.state = state === 'firing' ? 'firing' : 'ok';
    rule.since = time;
    logger.warn(`alert '${rule.name}' of account ${account} is ${state}`);
  }

  async #save(rules: readonly RuleStatus[]): Promise<void> {
    await this.#options.files.write(FILE, { rules, outbox: this.#outbox });
    this.#rules = rules;
  }

  /** Sends notifications even if saving fails: a full disk must not silence the alert that reports it. */
  async #saveAndDispatch(): Promise<void> {
    await this.#save(this.#rules).catch((error) => this.#options.logger.warn(`cannot save alerts: ${error}`));
    this.#dispatch();
  }

  /** Sends each rule's events to each webhook in order. */
  #dispatch(): void {
    if (this.#stopping.signal.aborted) return;
    const queues = new Set<string>();
    for (const entry of this.#outbox) {
      for (const delivery of entry.deliveries.filter(({ state }) => state === 'pending')) {
        const queue = `${entry.rule}/${delivery.url}`;
        if (!queues.has(queue) && !this.#busy.has(delivery)) void this.#attempt(entry, delivery);
        queues.add(queue);
      }
    }
  }

  async #attempt({ rule, body }: OutboxEntry, delivery: Delivery): Promise<void> {
    const { runtime, post, logger } = this.#options;
    this.#busy.set(delivery, undefined);
    const error = await post(delivery.url, body, this.#stopping.signal);
    if (this.#stopping.signal.aborted) return;
    delivery.error = error;
    delivery.attempts++;
    if (error !== undefined && delivery.attempts < ATTEMPTS_MAX) {
      const retry = runtime.after(Math.min(RETRY_MS_MAX, 500 * 2 ** delivery.attempts), () => {
        this.#busy.delete(delivery);
        this.#dispatch();
      });
      this.#busy.set(delivery, retry);
      return;
    }
    if (error !== undefined) logger.warn(`giving up on a webhook of alert '${rule}': ${error}`);
    delivery.state = error === undefined ? 'delivered' : 'failed';
    this.#busy.delete(delivery);
    await this.#turns.take(() => this.#saveAndDispatch());
  }
}
