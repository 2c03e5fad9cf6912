/** All HTTP routes: those that the schema declares, and those that only HTTP has. */
import { ACKNOWLEDGED_SINGLES_MAX, HISTORY_PAGE_SPANS_MAX } from '../../../limits.js';
import { COMMAND_ROWS, Commands } from '../../../schema/commands.js';
import type { CommandRow, HttpBinding } from '../../../schema/define.js';
import { ATTRIBUTION } from '../../../schema/fields.js';
import { HTTP_BATCH_ITEMS_MAX, HTTP_CANCELS_MAX } from '../../limits.js';
import {
  commandRoute,
  FEATURE_LEVEL_HTTP_SEQUENCES,
  optionalParameter,
  type Parameter,
  parameterOf,
  parametersOf,
  type Route,
} from './route.js';

/** The parameters of these fields of a command. */
function pick(command: CommandRow, ...names: readonly string[]): Parameter[] {
  return command.fields.filter(({ name }) => names.includes(name)).map(parameterOf);
}

const ANSWER_QUEUED = optionalParameter(
  'answer_queued',
  'flag',
  'true: a wait gets status 202 at once, and its result on the stream of its session',
);

const ACKNOWLEDGED_MEANING =
  'all results up to the first number are no longer needed, nor are those of ' +
  `up to ${ACKNOWLEDGED_SINGLES_MAX} greater ones`;

const SEQUENCE_PARAMETERS = [
  optionalParameter(
    'sequence',
    'count',
    'with session_id, in place of a request id: the session’s next number, from 1',
  ),
  optionalParameter('acknowledged', 'counts', `with sequence: ${ACKNOWLEDGED_MEANING}`),
].map((parameter) => ({ ...parameter, level: FEATURE_LEVEL_HTTP_SEQUENCES }));

/** A flag that confirms a rule which looks like a mistake. The gateway does not forward it. */
function confirmation(name: 'wide' | 'literal', what: string): Parameter[] {
  return [{ ...optionalParameter(name, 'flag', `true: allow ${what}`), level: 13 }];
}

/** Parameters that a command's route has in addition to the command's fields. */
const EXTRA_PARAMETERS: Readonly<Record<string, readonly Parameter[]>> = {
  acquire: [ANSWER_QUEUED, ...SEQUENCE_PARAMETERS],
  acknowledge: [
    { name: 'acknowledged', type: 'counts', isNeeded: true, meaning: ACKNOWLEDGED_MEANING },
  ],
  get: [optionalParameter('revision', 'count', 'with Accept: text/event-stream, as in …/watch')],
  role_grant: confirmation('wide', 'no prefix, or one with a * or without a final separator'),
  binding_set: confirmation(
    'wide',
    'a *, a prefix without a final separator, or an alternative that leaves out a claim',
  ),
  disable: confirmation('literal', 'a * in the name or prefix, or a name that ends with /'),
  policy_set: confirmation('literal', 'a * in the prefix'),
  quota_set: confirmation('literal', 'a * in a prefix of locks'),
  force_release: [
    optionalParameter(
      'any',
      'flag',
      'true: all holders and delays; give this, lease_id or fencing_token',
    ),
  ],
};

const COMMAND_ROUTES = COMMAND_ROWS.flatMap((command) => {
  const { http, name } = command;
  if (http === null) return [];
  const parameters = [...parametersOf(command, http.path), ...(EXTRA_PARAMETERS[name] ?? [])];
  // Without the token, a late copy of a downgrade could undo a later upgrade.
  const needed = command === Commands.Downgrade ? 'fencing_token' : '';
  const own = parameters.map((each) => (each.name === needed ? { ...each, isNeeded: true } : each));
  return commandRoute(command, http, own);
});

/** A GET without parameters, unless `more` says otherwise. */
function route(
  kind: Route['kind'],
  id: string,
  path: string,
  meaning: string,
  more: Partial<Route> & Pick<Route, 'verb'>,
): Route {
  const plain = { method: 'GET', isNamed: false, session: 'none', query: [], body: [] } as const;
  return { ...plain, kind, id, path, meaning, answer: '', ...more };
}

const SNAPSHOT = optionalParameter(
  'snapshot',
  'flag',
  'true: begin with the current state; ignored with a revision',
);

function stream(id: string, path: string, meaning: string, ...more: Parameter[]): Route {
  const query = [...more, ...pick(Commands.Watch, 'revision'), SNAPSHOT];
  return route('stream', id, path, meaning, { verb: 'watch', query, media: 'text/event-stream' });
}

