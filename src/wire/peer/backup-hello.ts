/**
 * How a backup client promises to store no plain text, which a node that encrypts requires. The
 * promise is in the hello's disk id, which a backup does not have.
 */
import { isSameBytes } from '../disk/membership-record.js';
import { type PeerHello, type PeerHelloReply, PeerVerdict } from './messages.js';

const PROMISE = Uint8Array.from('no plain backups', (letter) => letter.charCodeAt(0));

export const BACKUP_NEEDS_KEY: PeerHelloReply = {
  verdict: PeerVerdict.BackupNeedsKey,
  text: 'it encrypts its data, so a backup needs --encryption-key-file or --encryption-key-command',
};

/** The hello of a client that encrypts what it fetches, or fetches no chunk. */
export function storingNoPlainText(hello: PeerHello): PeerHello {
  return { ...hello, diskId: PROMISE };
}

export function mayStorePlainText({ diskId }: PeerHello): boolean {
  return !isSameBytes(diskId, PROMISE);
}
