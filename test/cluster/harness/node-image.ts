/**
 * Builds a copy of the node with patched sources, to inject faults that cannot be caused from
 * outside. A patch that no longer applies is an error. Images are deleted when the test file ends.
 */
import { rmSync } from 'node:fs';
import path from 'node:path';
import { buildImage, type Patch } from '../../sim/planted/image.js';

/** What an image uses of a tap test. */
export interface ImageTest {
  teardown(remove: () => void): unknown;
}

/** Builds an image; returns its program, for `nodeProgram`. `name` is free in this test file. */
export function buildNodeImage(test: ImageTest, name: string, patches: readonly Patch[]): string {
  const directory = buildImage(`${name}-${process.pid}`, patches);
  test.teardown(() => rmSync(directory, { recursive: true, force: true }));
  return path.join(directory, 'src/cli/main.js');
}
