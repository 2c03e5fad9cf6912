/**
 * Makes text safe for a terminal, builds commands that are safe to paste into a shell, and removes
 * the quotes that no shell has removed from a value.
 *
 * Lock names, metadata and reasons come from any client, so none of them is shown unescaped.
 * This file imports nothing, so that a browser can load it for the dashboard.
 */

/** Controls, line separators, bidirectional controls, and characters without a width. */
const UNPRINTABLE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}\u200b\u2060-\u2064\ufeff\ufff9-\ufffb]/gu;
/** White space that a browser or a copy from one would change. */
const FRAGILE_SPACE = /[^\S ]| {2}/;
const PLAIN_WORD = /^[\w./@:+-]+$/;

function hex(character: string, digits: number): string {
  return character.charCodeAt(0).toString(16).padStart(digits, '0');
}

/** Replaces what could forge a line or control a terminal with `\x1b` or `\u202e`. */
export function printable(text: string): string {
  return text.replace(UNPRINTABLE, (found) =>
    found <= '\xff' ? `\\x${hex(found, 2)}` : `\\u${hex(found, 4)}`,
  );
}

/** JSON that parses to the same value and is safe to show on a terminal. */
export function printableJson(value: unknown): string {
  return JSON.stringify(value).replace(UNPRINTABLE, (found) => `\\u${hex(found, 4)}`);
}

/** `"$(printf …)"` works in every POSIX shell, whereas older versions of dash lack `$'…'`. */
function printfWord(word: string): string {
  const body = word.replace(/\n+$/, '');
  const format = Array.from(new TextEncoder().encode(body), (byte) => {
    const character = String.fromCharCode(byte);
    return /[\w./@:+]/.test(character) ? character : `\\${byte.toString(8).padStart(3, '0')}`;
  });
  // Command substitution removes trailing newlines, so only `$'…'` can express them.
  return `"$(printf '${format.join('')}')"${"$'\\n'".repeat(word.length - body.length)}`;
}

/** One shell word, on one line of printable text, that a POSIX shell reads back as `word`. */
export function shellWord(word: string): string {
  if (PLAIN_WORD.test(word)) return word;
  if (printable(word) !== word || FRAGILE_SPACE.test(word)) return printfWord(word);
  // A backslash goes outside the quotes too, because fish treats it as an escape inside them.
  return `'${word.replace(/['\\]/g, "'\\$&'")}'`;
}

/** Stands for a value that the reader has to fill in. */
export const PLACEHOLDER = '…';

/**
 * A `holdfast` command line for pasting.
 *
 * @param command such as 'guard raise'; not quoted.
 * @param operand a lock name. One that begins with `-` is put last, after `--`.
 * @param options values by option name, without the dashes.
 */
export function holdfastCommand(
  command: string,
  operand: string | null,
  options: Readonly<Record<string, string | number>> = {},
): string {
  const words = Object.entries(options).map(([name, given]) => {
    const value = String(given);
    const shown = value === PLACEHOLDER ? value : shellWord(value);
    return `--${name}${value.startsWith('-') ? '=' : ' '}${shown}`;
  });
  if (operand?.startsWith('-')) words.push('--', shellWord(operand));
  else if (operand !== null) words.unshift(shellWord(operand));
  return ['holdfast', command, ...words].join(' ');
}

/** Word processors and web pages turn quotes into the curly ones. */
const QUOTED = /^(?:"([^"]*)"|'([^']*)'|[“”„]([^“”„]*)[“”]|[‘’]([^‘’]*)[‘’])$/;

/** `text` without white space, a byte order mark and one pair of quotes around it. */
export function unquoted(text: string): string {
  const [, ...inner] = QUOTED.exec(text.trim()) ?? [];
  return (inner.find((each) => each !== undefined) ?? text).trim();
}
