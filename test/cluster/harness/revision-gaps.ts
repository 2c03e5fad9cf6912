/** Checks that a stream has every event once and in order, although revisions jump. */

interface Numbered {
  readonly type: string;
  readonly revision: number;
  readonly place: number;
}

/** The events that do not follow the one before them. The first one must follow `last`. */
export function outOfSequence<Event extends Numbered>(events: readonly Event[], last = 0): Event[] {
  return events.filter(({ type, revision, place }, at) => {
    const previous = events[at - 1]?.revision ?? last;
    return type === 'jumped' ? place !== previous || revision <= place : revision !== previous + 1;
  });
}

export function withoutJumps<Event extends { readonly type: string }>(
  events: readonly Event[],
): Event[] {
  return events.filter(({ type }) => type !== 'jumped');
}
