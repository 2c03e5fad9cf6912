/** What a node says about encryption at rest when it welcomes a peer. */

/** The text of a PeerHelloReply with the verdict Welcome. */
export const Storage = {
  Plain: '',
  Encrypted: 'encrypted',
  /** It encrypts, and sends no entry or snapshot to a member that does not. */
  Required: 'encryption required',
} as const;
export type Storage = (typeof Storage)[keyof typeof Storage];
