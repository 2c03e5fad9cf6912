/**
 * Preloaded into a node: makes built-in functions throw for requests with certain texts, as a bug
 * in the HTTP gateway would. A grant calls JSON.stringify only for a name that needs escaping.
 */
const { stringify } = JSON;
JSON.stringify = ((...given: Parameters<typeof stringify>): string => {
  const text = stringify(...given);
  if (text?.includes('throw-in-answer')) throw new TypeError('planted in an answer');
  return text;
}) as typeof stringify;

const Original = URLSearchParams;
globalThis.URLSearchParams = class extends Original {
  constructor(query?: ConstructorParameters<typeof Original>[0]) {
    if (query === 'throw-in-request') throw new TypeError('planted in a request');
    super(query);
  }
};
