import { asBuffer, assert } from '../../base/index.ts';
import {
  type Interpreters,
  type Language,
  openPatchWorkspace,
  type ReplayOptions,
  type UpdateProgram,
  type Workspace,
} from '../../resource/index.ts';
import { valueInBody } from '../body-value.ts';

/**
 * An item on which updates are run again, one after another. Each API has its own update *language*, whose
 * interpreter keeps the item parsed in a `Workspace`. The item is parsed again only when the language
 * changes.
 */
export class ReplayedItem {
  readonly links: { readonly rid: string; readonly self: string };
  readonly #body: Uint8Array;
  readonly #interpreters: Interpreters;
  #open: { readonly language: Language; readonly workspace: Workspace } | undefined;

  constructor(body: Uint8Array, interpreters: Interpreters) {
    this.links = { rid: String(valueInBody(body, ['_rid'])), self: String(valueInBody(body, ['_self'])) };
    this.#body = body;
    this.#interpreters = interpreters;
  }

  /** See `Workspace.run`. */
  run(
    { language, instructions }: Pick<UpdateProgram, 'language' | 'instructions'>,
    options?: ReplayOptions,
  ): boolean {
    if (this.#open?.language !== language) {
      const open = language === 'patch' ? openPatchWorkspace : this.#interpreters[language];
      assert(open !== undefined, 'every host of partitions has the interpreters of its updates');
      const text = this.#open?.workspace.finish().text ?? asBuffer(this.#body).toString();
      this.#open = { language, workspace: open(text) };
    }
    return this.#open.workspace.run(instructions, options);
  }

  finish(): ReturnType<Workspace['finish']> {
    assert(this.#open !== undefined, 'replay has run a program');
    return this.#open.workspace.finish();
  }
}
