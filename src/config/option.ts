/**
 * One setting. Its key in a table gives the names: `stalenessBound` is `--staleness-bound` and the variable
 * ORRERY_STALENESS_BOUND. With `default: undefined`, the code that uses the option supplies the default.
 */
export type Option = {
  /** One sentence for `--help`. */
  readonly help: string;
  /** The part of the manual that says more, as a path from `docs/`. */
  readonly see?: string;
  /** What stands after the flag in `--help`; switches have none. */
  readonly placeholder?: string;
  /**
   * The name of the environment variable, if it is not the one with `ORRERY_`. False for arguments of one
   * command, which an inherited variable should not set unnoticed.
   */
  readonly variable?: false | string;
  /** The flag may be given several times: its value then has a line for each. */
  readonly isRepeatable?: true;
  /** If the named option is given, this option's variable, which `start` also reads, is ignored. */
  readonly yieldsTo?: string;
} & (
  | { readonly type: 'text'; readonly default: string | undefined }
  | { readonly type: 'choice'; readonly choices: readonly string[]; readonly default: string | undefined }
  | {
      readonly type: 'integer' | 'number';
      readonly min: number;
      readonly max: number;
      readonly default: number | undefined;
    }
  | { readonly type: 'switch'; readonly default: boolean | undefined }
);

export type OptionTable = Readonly<Record<string, Option>>;

type TypedValue<O extends Option> = O extends { type: 'choice'; choices: readonly (infer C)[] }
  ? C
  : O extends { type: 'integer' | 'number' }
    ? number
    : O extends { type: 'switch' }
      ? boolean
      : string;

/** The values that a table yields: `undefined` only where its default is. */
export type Values<T extends OptionTable> = {
  readonly [K in keyof T]: TypedValue<T[K]> | (T[K]['default'] extends undefined ? undefined : never);
};

/** `stalenessBound` -> `--staleness-bound`. */
export function flagOf(name: string): string {
  return `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

/** `stalenessBound` -> `ORRERY_STALENESS_BOUND`, unless the option names its variable. */
export function variableOf(name: string, { variable }: Pick<Option, 'variable'> = {}): string {
  if (typeof variable === 'string') return variable;
  return `ORRERY_${name.replace(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase()}`;
}
