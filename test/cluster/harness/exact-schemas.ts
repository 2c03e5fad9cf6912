/** The OpenAPI document lets responses grow, but tests must notice what it does not declare. */

/** A copy of `document` in which objects and lists of values allow only what they declare. */
export function withExactSchemas(document: object): object {
  return JSON.parse(JSON.stringify(document), (_key, part) => {
    if (part?.properties !== undefined) return { additionalProperties: false, ...part };
    const words = part?.['x-extensible-enum'];
    // `type` still decides whether null is allowed.
    return words === undefined ? part : { ...part, enum: [...words, null] };
  });
}
