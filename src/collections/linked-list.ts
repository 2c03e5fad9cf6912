/** A doubly linked list, for short-lived members. Unlike a Set, it hashes nothing. */

/** A value's membership of one list. */
export class Link<Value> {
  previous: Link<Value> | undefined;
  next: Link<Value> | undefined = undefined;
  private list: LinkedList<Value> | undefined;

  constructor(
    readonly value: Value,
    list: LinkedList<Value>,
  ) {
    this.list = list;
    this.previous = list.last;
  }

  /** Idempotent. It clears its pointers, so that a dead link keeps no neighbour alive. */
  remove(): void {
    const { list, previous, next } = this;
    if (list === undefined) return;
    if (previous === undefined) list.first = next;
    else previous.next = next;
    if (next === undefined) list.last = previous;
    else next.previous = previous;
    list.size -= 1;
    this.list = this.previous = this.next = undefined;
  }
}

export class LinkedList<Value> {
  first: Link<Value> | undefined = undefined;
  last: Link<Value> | undefined = undefined;
  size = 0;

  get isEmpty(): boolean {
    return this.first === undefined;
  }

  add(value: Value): Link<Value> {
    const link = new Link(value, this);
    if (this.last === undefined) this.first = link;
    else this.last.next = link;
    this.last = link;
    this.size += 1;
    return link;
  }

  /** A copy of the values, oldest first. */
  toArray(): Value[] {
    const values: Value[] = [];
    for (let link = this.first; link !== undefined; link = link.next) values.push(link.value);
    return values;
  }
}