const STREAMS = [
  stream('watch-lock', '/v1/locks/{name}/watch', 'Streams the events of a lock, in order.'),
  stream(
    'watch-prefix',
    '/v1/watch',
    'Streams the events of all locks under a prefix, in order.',
    ...pick(Commands.List, 'prefix'),
    optionalParameter('merge', 'flag', 'shards: true to follow the prefix in all that own a part'),
  ),
  stream('observe', '/v1/elections/{name}/observe', 'Streams every change of the leader.'),
];

const CANCEL_SEQUENCES = route(
  'own',
  'cancel-sequences',
  '/v1/sessions/{session_id}/cancel',
  'Cancels acquires of a session by their sequences.',
  {
    verb: Commands.Cancel.verb,
    method: 'POST',
    session: 'path',
    body: [
      {
        name: 'sequences',
        type: 'counts',
        isNeeded: true,
        meaning: `the sequences of 1 to ${HTTP_CANCELS_MAX} acquires`,
      },
    ],
    answer: 'SequenceCancellations',
  },
);

/** One cancel of that route. No request reaches it directly. */
export const CANCEL_SEQUENCE: Route = {
  ...CANCEL_SEQUENCES,
  id: 'cancel',
  kind: 'leader',
  command: Commands.Cancel,
  body: pick(Commands.Cancel, 'target').map((target) => ({ ...target, name: 'sequence' })),
  answer: 'Cancellation',
};

/** With these and `answer_queued`, any number of waits share a few connections. */
const WAITS = [
  route(
    'stream',
    'session-watch',
    '/v1/sessions/{session_id}/watch',
    'Streams the result of each wait of a session.',
    { verb: Commands.SessionLeases.verb, session: 'path', media: 'text/event-stream' },
  ),
  route('own', 'cancel-many', '/v1/requests/cancel', 'Cancels several waits at once.', {
    verb: Commands.Cancel.verb,
    method: 'POST',
    body: [
      {
        name: 'request_ids',
        type: 'names',
        isNeeded: true,
        meaning: `the request ids of 1 to ${HTTP_CANCELS_MAX} waits`,
      },
    ],
    answer: 'Cancellations',
  }),
];

/** Each item needs the verb of its own route, so the batch needs none. */
const BATCH = route(
  'own',
  'batch',
  '/v1/batch',
  'Runs many acquires and releases, each as if it came alone. It is not atomic.',
  {
    verb: 'self',
    method: 'POST',
    body: [
      {
        name: 'requests',
        type: 'items',
        isNeeded: true,
        meaning: `1 to ${HTTP_BATCH_ITEMS_MAX} acquires and releases; each goes to its own shard`,
      },
    ],
    answer: 'BatchResults',
  },
);

/** These take several reads, because the caller does not name the lock. */
const EXPLANATIONS = ['session', 'request', 'lease'].map((subject) =>
  route(
    'read',
    `explain-${subject}`,
    `/v1/${subject}s/{${subject}_id}/explain`,
    `Explains what happened to a ${subject} and to its locks.`,
    { verb: subject === 'session' ? 'audit' : 'read', answer: 'Explanation' },
  ),
);

const TIME_FORMS = 'such as 03:12, 2h (ago), a date or ISO 8601; in UTC unless it has a zone';

const HISTORY = route(
  'read',
  'history',
  '/v1/history',
  'Returns the holds and waits that overlap a moment or a range, and the gaps in that answer.',
  {
    verb: Commands.History.verb,
    query: [
      ...pick(Commands.History, 'name', 'prefix'),
      optionalParameter('at', 'text', `a moment, ${TIME_FORMS}`),
      optionalParameter('since', 'text', 'the start of a range; default: an hour before its end'),
      optionalParameter('until', 'text', 'its end; default: the present'),
      optionalParameter('limit', 'count', `spans, 1 to ${HISTORY_PAGE_SPANS_MAX}, the default`),
      optionalParameter('cursor', 'text', 'next_cursor of the previous page, which has the range'),
    ],
    answer: 'History',
  },
);

/** An election has one leader, of one lock. */
const NOT_IN_ELECTIONS = ['expected_revision', 'mode', 'permits', 'capacity', 'more_names'];

