/**
 * Reduces an X.500 name to a text that is the same for all its encodings. RFC 5280 §7.1 compares
 * names without regard to the string type, to case and to extra white space.
 */
import { type Element, elementsIn } from './der.js';

const COMMON_NAME = '550403';
/** NumericString, PrintableString, TeletexString, IA5String and VisibleString. */
const ONE_BYTE_STRINGS = [0x12, 0x13, 0x14, 0x16, 0x1a];
const [UTF8_STRING, UNIVERSAL_STRING, BMP_STRING] = [0x0c, 0x1c, 0x1e];

/** Null for a value that is no string. */
function textOf({ tag, content }: Element): string | null {
  if (tag === UTF8_STRING) return content.toString();
  if (ONE_BYTE_STRINGS.includes(tag)) return content.toString('latin1');
  if (tag !== UNIVERSAL_STRING && tag !== BMP_STRING) return null;
  const width = tag === BMP_STRING ? 2 : 4;
  let text = '';
  for (let at = 0; at < content.length; at += width) {
    text += String.fromCodePoint(content.readUIntBE(at, width));
  }
  return text;
}

/** The string preparation of RFC 4518 §2. Upper case comes first, so that ß and SS are equal. */
function prepared(text: string): string {
  const visible = text.replace(/\p{Default_Ignorable_Code_Point}/gu, '').normalize('NFKC');
  return visible.toUpperCase().toLowerCase().replace(/\s+/g, ' ').trim();
}

function attributesOf(part: Element): [type: string, value: Element][] {
  return [...elementsIn(part.content)].map(({ content }) => {
    const [type, value] = elementsIn(content);
    if (type === undefined || value === undefined) throw new RangeError('not a name');
    return [type.content.toString('hex'), value];
  });
}

/** Throws RangeError for a malformed name. The order within one part does not count. */
export function canonicalName(name: Element): string {
  const parts = [...elementsIn(name.content)].map((part) =>
    attributesOf(part)
      .map(([type, value]) => {
        const text = textOf(value);
        return text === null
          ? `${type}#${value.whole.toString('hex')}`
          : `${type}=${prepared(text)}`;
      })
      .sort(),
  );
  return JSON.stringify(parts);
}

/** For messages: the common name, or else all values. */
export function shortName(name: Element): string {
  const all = [...elementsIn(name.content)].flatMap(attributesOf);
  const common = all.filter(([type]) => type === COMMON_NAME);
  return (common.length > 0 ? common : all).flatMap(([, value]) => textOf(value) ?? []).join(', ');
}
