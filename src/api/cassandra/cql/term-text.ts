/** Terms and types as text, for the names of result columns and for errors. */
import { nativeType } from '../types/cql-type.ts';
import type { Term, TypeSyntax } from './syntax.ts';
import { quoteName, quoteString } from './tokens.ts';

const CELL_FUNCTIONS = ['ttl', 'writetime', 'maxwritetime'];

export function typeText({ name, parts, dimension }: TypeSyntax): string {
  if (parts.length === 0) return nativeType(name)?.kind ?? quoteName(name);
  return `${name}<${[...parts.map(typeText), ...(dimension === undefined ? [] : [dimension])].join(', ')}>`;
}

const listText = (items: readonly Term[]) => items.map(termText).join(', ');

export function termText(term: Term): string {
  switch (term.kind) {
    case 'null':
      return 'NULL';
    case 'marker':
      return '?';
    case 'column':
      return term.name;
    case 'constant':
      return term.form === 'string' ? quoteString(term.text) : term.text;
    case 'list':
      return `[${listText(term.items)}]`;
    case 'set':
      return `{${listText(term.items)}}`;
    case 'tuple':
      return `(${listText(term.items)})`;
    case 'map':
      return `{${term.entries.map((entry) => entry.map(termText).join(': ')).join(', ')}}`;
    case 'field':
      return `${termText(term.of)}.${term.name}`;
    case 'element':
      return `${termText(term.of)}[${termText(term.key)}]`;
    case 'slice':
      return `${termText(term.of)}[${[term.from, term.to].map((end) => end && termText(end)).join('..')}]`;
    case 'cast':
      return `cast(${termText(term.of)} as ${typeText(term.type)})`;
    case 'hint':
      return `(${typeText(term.type)})${termText(term.of)}`;
    case 'negation':
      return `-${termText(term.of)}`;
    case 'operation':
      return term.items.map(termText).join(` ${term.operator} `);
    case 'call':
      if (term.name === 'count' && term.items.length === 0) return 'count';
      return `${CELL_FUNCTIONS.includes(term.name) ? '' : 'system.'}${term.name}(${listText(term.items)})`;
  }
}

/** The terms directly inside a term. */
export function subterms(term: Term): readonly Term[] {
  if (term.kind === 'map') return term.entries.flat();
  if (term.kind === 'element') return [term.of, term.key];
  if (term.kind === 'slice') return [term.of, term.from ?? [], term.to ?? []].flat();
  if ('items' in term) return term.items;
  return 'of' in term ? [term.of] : [];
}
