import { asBuffer, assert, parseSteps, type Steps } from '../../base/index.ts';
import {
  type Interpreters,
  type Language,
  openPatchWorkspace,
  type ReplayOptions,
  type UpdateProgram,
  type Workspace,
} from '../../resource/index.ts';
import { valueInBody } from '../body-value.ts';
import { isLargeBody } from '../rehearsal.ts';

/**
 * An item on which updates are run again, one after another. Each API has its own update *language*, whose
 * interpreter keeps the item parsed in a `Workspace`. The item is parsed again only when the language
 * changes.
 */
export class ReplayedItem {
  readonly #body: Uint8Array;
  readonly #interpreters: Interpreters;
  #open: { readonly language: Language; readonly workspace: Workspace } | undefined;

  constructor(body: Uint8Array, interpreters: Interpreters) {
    this.#body = body;
    this.#interpreters = interpreters;
  }

  *links(): Steps<{ readonly rid: string; readonly self: string }> {
    const body = asBuffer(this.#body);
    const item = isLargeBody(body)
      ? yield* parseSteps(body, { wanted: new Set(['_rid', '_self']) })
      : undefined;
    const link = (name: string) => String(item ? item[name] : valueInBody(body, [name]));
    return { rid: link('_rid'), self: link('_self') };
  }

  /** See `Workspace.run`. */
  *run(
    { language, instructions }: Pick<UpdateProgram, 'language' | 'instructions'>,
    options?: ReplayOptions,
  ): Steps<boolean> {
    if (this.#open?.language !== language) {
      const open = language === 'patch' ? openPatchWorkspace : this.#interpreters[language];
      assert(open !== undefined, 'every host of partitions has the interpreters of its updates');
      const text = this.#open ? (yield* this.finish()).text : asBuffer(this.#body);
      this.#open = { language, workspace: yield* open(text) };
    }
    return yield* this.#open.workspace.run(instructions, options);
  }

  finish(): ReturnType<Workspace['finish']> {
    assert(this.#open !== undefined, 'replay has run a program');
    return this.#open.workspace.finish();
  }
}
