/** The history of deployments, and which of them are running. */
import type { JsonObject } from '../../../base/index.ts';
import type { Caller } from '../../protocol/index.ts';
import { interrupted } from '../accounts/operations.ts';
import type { ProviderOptions } from '../hosted-account.ts';
import { ProviderError } from '../http/errors.ts';
import { DEPLOYMENT_TYPE, isWithin, sameName, typeOfId } from '../http/paths.ts';
import type { DeploymentRecord, ProviderStore } from '../store.ts';
import { measure, type Result, SECRECY } from './values.ts';

/**
 * The history's size limit. Every change of the provider's state rewrites the history, so the oldest
 * deployments are dropped.
 */
const HISTORY_CHARACTERS_MAX = 2 << 20;

/** What the history reads of a `TemplateRun`. */
interface Run {
  readonly request: Pick<DeploymentRecord, 'id' | 'location' | 'tags'> & { readonly templateHash?: string };
  readonly pass: { readonly correlationId: string; readonly diagnostics: readonly JsonObject[] };
  readonly parameters: ReadonlyMap<string, Result>;
  readonly outputs: ReadonlyMap<string, Result>;
  readonly steps: readonly { readonly id: string; readonly error?: JsonObject }[];
  execute(): Promise<void>;
}

export class Deployments {
  readonly #options: ProviderOptions;
  readonly #store: ProviderStore;
  /** The lower-case ids of the running deployments. */
  readonly #running = new Set<string>();
  /**
   * By lower-case id: outputs that may contain account keys. They are never stored, so they are lost when the
   * server stops.
   */
  readonly #outputsWithKeys = new Map<string, JsonObject>();

  constructor(options: ProviderOptions, store: ProviderStore) {
    this.#options = options;
    this.#store = store;
  }

  find(id: string): DeploymentRecord | undefined {
    return this.#store.state.deployments.find((one) => sameName(one.id, id));
  }

  show({ id, location, tags, properties }: DeploymentRecord, caller: Caller): JsonObject {
    const key = id.toLowerCase();
    const isInterrupted = properties.provisioningState === 'Running' && !this.#running.has(key);
    const outputs = caller.rights.includes('administer') ? this.#outputsWithKeys.get(key) : undefined;
    return {
      id,
      name: id.replace(/^.*\//, ''),
      type: DEPLOYMENT_TYPE,
      ...(location && { location }),
      tags,
      properties: {
        ...properties,
        ...(outputs && properties.outputs && { outputs }),
        ...(isInterrupted && { provisioningState: 'Failed', error: interrupted().body }),
      },
    };
  }

  /** @throws ProviderError 409 if a deployment of that id, or in that resource group, is running. */
  demandIdle(scope: string): void {
    const busy = [...this.#running].find((id) => isWithin(id, scope));
    if (busy !== undefined)
      throw new ProviderError(409, 'DeploymentActive', `The deployment ${busy} is still running.`);
  }

  /**
   * Records the run as `Running`. The caller must call the returned function, which executes the run and
   * records its outcome.
   */
  async begin(run: Run): Promise<() => Promise<void>> {
    const key = run.request.id.toLowerCase();
    this.demandIdle(key);
    this.#running.add(key);
    this.#outputsWithKeys.delete(key);
    const startMs = this.#options.runtime.monotonicMs();
    const save = (outcome: JsonObject) => this.#save(this.#recordOf(run, startMs, outcome));
    await save({ provisioningState: 'Running' }).catch((error: unknown) => {
      this.#running.delete(key);
      throw error;
    });
    return async () => {
      try {
        await run.execute();
        await save({ provisioningState: 'Succeeded', outputs: showResults(run.outputs, SECRECY.none) });
        this.#outputsWithKeys.set(key, showResults(run.outputs, SECRECY.keys));
      } catch (cause) {
        const { message, body } = ProviderError.from(cause);
        const error = new ProviderError(400, 'DeploymentFailed', message, { details: [body] });
        await save({ provisioningState: 'Failed', error: error.body });
        throw error;
      } finally {
        this.#running.delete(key);
      }
    };
  }

  /** Deletes the record, and none of the resources. */
  delete(id: string): Promise<void> {
    this.demandIdle(id);
    return this.#store.update((draft) => {
      draft.deployments = draft.deployments.filter((one) => !sameName(one.id, id));
    });
  }

  #recordOf(
    { request, pass, parameters, steps }: Run,
    startMs: number,
    outcome: JsonObject,
  ): DeploymentRecord {
    const { runtime } = this.#options;
    const properties = {
      mode: 'Incremental',
      ...(request.templateHash && { templateHash: request.templateHash }),
      correlationId: pass.correlationId,
      timestamp: new Date(runtime.nowMs()).toISOString(),
      duration: `PT${((runtime.monotonicMs() - startMs) / 1000).toFixed(3)}S`,
      parameters: showResults(parameters, SECRECY.none),
      outputResources: steps.filter(({ error }) => !error).map(({ id }) => ({ id })),
      ...(pass.diagnostics.length > 0 && { diagnostics: [...pass.diagnostics] }),
      ...outcome,
    };
    const operations = steps.map(({ id, error }) => ({
      provisioningOperation: 'Create',
      provisioningState: error ? 'Failed' : 'Succeeded',
      targetResource: { id, resourceType: typeOfId(id), resourceName: id.replace(/^.*\//, '') },
      ...(error && { statusMessage: { status: 'Failed', error } }),
    }));
    const { id, location, tags } = request;
    return { id, ...(location && { location }), tags, properties, operations };
  }

  async #save(record: DeploymentRecord): Promise<void> {
    await this.#store.update((draft) => {
      let characters = JSON.stringify(record).length;
      const others = draft.deployments.filter(({ id }) => !sameName(id, record.id)).reverse();
      const kept = others.filter((one) => {
        characters += JSON.stringify(one).length;
        return characters <= HISTORY_CHARACTERS_MAX || this.#running.has(one.id.toLowerCase());
      });
      draft.deployments = [...kept.reverse(), record];
    });
    const stored = new Set(this.#store.state.deployments.map(({ id }) => id.toLowerCase()));
    for (const key of this.#outputsWithKeys.keys()) if (!stored.has(key)) this.#outputsWithKeys.delete(key);
  }
}

/**
 * Parameters or outputs as the API shows them. It omits secure values, unknown ones, and those whose secrecy
 * exceeds `secrecyMax`.
 */
export function showResults(results: ReadonlyMap<string, Result>, secrecyMax: number): JsonObject {
  return Object.fromEntries(
    [...results].map(([name, { type, value, secrecy }]) => [
      name,
      secrecy > secrecyMax || type.startsWith('Secure') || measure(value).isUnknown
        ? { type }
        : { type, value },
    ]),
  );
}
