/**
 * Plants bugs and finds a seed that catches each. Hunts share the untouched image and its control
 * runs, and a patched image is used again for the next bug.
 */
import { rmSync } from 'node:fs';
import { type Catch, Comparison } from './compare.js';
import { buildImage, TIGHT_LIMITS, withPatches } from './image.js';
import { type Plant, patchesOf, seedsOf } from './plants.js';

/** Seeds that a bug may survive before it counts as not caught. */
export const SEEDS_MAX = 2_000;

export class Hunt {
  private readonly images: string[] = [];
  private readonly idleImages: string[] = [];
  private readonly untouched = this.addImage();
  private readonly comparisons = {
    cluster: new Comparison(this.untouched),
    primitives: new Comparison(this.untouched, 'primitives'),
    shards: new Comparison(this.untouched, 'shards'),
    paths: new Comparison(this.untouched, 'paths'),
  };

  constructor(private readonly recorded: ReadonlyMap<string, number>) {}

  /** Runs the recorded seeds of `plants` without any bug. */
  async prepare(plants: readonly Plant[]): Promise<void> {
    const preparing = Object.values(this.comparisons).map((comparison) => {
      const own = plants.filter((plant) => this.comparisonOf(plant) === comparison);
      const seeds = own.flatMap(({ name }) => this.recorded.get(name) ?? []);
      return comparison.prepare([...new Set(seeds)]);
    });
    await Promise.all(preparing);
  }

  /** Tries the recorded seed, then `count` seeds that have what the bug needs. Null: not caught. */
  async firstCatch(plant: Plant, count = SEEDS_MAX): Promise<Catch | null> {
    const searched = seedsOf(plant, { first: 1, count });
    const recorded = this.recorded.get(plant.name);
    const seeds = [...new Set(recorded === undefined ? searched : [recorded, ...searched])];
    const image = this.idleImages.pop() ?? this.addImage();
    try {
      return await withPatches(image, TIGHT_LIMITS, patchesOf(plant), () =>
        this.comparisonOf(plant).firstCatch(image, seeds, plant.checker),
      );
    } finally {
      this.idleImages.push(image);
    }
  }

  /** Deletes the images. */
  close(): void {
    for (const image of this.images) rmSync(image, { recursive: true, force: true });
  }

  private comparisonOf({ scenario }: Plant): Comparison {
    return this.comparisons[scenario ?? 'cluster'];
  }

  private addImage(): string {
    const image = buildImage(`plant-${process.pid}-${this.images.length}`, TIGHT_LIMITS);
    this.images.push(image);
    return image;
  }
}