/** An election is a lock whose metadata is the leader's value. */
function election(id: string, command: CommandRow, meaning: string): Route {
  const path = `/v1/elections/{name}/${id}`;
  const binding = { ...(command.http as HttpBinding), method: 'POST' } as const;
  const value = {
    name: 'value',
    isNeeded: true,
    meaning: 'shown to observers; at most 1024 bytes',
  };
  const parameters = [...parametersOf(command, path), ...(EXTRA_PARAMETERS[command.name] ?? [])]
    .filter(({ name }) => !NOT_IN_ELECTIONS.includes(name))
    .map((parameter) => (parameter.name === 'metadata' ? { ...parameter, ...value } : parameter));
  const checksLeaseName = !command.fields.some(({ name }) => name === 'name');
  const plain = commandRoute(command, { ...binding, path }, parameters);
  return { ...plain, id, meaning, checksLeaseName };
}

const ELECTIONS = [
  election('campaign', Commands.Acquire, 'Stands for election: an acquire with a value.'),
  election('proclaim', Commands.Renew, 'Changes the leader’s value and renews its lease.'),
  election('resign', Commands.Release, 'Steps down, so that the next candidate leads.'),
  route('read', 'election', '/v1/elections/{name}', 'Returns the leader, if there is one.', {
    verb: Commands.Get.verb,
    command: Commands.Get,
    query: pick(Commands.Get, 'stale'),
    answer: 'Election',
  }),
];

/** The id of each route is a kind of inventory. */
const INVENTORY = (
  [
    ['sessions', 'SessionPage', 'the live sessions of the cluster'],
    ['waits', 'WaitPage', 'the queued acquires of the cluster'],
    ['connections', 'ConnectionPage', 'the client connections of this node'],
    ['watches', 'WatchPage', 'the watches of this node'],
  ] as const
).map(([id, answer, what]) =>
  route('read', id, `/v1/admin/${id}`, `Returns a page of ${what}.`, {
    verb: Commands.Inventory.verb,
    command: Commands.Inventory,
    query: pick(Commands.Inventory, 'cursor', 'limit'),
    answer,
  }),
);

const SCRUB_PATH = '/v1/cluster/scrub';

const NODE = [
  route('own', 'status', '/v1/cluster/status', Commands.Status.meaning, {
    verb: 'status',
    answer: 'Status',
  }),
  route('own', 'health', '/v1/cluster/health', 'Asks every member for its state, and warns.', {
    verb: 'status',
    answer: 'Health',
  }),
  route('own', 'traffic', '/v1/cluster/traffic', 'Returns every member’s counts and latencies.', {
    verb: 'metrics',
    answer: 'Traffic',
  }),
  route('own', 'scrub', SCRUB_PATH, 'Returns the progress and findings of the disk scrub.', {
    verb: 'status',
    answer: 'Scrub',
  }),
  route(
    'own',
    'scrub-now',
    SCRUB_PATH,
    'Starts a pass. It is done when `passes` is `asked_pass`.',
    {
      verb: 'scrub',
      method: 'POST',
      answer: 'Scrub',
    },
  ),
  route(
    'own',
    'repair',
    '/v1/cluster/repair',
    'Removes the history that the last pass found damaged, and starts a pass.',
    { verb: 'scrub', method: 'POST', body: ATTRIBUTION.map(parameterOf), answer: 'Scrub' },
  ),
  route('own', 'shards', '/v1/shards', 'Returns this node’s copy of the shard map.', {
    verb: 'self',
    query: [optionalParameter('name', 'text', 'also say which shard has this lock')],
    answer: 'Shards',
  }),
  route('own', 'livez', '/livez', 'Returns 200 while the process runs.', {
    verb: null,
    answer: 'Live',
  }),
  route('own', 'readyz', '/readyz', 'Returns 200 when requests can succeed here, else 503.', {
    verb: null,
    answer: 'Ready',
  }),
  route('own', 'metrics', '/metrics', 'Returns the metrics in the Prometheus text format.', {
    verb: 'metrics',
    media: 'text/plain',
  }),
  route('own', 'openapi', '/openapi.json', 'Returns this API as OpenAPI 3.1.', {
    verb: 'self',
    media: 'application/json',
  }),
];

export const ROUTES: readonly Route[] = [
  ...COMMAND_ROUTES.filter(({ command }) => command?.isLogged),
  ...COMMAND_ROUTES.filter(({ command }) => !command?.isLogged),
  ...STREAMS,
  ...WAITS,
  ...EXPLANATIONS,
  ...ELECTIONS,
  ...INVENTORY,
  ...NODE,
  BATCH,
  CANCEL_SEQUENCES,
  HISTORY,
];
