/**
 * Lists what the guard's script for MySQL creates: procedures, columns and SQLSTATEs. Internal
 * procedures count too, because the script keeps those of an earlier version, and calls them.
 */
import type { ReadFile } from './record.js';

const PROCEDURE =
  /PROCEDURE (?:IF NOT EXISTS )?(\w+) ?\(((?:[^()]|\([^()]*\))*)\)(?: SQL SECURITY (\w+))?/g;
const TABLE = /CREATE TABLE IF NOT EXISTS (\w+) \((.*?), PRIMARY KEY/g;

export function mysqlNames(read: ReadFile): string[] {
  const script = read('src/guards/mysql/marks.sql')
    .replace(/-- .*|\/\*[\s\S]*?\*\//g, '')
    .replace(/\s+/g, ' ');
  const procedures = [...script.matchAll(PROCEDURE)].map(([, name, list, security = 'DEFINER']) => {
    // A call gives its arguments by position, so their names are left out.
    const parameters = list!.split(', ').map((each) => each.trim().replace(/\b[po]_\w+ /, ''));
    return `procedure ${name}(${parameters.join(', ')}), SQL SECURITY ${security}`;
  });
  const columns = [...script.matchAll(TABLE)].flatMap(([, table, list]) =>
    list!.split(', ').map((column) => `column ${table}.${column.trim()}`),
  );
  const states = script.match(/(?<=SIGNAL )SQLSTATE '\w+'/g) ?? [];
  return [...procedures, ...columns, ...states];
}
