/** The syntax tree of CQL. */
import type { ConstantForm } from '../types/scalar.ts';

export interface QualifiedName {
  readonly keyspace?: string;
  readonly name: string;
}

/** A type as written. `frozen<T>` has the name `frozen` and the one part `T`. */
export interface TypeSyntax extends QualifiedName {
  readonly parts: readonly TypeSyntax[];
  /** The number of elements, if the type is a vector. */
  readonly dimension?: number;
}

export type ArithmeticOperator = '+' | '-' | '*' | '/' | '%';

/** A value or a selector. */
export type Term =
  | { readonly kind: 'null' }
  | { readonly kind: 'constant'; readonly form: ConstantForm; readonly text: string }
  | { readonly kind: 'marker'; readonly index: number; readonly name: string | undefined }
  /** A tuple of one item also stands for parentheses. */
  | { readonly kind: 'list' | 'set' | 'tuple'; readonly items: readonly Term[] }
  /** Also the literal of a user-defined type, whose field names are parsed as `column` terms. */
  | { readonly kind: 'map'; readonly entries: readonly (readonly [Term, Term])[] }
  | { readonly kind: 'call'; readonly name: string; readonly items: readonly Term[] }
  | { readonly kind: 'hint' | 'cast'; readonly of: Term; readonly type: TypeSyntax }
  | { readonly kind: 'column'; readonly name: string }
  | { readonly kind: 'field'; readonly of: Term; readonly name: string }
  | { readonly kind: 'element'; readonly of: Term; readonly key: Term }
  | {
      readonly kind: 'slice';
      readonly of: Term;
      readonly from: Term | undefined;
      readonly to: Term | undefined;
    }
  | { readonly kind: 'negation'; readonly of: Term }
  | {
      readonly kind: 'operation';
      readonly operator: ArithmeticOperator;
      readonly items: readonly [Term, Term];
    };

export type TermOf<Kind extends Term['kind']> = Term & { readonly kind: Kind };

export type Operator = '=' | '!=' | '<' | '<=' | '>' | '>=' | 'in' | 'contains' | 'contains key' | 'like';

export interface Relation {
  readonly left: Term;
  readonly operator: Operator;
  readonly right: Term;
}

export interface Ordering {
  readonly name: string;
  readonly isDescending: boolean;
  /** The vector after ANN OF. */
  readonly nearest?: Term;
}

export interface Select {
  readonly kind: 'select';
  readonly table: QualifiedName;
  readonly isJson: boolean;
  readonly isDistinct: boolean;
  /** Empty for `*`. */
  readonly selectors: readonly { readonly term: Term; readonly alias: string | undefined }[];
  readonly where: readonly Relation[];
  readonly groupBy: readonly Term[];
  readonly orderBy: readonly Ordering[];
  readonly partitionLimit: Term | undefined;
  readonly limit: Term | undefined;
  readonly allowsFiltering: boolean;
}

export interface Assignment {
  readonly target: Term;
  readonly operator: 'set' | 'add' | 'subtract' | 'prepend' | 'delete';
  readonly value: Term;
}

export interface Using {
  ttl?: Term;
  timestamp?: Term;
}

export interface Modification {
  readonly kind: 'insert' | 'update' | 'delete';
  readonly table: QualifiedName;
  /** For an INSERT these include the key columns. */
  readonly assignments: readonly Assignment[];
  readonly json?: { readonly text: Term; readonly keepsOmitted: boolean };
  readonly where: readonly Relation[];
  readonly condition: 'exists' | 'not exists' | readonly Relation[] | undefined;
  readonly using: Using;
}

export type BatchType = 'logged' | 'unlogged' | 'counter';

export interface Batch {
  readonly kind: 'batch';
  readonly type: BatchType;
  readonly using: Using;
  readonly statements: readonly Modification[];
}

export type Options = Map<string, string | Record<string, string>>;

export interface ColumnSyntax {
  readonly name: string;
  readonly type: TypeSyntax;
  readonly isStatic: boolean;
}

export interface IndexSyntax {
  readonly name: string | undefined;
  readonly column: string;
  readonly part: string | undefined;
  /** The index class after USING. */
  readonly using: string | undefined;
}

/** A CREATE, ALTER or DROP statement. Clauses that the statement does not have are empty. */
export interface Definition {
  readonly kind: 'create' | 'alter' | 'drop';
  readonly object: 'keyspace' | 'table' | 'type' | 'index';
  /** For CREATE INDEX, the table. */
  target: QualifiedName;
  /** IF EXISTS or IF NOT EXISTS. */
  readonly isOptional: boolean;
  readonly options: Options;
  added: ColumnSyntax[];
  dropped: string[];
  renamed: [from: string, to: string][];
  primaryKeys: { partition: string[]; clustering: string[] }[];
  order: Ordering[];
  /** ADD IF NOT EXISTS, DROP IF EXISTS or RENAME IF EXISTS. */
  isChangeOptional?: boolean;
  /** True for WITH COMPACT STORAGE, false for DROP COMPACT STORAGE. */
  isCompact?: boolean;
  index?: IndexSyntax;
}

export interface Describe {
  readonly kind: 'describe';
  /** The keyword after DESCRIBE, if any. */
  readonly object: string | undefined;
  readonly isOnly: boolean;
  readonly isFull: boolean;
  readonly hasInternals: boolean;
  readonly target: QualifiedName | undefined;
}

export type CqlStatement =
  | Select
  | Modification
  | Batch
  | Definition
  | Describe
  /** DROP or ALTER with IF EXISTS, of a kind of object that Orrery does not have. */
  | { readonly kind: 'absent'; readonly target: QualifiedName }
  | { readonly kind: 'use'; readonly keyspace: string }
  | { readonly kind: 'truncate'; readonly table: QualifiedName };
