/** Finds the examples of the manual, and makes programs of the Go and Java fragments. */
import path from 'node:path';
import { codeBlocks, readPage } from '../../docs/markdown.js';

const GO_PACKAGES = [
  ...['context', 'crypto/tls', 'crypto/x509', 'database/sql', 'errors', 'expvar', 'fmt', 'log'],
  ...['log/slog', 'os', 'time', 'holdfast'],
];

export function examples(language: string): string[] {
  return codeBlocks(readPage(`docs/guide/${language}.md`)).flatMap((block) =>
    block.language === language ? block.text : [],
  );
}

/** The Celery example of tickets, without the two functions that its reader supplies. */
export function celeryTicketExample(): string {
  const text = readPage('docs/examples/export-ticket.py');
  return text.slice(text.indexOf('from contextlib'), text.indexOf('\n\ndef is_exported'));
}

/** Puts a fragment in place of the first example's last statement, with the imports it needs. */
export function goProgram(fragment: string, declarations = ''): string {
  const [first = ''] = examples('go');
  if (fragment.startsWith('package main')) return fragment;
  const frame = first.slice(first.indexOf('func main'), first.indexOf('\treturn client.WithLock'));
  const code = `${frame}{\n${fragment}}\n}\n${declarations}`;
  const used = GO_PACKAGES.filter((name) => new RegExp(`\\b${path.basename(name)}\\.`).test(code));
  const driver = used.includes('database/sql') ? 'import _ "github.com/lib/pq"\n' : '';
  return `package main\n${driver}${used.map((name) => `import "${name}"\n`).join('')}${code}`;
}

/** Puts a fragment inside the first example's outer `try`. */
export function javaProgram(fragment: string): string {
  const [first = ''] = examples('java');
  if (fragment.startsWith('import ')) return fragment;
  return `${first.slice(0, first.indexOf('      LockOptions'))}${fragment}}}}`;
}
