/** Streams chosen elements out of an XML document. The parser resolves no external or declared entity. */
import sax, { type Tag } from 'sax';
import { CommandError } from '../terminal.ts';

export interface XmlElement {
  /** Without its namespace prefix. */
  readonly name: string;
  readonly attributes: Readonly<Record<string, string | undefined>>;
  readonly line: number;
  readonly children: XmlElement[];
  /** Without the text of its children. */
  text: string;
}

/**
 * The elements of these names, in the order of their end tags. None of them is listed among the children of
 * another. @throws CommandError if the document is not well-formed.
 */
export function* xmlElements(
  path: string,
  chunks: Iterable<string>,
  names: readonly string[],
): Generator<XmlElement> {
  const parser = sax.parser(true);
  const open: XmlElement[] = [];
  const done: XmlElement[] = [];
  parser.onerror = ({ message }) => {
    throw new CommandError(`${path} is not valid XML in line ${parser.line + 1}: ${message.split('\n')[0]}`);
  };
  parser.onopentag = (tag) => {
    const name = tag.name.slice(tag.name.indexOf(':') + 1);
    const { attributes } = tag as Tag;
    if (open.length > 0 || names.includes(name))
      open.push({ name, attributes, line: parser.line + 1, children: [], text: '' });
  };
  parser.ontext = (text) => {
    const element = open.at(-1);
    if (element !== undefined) element.text += text;
  };
  parser.oncdata = parser.ontext;
  parser.onclosetag = () => {
    const element = open.pop();
    if (element !== undefined) (names.includes(element.name) ? done : open.at(-1)?.children)?.push(element);
  };
  for (const chunk of chunks) {
    parser.write(chunk);
    yield* done.splice(0);
  }
  parser.close();
}

export function childNamed(element: XmlElement | undefined, name: string): XmlElement | undefined {
  return element?.children.find((child) => child.name === name);
}
