/** The fields of a replica's state that the handlers of all requests use. */

import type { HandshakeContext } from '../handshake/context.js';
import type { AdmissionContext } from '../write/context.js';

export type DispatchContext = HandshakeContext & AdmissionContext;
