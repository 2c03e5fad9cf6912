/** Reads only the start of a response body, because a wrong URL may lead to an endless one. */

/** Resolves with at most `bytesMax` bytes. It ends the source if that has more. */
export async function readStart(
  source: AsyncIterable<Uint8Array>,
  bytesMax: number,
): Promise<{ readonly text: string; readonly isWhole: boolean }> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of source) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > bytesMax) break;
  }
  const text = Buffer.concat(chunks, Math.min(bytes, bytesMax)).toString();
  return { text, isWhole: bytes <= bytesMax };
}
