/** Prepares audit rows for one reader: leaves out what it may not see, and names the principals. */
import type { AccessTable } from '../../core/locks/access/access-table.js';
import { AUDIT_ROWS_MAX } from '../../limits.js';
import { AUDIT_AT, type AuditRow, optionsIn, revisionOf } from '../../wire/client/audit.js';
import { ALL_RIGHTS, type Rights } from '../connections/rights.js';

const UTF8 = new TextEncoder();
/** With names and a detail a row can be almost twice as large, and a page must fit a frame. */
const LONG_ROWS_MAX = AUDIT_ROWS_MAX / 2;

function isLong(row: AuditRow): boolean {
  const hasTrailing = row.slice(AUDIT_AT.detail, AUDIT_AT.options).some((each) => each !== null);
  return hasTrailing || optionsIn(row).length > 0;
}

function withNames(access: AccessTable, row: AuditRow): AuditRow {
  const names = [row[AUDIT_AT.principal], row[AUDIT_AT.actor]].map(
    (number) => access.nameOf(Number(number)) ?? null,
  );
  if (names.every((name) => name === null)) return row;
  return [
    ...row.slice(0, AUDIT_AT.detail),
    row[AUDIT_AT.detail] ?? null,
    ...names,
    ...row.slice(AUDIT_AT.options),
  ];
}

/** `next` is the first revision after `rows`; the result's is the first after those it shows. */
export function shownRows(
  access: AccessTable,
  rights: Rights,
  rows: readonly AuditRow[],
  next: number,
): { readonly shown: readonly AuditRow[]; readonly next: number } {
  const isShown = (row: AuditRow): boolean =>
    rights === ALL_RIGHTS || rights.allows('audit', UTF8.encode(String(row[AUDIT_AT.name])));
  const shown = rows.filter(isShown).map((row) => withNames(access, row));
  const cut = shown.some(isLong) ? shown[LONG_ROWS_MAX] : undefined;
  if (cut === undefined) return { shown, next };
  return { shown: shown.slice(0, LONG_ROWS_MAX), next: revisionOf(cut) };
}
