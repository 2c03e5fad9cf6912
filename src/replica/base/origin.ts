/** What a transport knows about the other end of a connection, before any credential is sent. */

export interface Origin {
  /** The peer's IP address, without a port; '' when it is unknown or within this process. */
  readonly address: string;
  readonly isTls: boolean;
  /** The principal that a verified client certificate names; null without one. */
  readonly certificateName: string | null;
  /** True when a verified node certificate proved that the peer is a member of this cluster. */
  readonly isMember: boolean;
}

export const UNKNOWN_ORIGIN: Origin = {
  address: '',
  isTls: false,
  certificateName: null,
  isMember: false,
};
