/** Checks all Go in the repository, and runs the client's own tests, with the oldest Go. */
import t from 'tap';
import { readPage } from '../../docs/markdown.js';
import { testFunctionLengths } from '../../repo/function-lengths.js';
import { filesBelow, projectFile, projectRoot } from '../../repo/paths.js';
import { run } from '../package/project.js';
import { GO_ENVIRONMENT, testOldestGo } from './go-environment.js';
import { GO, otherGoFiles, vetOtherPrograms } from './go-programs.js';
import { goStyleProblems } from './go-style.js';

testOldestGo(t);

t.test('gofmt', async (t) => {
  t.equal(await run(projectRoot, ['gofmt', '-d', GO, ...otherGoFiles]), '');
});

t.test('lines have at most 100 columns, and no `if` hides a statement', async (t) => {
  const files = [...filesBelow(GO).filter((file) => file.endsWith('.go')), ...otherGoFiles];
  t.strictSame(
    files.flatMap((file) => goStyleProblems(file, readPage(file))),
    [],
  );
});

t.test('that check finds each kind of violation, and accepts the usual forms', async (t) => {
  const isRefused = (line: string): boolean => goStyleProblems('a.go', line).length > 0;
  const wrong = [
    `\t${'a'.repeat(97)}`,
    'if p.isQueued = true; !s.isFollowing {',
    '\t} else if count++; count > 1 {',
    'if log("a;", err); err != nil {',
    'switch s.stop(); {',
  ];
  const right = [
    `\t${'a'.repeat(96)}`,
    'if value, ok := values[key]; ok {',
    'if w.unread, err = w.receive(); err != nil {',
    'if text == "a; b" { // Why; and how.',
  ];
  t.strictSame([...wrong, ...right].filter(isRefused), wrong);
});

testFunctionLengths(t, 'go', 'go', GO_ENVIRONMENT);

t.test('go vet and go test of the client', async (t) => {
  await t.resolves(run(projectFile(GO), ['go', 'vet', './...'], GO_ENVIRONMENT));
  t.match(await run(projectFile(GO), ['go', 'test', '-count=1', './...'], GO_ENVIRONMENT), /^ok/m);
});

t.test('go vet of the other programs', vetOtherPrograms);
