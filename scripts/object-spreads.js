// In Node.js 20, `{ ...a, b }` clones the hidden class of `a` into one that records no transitions. Adding `b`
// then creates another hidden class for every such object, which takes eight times as long and makes all
// code that reads it megamorphic. With a spread of nothing in front, V8 builds the same object the usual way.
import { parseAst } from 'rolldown/parseAst';

/** The code with `...null,` before each spread that begins an object literal and is not its only member. */
export function withoutClonedObjects(code) {
  const starts = [];
  for (const nodes = [parseAst(code)]; nodes.length > 0; ) {
    const node = nodes.pop();
    const isCloned = node.type === 'ObjectExpression' && node.properties[0]?.type === 'SpreadElement';
    if (isCloned && node.properties.length > 1) starts.push(node.properties[0].start);
    for (const child of Object.values(node))
      if (typeof child === 'object' && child !== null) nodes.push(child);
  }
  starts.sort((a, b) => a - b);
  return [0, ...starts].map((start, place) => code.slice(start, starts[place])).join('...null, ');
}
