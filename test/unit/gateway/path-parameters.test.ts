/** No route may ignore a part of its path. */
import t from 'tap';
import { pathParameter, type Route } from '../../../src/gateway/http/api/route.js';
import { CANCEL_SEQUENCE, ROUTES } from '../../../src/gateway/http/api/routes.js';

/** Streams and explanations take the parameter as their subject. */
function usesParameter(route: Route): boolean {
  const { command, kind, id, path, session, carriesSecret, checksLeaseName } = route;
  if (id === 'cancel-sequences') return usesParameter(CANCEL_SEQUENCE);
  if (command === undefined) return kind === 'stream' || id.startsWith('explain-');
  const parameter = pathParameter(path);
  if (command.fields.some(({ json }) => json === parameter)) return true;
  if (parameter === 'session_id') return session === 'path' || carriesSecret === true;
  return checksLeaseName === true;
}

t.test('the parameter of every path reaches the command, or is checked', async (t) => {
  const idsOf = (isFaulty: (route: Route) => boolean) =>
    ROUTES.filter(isFaulty).map(({ id }) => id);
  t.strictSame(
    idsOf((route) => pathParameter(route.path) !== '' && !usesParameter(route)),
    [],
  );
  t.strictSame(
    idsOf(({ path }) => path.split('{').length > 2),
    [],
    'only one is ever read',
  );
  t.strictSame(
    idsOf(({ path, query, body }) =>
      [...query, ...body].some(({ name }) => name === pathParameter(path)),
    ),
    [],
    'no query or body overrides it',
  );
});
